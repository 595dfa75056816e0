// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/muster-project/muster/internal/kube"
)

// Summary is how many workloads are available. A pod without a controller counts as one.
type Summary struct {
	Total       int `json:"total"`
	Unavailable int `json:"unavailable"` // those with fewer available pods than they want
	// Problems has the first of these, beginning with those that have no available pod.
	Problems []Problem `json:"problems,omitempty"`
}

// explained is the number of problems in a summary.
const explained = 10

// Summarize leaves out the workloads that a field manager has written in kube-system. It lists only the pods that it has
// to explain, and those of other controllers, such as operators.
func Summarize(get kube.Get, manager string) (s Summary, _ error) {
	type lacking struct {
		available int
		explain   func() (Problem, error)
	}
	var all []lacking
	err := Each(get, "", func(w Workload) {
		if w.Metadata.Namespace == kube.System && w.Metadata.WrittenBy(manager) {
			return
		}
		s.Total++
		if w.Metadata.ManagedFields, w.Metadata.Annotations = nil, nil; w.Available() < w.Wanted() {
			all = append(all, lacking{w.Available(), func() (Problem, error) { return Explain(get, w) }})
		}
	})
	if err != nil {
		return Summary{}, err
	}
	others, err := otherPods(get)
	if err != nil {
		return Summary{}, err
	}
	for _, name := range slices.Sorted(maps.Keys(others)) {
		s.Total++
		pods := others[name]
		available := len(pods) - len(slices.DeleteFunc(slices.Clone(pods), Pod.works))
		if available < len(pods) {
			all = append(all, lacking{available, func() (Problem, error) {
				problem := explainPods(get, pods)
				problem.Workload, problem.Available, problem.Wanted = name, available, len(pods)
				return problem, nil
			}})
		}
	}
	s.Unavailable = len(all)
	slices.SortStableFunc(all, func(a, b lacking) int { return min(a.available, 1) - min(b.available, 1) })
	for _, one := range all[:min(len(all), explained)] {
		problem, err := one.explain()
		if err != nil {
			return Summary{}, err
		}
		s.Problems = append(s.Problems, problem)
	}
	return s, nil
}

// works reports whether a pod is ready, or belongs to a Job and has not failed to start.
func (p Pod) works() bool {
	kind, _ := p.controller()
	return p.Ready() || kind == Job && p.Starting()
}

// otherPods returns the unfinished pods of no Deployment, StatefulSet or DaemonSet, by their owners.
func otherPods(get kube.Get) (map[string][]Pod, error) {
	pods, err := ListPods(get, kube.Where(kube.Pods, kube.Unfinished)+"&labelSelector="+url.QueryEscape("!"+templateLabel+",!"+revisionLabel))
	if err != nil {
		return nil, fmt.Errorf("list the pods: %w", err)
	}
	all := map[string][]Pod{}
	for _, p := range pods {
		if !p.Ending() {
			all[p.Owner()] = append(all[p.Owner()], p)
		}
	}
	return all, nil
}
