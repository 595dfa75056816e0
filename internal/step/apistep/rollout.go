// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// Rollout waits until the pods of a Deployment or a DaemonSet are of its present template, and at
// least Min of them are available. Unlike `kubectl rollout status` it does not wait for nodes
// that are away.
type Rollout struct {
	step.Waits
	As              kube.Credentials
	Namespace, Name string
	DaemonSet       bool `json:",omitempty"`
	// Claim is the path in the API of a claim that the pods need; empty: none.
	Claim   string `json:",omitempty"`
	Min     int
	Timeout time.Duration
}

var _ = step.Declare[Rollout]("rollout", step.Stays)

func (r Rollout) Depends(on Dependencies) (unit string) {
	on.Pods(r)
	return templates.SchedulerService
}

func (Rollout) OnNodes() []string { return nil }

func (r Rollout) String() string {
	return fmt.Sprintf("%s %s/%s has %d available", r.kind(), r.Namespace, r.Name, r.Min)
}

func (r Rollout) kind() string {
	if r.DaemonSet {
		return "daemonset"
	}
	return "deployment"
}

func (r Rollout) Within() time.Duration { return r.Timeout }

// Done reads the object once.
func (r Rollout) Done(ctx context.Context, h *host.Host) (bool, error) {
	var w workload.Workload
	if err := step.GetObject(ctx, h, r.As, kube.Object(kube.Group("apps/v1")+"/"+r.kind()+"s", r.Namespace, r.Name), &w); err != nil {
		return false, err
	}
	if !w.Observed() {
		return false, errors.New("kube-controller-manager has not seen its last change yet")
	}
	if w.Available() < r.Min {
		if away, err := r.volumeAway(ctx, h); away || err != nil {
			return away, err
		}
		return false, fmt.Errorf("%d of %d available%s", w.Available(), r.Min, r.reason(ctx, h, w))
	}
	all := w.Status.Replicas + w.Status.DesiredNumberScheduled
	if w.Updated() >= all {
		return true, nil
	}
	if stalls, err := r.Stalls(ctx, h); stalls || err != nil {
		return stalls, err
	}
	return false, fmt.Errorf("%d of %d pods have the new version%s", w.Updated(), all, r.reason(ctx, h, w))
}

// startTime is how long a new workload needs no explanation, which would take the API server's time during an install.
const startTime = 10 * time.Second

// reason returns why a pod is not ready, after a colon, or "".
func (r Rollout) reason(ctx context.Context, h *host.Host, w workload.Workload) string {
	if h.Now().Sub(w.Metadata.CreationTimestamp) < startTime || w.Spec.Selector == nil {
		return ""
	}
	problem, err := workload.Explain(kube.Reader(ctx, h.API, r.As), w)
	if err != nil {
		return ""
	}
	return ": " + problem.Reason
}

// volumeAway reports whether the volume of the pods is on a node that is down or in maintenance.
func (r Rollout) volumeAway(ctx context.Context, h *host.Host) (bool, error) {
	if r.Claim == "" {
		return false, nil
	}
	c, err := GetClaim(ctx, h, r.As, r.Claim)
	if err != nil || c == nil || c.Node() == "" {
		return false, err
	}
	n, err := GetNode(ctx, h, r.As, c.Node())
	return err == nil && (!n.ready() || n.Metadata.Annotations[CordonNote] != ""), err
}

// Stalls reports whether a node that is not Ready can hold up the rollout until it returns: in a
// DaemonSet its pod counts against maxUnavailable (pkg/controller/daemon/update.go).
func (r Rollout) Stalls(ctx context.Context, h *host.Host) (bool, error) {
	if !r.DaemonSet {
		return false, nil
	}
	nodes, err := listNodes(ctx, h, r.As)
	return slices.ContainsFunc(nodes, func(n Node) bool { return !n.ready() }), err
}
