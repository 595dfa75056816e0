// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/plan"
)

// withEvicted adds the workloads, and the pods that a drain takes from some hosts. An error is a warning, as the drain checks them again.
func (c *Cluster) withEvicted(ctx context.Context, s State, hosts []string) State {
	if s.Nodes == nil {
		return s
	}
	s, err := c.assessDrains(ctx, s)
	if err != nil {
		c.warn("it is not known which workloads the drain interrupts: " + err.Error())
	}
	s.evicted = map[string][]workload.Pod{}
	for _, p := range s.Impact.Workloads.Pods {
		if p.Leaves() && slices.Contains(hosts, p.Spec.NodeName) {
			s.evicted[p.Spec.NodeName] = append(s.evicted[p.Spec.NodeName], p)
		}
	}
	return s
}

// podsOn returns the pods of some hosts that no controller starts again, and the data in emptyDir volumes.
func (s State) podsOn(hosts []string) []plan.Loss {
	var all []plan.Loss
	for _, name := range hosts {
		for _, p := range s.evicted[name] {
			unmanaged, data := p.Loss()
			if unmanaged {
				all = append(all, loss(plan.LossPods, fmt.Sprintf("the pod %s on %s, which has no controller", p, name), name)...)
			}
			if len(data) > 0 {
				all = append(all, loss(plan.LossVolume, fmt.Sprintf("the emptyDir data of pod %s on %s", p, name), name)...)
			}
		}
	}
	return all
}

// keepsPods returns the error with which a drain of the plan would stop.
func (s State) keepsPods(p plan.Plan) error {
	var errs []error
	for _, drain := range stepsOf[apistep.Drain](p) {
		errs = append(errs, drain.Refusal(s.evicted[drain.Node]))
	}
	return errors.Join(errs...)
}
