// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/eviction"
	"github.com/muster-project/muster/plan"
)

// withEvicted adds the pods that a drain takes from some hosts. An error is a warning, as the drain checks them again.
func (c *Cluster) withEvicted(ctx context.Context, s State, hosts []string) State {
	if s.Nodes == nil {
		return s
	}
	s.evicted = map[string][]eviction.Pod{}
	for _, name := range hosts {
		pods, err := eviction.ListPods(c.reader(ctx, s), kube.PodsOn(name))
		if err != nil {
			c.warn("list the pods of " + name + ": " + err.Error())
			return s
		}
		s.evicted[name] = slices.DeleteFunc(pods, func(p eviction.Pod) bool { return !p.Leaves() })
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
