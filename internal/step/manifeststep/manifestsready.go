// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"context"
	"fmt"
	"regexp"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
)

// ManifestsReady waits for those workloads of a file that a run has changed. One that fails later does not
// hold up other runs.
type ManifestsReady struct {
	As      kube.Credentials
	File    string
	Objects []Manifest // without YAML
	Timeout time.Duration
	// Grows is set if more nodes may join, on which pods would find room.
	Grows bool `json:",omitempty"`
}

var _ = step.Declare[ManifestsReady]("manifests-ready", step.Stays)

// awaited matches the collections of workloads.
var awaited = regexp.MustCompile(`^/apis/(apps|batch|apiregistration\.k8s\.io)/.*/(deployments|statefulsets|daemonsets|jobs|apiservices)$`)

func (m ManifestsReady) String() string { return "wait for the workloads of " + m.File }

// Touches returns nil: the step changes nothing on the host.
func (ManifestsReady) Touches() []step.Touch { return nil }

func (m ManifestsReady) pending(ctx context.Context, h *host.Host) ([]string, error) {
	t, err := readTracked(ctx, h, m.As)
	if err != nil {
		return nil, err
	}
	return among(ctx, h, t.Pending, m.Objects)
}

// Done reports whether each workload has been ready since its last change.
func (m ManifestsReady) Done(ctx context.Context, h *host.Host) (bool, error) {
	pending, err := m.pending(ctx, h)
	return err == nil && len(pending) == 0, err
}

// Do waits.
func (m ManifestsReady) Do(ctx context.Context, h *host.Host) error {
	return m.DoReporting(ctx, h, step.Silently)
}

// DoReporting implements Reporter.
func (m ManifestsReady) DoReporting(ctx context.Context, h *host.Host, report func(string)) error {
	h = h.WithAPI(kube.RetryingAPI{API: h.API})
	pending, err := m.pending(ctx, h)
	if err != nil {
		return err
	}
	left := pending
	watching := watch{host: h, as: m.As, grows: m.Grows}
	err = poll.Within(ctx, m.Timeout, report, func(ctx context.Context) (waitsFor string, err error) {
		var workloads []workload.Workload
		if left, workloads, err = m.unready(ctx, h, left); err != nil || len(left) == 0 {
			return "", err
		}
		if len(workloads) == 0 {
			return kubectlName(left[0]) + " is not available", nil
		}
		return watching.look(ctx, workloads)
	})
	if err != nil {
		return fmt.Errorf("%w; correct it or remove it from %s, and run `muster apply`", err, m.File)
	}
	return changeTracked(ctx, h, m.As, func(t *tracked) { t.Pending = withoutEntries(t.Pending, pending...) })
}

// unready returns those of some objects that are not ready, and the workloads among them.
func (m ManifestsReady) unready(ctx context.Context, h *host.Host, objects []string) (left []string, workloads []workload.Workload, _ error) {
	for _, object := range objects {
		var w workload.Workload
		err := step.GetObject(ctx, h, m.As, object, &w)
		switch {
		case kube.IsNotFound(err):
		case err != nil:
			return objects, nil, err
		case step.Collection(object) == "apiservices":
			if !w.Status.Conditions.True("Available") {
				left = append(left, object)
			}
		case !w.RolledOut() && !m.awaitsAbsentNode(ctx, h, w):
			left, workloads = append(left, object), append(workloads, w)
		}
	}
	return left, workloads, nil
}

// awaitsAbsentNode reports whether a DaemonSet works, and cannot finish its rollout while a node is away.
func (m ManifestsReady) awaitsAbsentNode(ctx context.Context, h *host.Host, w workload.Workload) bool {
	if !w.Observed() || w.Available() == 0 {
		return false
	}
	stalls, _ := apistep.Rollout{As: m.As, DaemonSet: w.Kind == workload.DaemonSet}.Stalls(ctx, h) // the next round asks again
	return stalls
}
