// SPDX-License-Identifier: Apache-2.0

package eviction

import (
	"fmt"

	"github.com/muster-project/muster/internal/kube"
)

// Incomplete is a workload that has fewer pods than it should. Pods that the API server refuses,
// for a quota or a Pod Security Standard, are noticed in no other way.
type Incomplete struct {
	Workload  string // as Pod.Workload returns it
	Has, Want int
}

func (i Incomplete) String() string {
	return fmt.Sprintf("%s (%d of %d pods exist)", i.Workload, i.Has, i.Want)
}

// ListIncomplete returns the Deployments and StatefulSets that lack pods. get returns what an API
// server has at a path.
func ListIncomplete(get func(path string) ([]byte, error)) ([]Incomplete, error) {
	var all []Incomplete
	for _, of := range []struct{ kind, collection string }{{"Deployment", kube.Deployments}, {"StatefulSet", kube.StatefulSets}} {
		type scaled struct {
			Metadata     kube.Meta
			Spec, Status struct{ Replicas int }
		}
		workloads, err := kube.List[scaled](get, of.collection)
		if err != nil {
			return nil, fmt.Errorf("list the %ss: %w", of.kind, err)
		}
		for _, w := range workloads {
			if m := w.Metadata; !m.Deleting() && w.Status.Replicas < w.Spec.Replicas {
				all = append(all, Incomplete{workload(of.kind, m.Namespace, m.Name), w.Status.Replicas, w.Spec.Replicas})
			}
		}
	}
	return all, nil
}

func workload(kind, namespace, name string) string {
	return fmt.Sprintf("%s %s/%s", kind, namespace, name)
}
