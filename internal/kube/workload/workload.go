// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"fmt"

	"github.com/muster-project/muster/internal/kube"
)

// Kinds of workloads.
const (
	Deployment  = "Deployment"
	StatefulSet = "StatefulSet"
	DaemonSet   = "DaemonSet"
	Job         = "Job"
)

// Workload is a Deployment, a StatefulSet, a DaemonSet or a Job. Each kind has only some of the fields.
type Workload struct {
	Kind     string
	Metadata kube.ManagedMeta
	Spec     struct {
		Replicas        int
		Paused, Suspend bool
		Selector        *kube.Selector
		UpdateStrategy  struct {
			Type          string
			RollingUpdate struct{ Partition int }
		}
	}
	Status struct {
		ObservedGeneration                                              int64
		Replicas, UpdatedReplicas, AvailableReplicas                    int
		DesiredNumberScheduled, UpdatedNumberScheduled, NumberAvailable int
		UpdateRevision                                                  string
		Conditions                                                      kube.Conditions
	}
}

// Each passes the Deployments, StatefulSets and DaemonSets of a namespace, or of all, to visit.
func Each(get kube.Get, namespace string, visit func(Workload)) error {
	for _, of := range []struct{ kind, collection string }{{Deployment, kube.Deployments}, {StatefulSet, kube.StatefulSets}, {DaemonSet, kube.DaemonSets}} {
		err := kube.Each(get, kube.In(of.collection, namespace), func(w Workload) {
			if w.Kind = of.kind; !w.Metadata.Deleting() && !isTest(w.Metadata.Meta) {
				visit(w)
			}
		})
		if err != nil {
			return fmt.Errorf("list the %ss: %w", of.kind, err)
		}
	}
	return nil
}

// String returns the name that Pod.Workload has for its pods.
func (w Workload) String() string { return w.Kind + " " + w.Metadata.String() }

// Wanted returns how many pods it should have.
func (w Workload) Wanted() int { return w.Spec.Replicas + w.Status.DesiredNumberScheduled }

// Available returns how many of its pods serve.
func (w Workload) Available() int { return w.Status.AvailableReplicas + w.Status.NumberAvailable }

// Updated returns how many of its pods have the present template.
func (w Workload) Updated() int { return w.Status.UpdatedReplicas + w.Status.UpdatedNumberScheduled }

// Observed reports whether its status is about its last change.
func (w Workload) Observed() bool { return w.Status.ObservedGeneration >= w.Metadata.Generation }

// RolledOut reports whether there is nothing left to wait for, as `kubectl rollout status` judges it.
func (w Workload) RolledOut() bool {
	if w.Spec.Paused || w.Spec.Suspend || w.Kind == Job {
		return w.Spec.Paused || w.Spec.Suspend || w.Status.Conditions.True("Complete")
	}
	strategy := w.Spec.UpdateStrategy
	updated := w.Updated()+strategy.RollingUpdate.Partition >= w.Wanted() || strategy.Type == "OnDelete"
	return w.Observed() && updated && w.Available() >= w.Wanted() && w.Status.Replicas <= w.Wanted()
}

// Outdates reports whether it is a StatefulSet with another template than that of a pod.
func (w Workload) Outdates(p Pod) bool {
	return w.Kind == StatefulSet && p.Metadata.Labels[revisionLabel] != w.Status.UpdateRevision
}
