// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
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
	for _, object := range pending {
		err := step.WhileReporting(report, kubectlName(object), func() error {
			return poll.Within(ctx, m.Timeout, step.Silently, func(ctx context.Context) (string, error) { return m.waitsFor(ctx, h, object) })
		})
		if err != nil {
			return fmt.Errorf("%w%s: see `kubectl describe %s`; correct or remove it in %s, and run `muster apply`", err, m.reason(ctx, h, object), kubectlName(object), m.File)
		}
	}
	return changeTracked(ctx, h, m.As, func(t *tracked) { t.Pending = withoutEntries(t.Pending, pending...) })
}

// waitsFor returns "" if a workload is ready, as `kubectl rollout status` judges it.
func (m ManifestsReady) waitsFor(ctx context.Context, h *host.Host, object string) (string, error) {
	var w struct {
		Metadata kube.Meta
		Spec     struct {
			Replicas        int
			Paused, Suspend bool
			UpdateStrategy  struct {
				Type          string
				RollingUpdate struct{ Partition int }
			}
		}
		Status struct {
			ObservedGeneration                                              int64
			Replicas, UpdatedReplicas, AvailableReplicas                    int
			DesiredNumberScheduled, UpdatedNumberScheduled, NumberAvailable int
			Conditions                                                      apistep.Conditions
		}
	}
	err := step.GetObject(ctx, h, m.As, object, &w)
	spec, s, kind := w.Spec, w.Status, step.Collection(object)
	is := func(condition string) bool { holds, _ := s.Conditions.IsTrue(condition); return holds }
	want, available := spec.Replicas+s.DesiredNumberScheduled, s.AvailableReplicas+s.NumberAvailable
	updated := s.UpdatedReplicas + s.UpdatedNumberScheduled
	switch {
	case kube.IsNotFound(err), spec.Paused, spec.Suspend, is("Complete"), kind == "apiservices" && is("Available"):
		return "", nil
	case err != nil:
		return "", err
	case is("Failed"):
		return "", errors.New("the Job has failed")
	case kind == "jobs", kind == "apiservices", s.ObservedGeneration < w.Metadata.Generation:
		return "it is not ready", nil
	case available >= want && s.Replicas <= want && (updated+spec.UpdateStrategy.RollingUpdate.Partition >= want || spec.UpdateStrategy.Type == "OnDelete"):
		return "", nil
	}
	if stalls, err := (apistep.Rollout{As: m.As, DaemonSet: kind == "daemonsets"}).Stalls(ctx, h); stalls && available > 0 || err != nil {
		return "", err
	}
	return fmt.Sprintf("it wants %d pods, has %d new ones and %d available", want, updated, available), nil
}

// reason returns the latest warning about a workload, its ReplicaSets or its pods, as a clause, or "". Their names begin with its own.
func (m ManifestsReady) reason(ctx context.Context, h *host.Host, object string) string {
	type event struct {
		Message                  string
		LastTimestamp, EventTime time.Time // the scheduler sets only the second
		InvolvedObject           struct{ Kind, Name string }
	}
	var latest time.Time
	clause := ""
	warnings := kube.Where(kube.In(kube.Events, path.Base(path.Dir(path.Dir(object)))), "type=Warning")
	_ = kube.Each(kube.Reader(ctx, h.API, m.As), warnings, func(e event) { // the error stands without it
		if at, about := cmp.Or(e.LastTimestamp, e.EventTime), e.InvolvedObject; at.After(latest) && strings.HasPrefix(about.Name+"-", path.Base(object)+"-") {
			latest, clause = at, fmt.Sprintf("; the last warning was about the %s %s: %s", about.Kind, about.Name, e.Message)
		}
	})
	return clause
}
