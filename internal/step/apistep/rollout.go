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

// workload is a Deployment or a DaemonSet. Each has one of the two groups of counts.
type workload struct {
	Metadata kube.Meta
	Status   struct {
		ObservedGeneration                                              int64
		Replicas, UpdatedReplicas, AvailableReplicas                    int
		DesiredNumberScheduled, UpdatedNumberScheduled, NumberAvailable int
	}
}

// Done reads the object once.
func (r Rollout) Done(ctx context.Context, h *host.Host) (bool, error) {
	var w workload
	if err := step.GetObject(ctx, h, r.As, kube.Object(kube.Group("apps/v1")+"/"+r.kind()+"s", r.Namespace, r.Name), &w); err != nil {
		return false, err
	}
	s := w.Status
	if s.ObservedGeneration < w.Metadata.Generation {
		return false, errors.New("kube-controller-manager has not seen its last change yet")
	}
	if available := s.AvailableReplicas + s.NumberAvailable; available < r.Min {
		if away, err := r.volumeAway(ctx, h); away || err != nil {
			return away, err
		}
		return false, fmt.Errorf("%d of %d available", available, r.Min)
	}
	all, updated := s.Replicas+s.DesiredNumberScheduled, s.UpdatedReplicas+s.UpdatedNumberScheduled
	if updated >= all {
		return true, nil
	}
	if stalls, err := r.Stalls(ctx, h); stalls || err != nil {
		return stalls, err
	}
	return false, fmt.Errorf("%d of %d pods have the new version", updated, all)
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
