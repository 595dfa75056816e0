// SPDX-License-Identifier: Apache-2.0

package upgrade

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step/eviction"
	"github.com/muster-project/muster/phases/preflight"
)

// Workloads are the pods of a cluster, and their disruption budgets.
type Workloads struct {
	Pods    []eviction.Pod
	Budgets []eviction.Budget
	// Incomplete are workloads that lack pods.
	Incomplete []eviction.Incomplete
}

// ReadWorkloads reads the workloads. get returns what an API server has at a path.
func ReadWorkloads(get func(path string) ([]byte, error)) (Workloads, error) {
	pods, err := eviction.ListPods(get, kube.Where(kube.Pods, kube.Unfinished))
	if err != nil {
		return Workloads{}, fmt.Errorf("list the pods: %w", err)
	}
	budgets, err := kube.List[eviction.Budget](get, eviction.BudgetsPath)
	if err != nil {
		return Workloads{}, fmt.Errorf("list the disruption budgets: %w", err)
	}
	incomplete, err := eviction.ListIncomplete(get)
	return Workloads{pods, budgets, incomplete}, err
}

// Unsettled returns the workloads that lack pods or have some that are not ready, by their names.
func (w Workloads) Unsettled() []string {
	var names []string
	for _, i := range w.Incomplete {
		names = append(names, i.Workload)
	}
	for _, p := range w.Pods {
		if p.Unsettled() {
			names = append(names, p.Workload())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Drains returns what is interrupted if all nodes are drained, one after another, by the name
// of the node. A drain keeps static pods and those of DaemonSets, which are not reported.
func (w Workloads) Drains() []preflight.Finding {
	byNode := make(map[string][]*eviction.Pod)
	for i, p := range w.Pods {
		if p.Spec.NodeName != "" && p.Leaves() && !p.Ending() {
			byNode[p.Spec.NodeName] = append(byNode[p.Spec.NodeName], &w.Pods[i])
		}
	}
	budgets := make(map[string][]eviction.Budget)
	for _, b := range w.Budgets {
		budgets[b.Metadata.Namespace] = append(budgets[b.Metadata.Namespace], b)
	}
	protecting := func(p eviction.Pod) []eviction.Budget { return eviction.Protecting(budgets[p.Metadata.Namespace], p) }
	single := w.single(protecting)
	byCheck := make(map[string][]preflight.Finding)
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		for _, f := range append(refusals(node, byNode[node], protecting), losses(node, byNode[node])...) {
			byCheck[f.Check] = append(byCheck[f.Check], f)
		}
		if names := single[node]; len(names) > 0 {
			byCheck[singleReplicas.Name] = append(byCheck[singleReplicas.Name], found(singleReplicas, node, strings.Join(names, ", ")))
		}
	}
	var all []preflight.Finding
	for _, c := range Explain() {
		all = append(all, byCheck[c.Name]...)
	}
	return all
}

// refusals returns the budgets that refuse to evict a node's pods, one finding for each.
func refusals(node string, pods []*eviction.Pod, protecting func(eviction.Pod) []eviction.Budget) []preflight.Finding {
	blocking, waiting := make(map[string]bool), make(map[string]bool)
	for _, p := range pods {
		budgets := protecting(*p)
		if len(budgets) > 1 && p.Status.Phase != "Pending" {
			blocking[fmt.Sprintf("%s has %d disruption budgets, such as %s, and Kubernetes cannot evict a pod that has more than one", p, len(budgets), budgets[0])] = true
		}
		if len(budgets) != 1 {
			continue
		}
		if now, forever := budgets[0].Refuses(*p); forever {
			blocking[budgets[0].Reason()] = true
		} else if now {
			waiting[budgets[0].Reason()] = true
		}
	}
	var all []preflight.Finding
	for _, reason := range slices.Sorted(maps.Keys(blocking)) {
		all = append(all, found(blockingBudgets, node, reason))
	}
	for _, reason := range slices.Sorted(maps.Keys(waiting)) {
		all = append(all, found(waitingBudgets, node, reason))
	}
	return all
}

// losses returns the pods of a node, and the volumes, that an eviction destroys.
func losses(node string, pods []*eviction.Pod) []preflight.Finding {
	var unmanaged, data []string
	for _, p := range pods {
		alone, volumes := p.Loss()
		if alone {
			unmanaged = append(unmanaged, p.String())
		}
		if len(volumes) > 0 {
			data = append(data, fmt.Sprintf("%s (%s)", p, strings.Join(volumes, ", ")))
		}
	}
	var all []preflight.Finding
	for _, l := range []struct {
		check
		names []string
	}{{unmanagedPods, unmanaged}, {localData, data}} {
		if len(l.names) > 0 {
			slices.Sort(l.names)
			all = append(all, found(l.check, node, strings.Join(l.names, ", ")))
		}
	}
	return all
}

// single returns the workloads whose ready pods are all on one node, and that a drain evicts
// at the same time, by the node.
func (w Workloads) single(protecting func(eviction.Pod) []eviction.Budget) map[string][]string {
	ready := make(map[string][]*eviction.Pod)
	for i, p := range w.Pods {
		if name := p.Workload(); name != "" && p.Leaves() && p.Ready() {
			ready[name] = append(ready[name], &w.Pods[i])
		}
	}
	byNode := make(map[string][]string)
	for _, name := range slices.Sorted(maps.Keys(ready)) {
		pods := ready[name]
		node := pods[0].Spec.NodeName
		elsewhere := slices.ContainsFunc(pods, func(p *eviction.Pod) bool { return p.Spec.NodeName != node })
		kept := slices.ContainsFunc(protecting(*pods[0]), func(b eviction.Budget) bool { return b.Status.DesiredHealthy > 0 })
		if elsewhere || kept {
			continue
		}
		count := "1 pod"
		if len(pods) > 1 {
			count = fmt.Sprintf("all %d pods", len(pods))
		}
		byNode[node] = append(byNode[node], fmt.Sprintf("%s (%s)", name, count))
	}
	return byNode
}
