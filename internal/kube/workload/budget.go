// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"fmt"

	"github.com/muster-project/muster/internal/kube"
)

// Budget is the part of a PodDisruptionBudget (policy/v1) that explains why a
// pod cannot be evicted.
type Budget struct {
	Metadata kube.Meta
	Spec     struct {
		Selector                   *kube.Selector
		UnhealthyPodEvictionPolicy string
	}
	Status struct {
		DisruptionsAllowed, CurrentHealthy, DesiredHealthy, ExpectedPods int
		Conditions                                                       kube.Conditions
	}
}

func (b Budget) String() string {
	return fmt.Sprintf("PodDisruptionBudget %s/%s", b.Metadata.Namespace, b.Metadata.Name)
}

// failure returns why the budget could not be computed. Its numbers are not valid then
// (EvictionREST.checkAndDecrement).
func (b Budget) failure() (message string, failed bool) {
	for _, c := range b.Status.Conditions {
		if c.Type == "DisruptionAllowed" && c.Reason == "SyncFailed" {
			return c.Message, true
		}
	}
	return "", false
}

// Reason returns why the budget allows no eviction now.
func (b Budget) Reason() string {
	if message, failed := b.failure(); failed {
		return fmt.Sprintf("%s cannot be computed (%s)", b, message)
	}
	s := b.Status
	return fmt.Sprintf("%s allows %d disruptions (%d of %d healthy, needs %d)",
		b, s.DisruptionsAllowed, s.CurrentHealthy, s.ExpectedPods, s.DesiredHealthy)
}

// Refusal returns Reason, and what to do about it.
func (b Budget) Refusal() string {
	_, failed := b.failure()
	switch s := b.Status; {
	case failed:
		return b.Reason() + ": correct it or delete it"
	case s.DesiredHealthy >= s.ExpectedPods:
		return b.Reason() + ": run more of its pods, or change the budget to allow a disruption"
	case s.CurrentHealthy < s.ExpectedPods:
		return b.Reason() + ": its other pods have to become ready"
	}
	return b.Reason()
}

// Refuses reports whether the API server refuses to evict a pod of the budget now, and
// whether it does so forever: until the budget or the number of its pods is changed
// (EvictionREST.Create in pkg/registry/core/pod/storage/eviction.go).
func (b Budget) Refuses(p Pod) (now, forever bool) {
	s := b.Status
	if p.Ending() || p.Status.Phase == "Pending" {
		return false, false
	}
	healthy := s.CurrentHealthy >= s.DesiredHealthy && s.DesiredHealthy > 0
	if !p.Ready() && (healthy || b.Spec.UnhealthyPodEvictionPolicy == "AlwaysAllow") {
		return false, false
	}
	if _, failed := b.failure(); failed {
		return true, true
	}
	return s.DisruptionsAllowed <= 0, s.DisruptionsAllowed <= 0 && s.DesiredHealthy >= s.ExpectedPods && s.ExpectedPods > 0
}

// Protecting returns the budgets whose selector matches a pod.
func Protecting(budgets []Budget, p Pod) []Budget {
	var all []Budget
	for i := range budgets {
		if b := &budgets[i]; b.Metadata.Namespace == p.Metadata.Namespace && b.Spec.Selector.Matches(p.Metadata.Labels) {
			all = append(all, *b)
		}
	}
	return all
}
