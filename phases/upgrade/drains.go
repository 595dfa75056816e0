// SPDX-License-Identifier: Apache-2.0

package upgrade

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/phases/preflight"
)

// Drains returns what is in the way if some nodes are drained. A drain keeps static pods and those of DaemonSets,
// which are not reported.
func Drains(a workload.Account, nodes []string) []preflight.Finding {
	byNode := make(map[string][]*workload.Pod)
	for i, p := range a.Pods {
		if p.Leaves() && !p.Ending() {
			byNode[p.Spec.NodeName] = append(byNode[p.Spec.NodeName], &a.Pods[i])
		}
	}
	protecting := protection(a)
	var all []preflight.Finding
	for _, node := range slices.Sorted(slices.Values(nodes)) {
		all = append(all, refusals(node, byNode[node], protecting)...)
		all = append(all, losses(node, byNode[node])...)
	}
	return byCheck(all)
}

// Outages returns the workloads that are down, or left without room, while nodes are drained. The nodes of a turn
// are drained at the same time, and return before the next turn.
func Outages(a workload.Account, turns [][]string) []preflight.Finding {
	if len(turns) == 0 {
		return nil
	}
	placement, single := a.Placement(), single(a)
	var all []preflight.Finding
	for _, nodes := range turns {
		for _, s := range placement.Without(nodes...) {
			check := noRoom
			if s.Pinned {
				check = pinnedPods
			}
			all = append(all, found(check, s.Node, s.String()))
			single[s.Node] = slices.DeleteFunc(single[s.Node], func(text string) bool { return strings.HasPrefix(text, s.Workload+" ") })
		}
		for _, node := range nodes {
			all = append(all, listed(singleReplicas, node, single[node])...)
		}
	}
	return byCheck(all)
}

// SingleReplicas returns the workloads that are down while their pods move from a node, wherever these go.
func SingleReplicas(a workload.Account, node string) []preflight.Finding {
	return listed(singleReplicas, node, single(a)[node])
}

// listed returns one finding with all names, or none if there is no name.
func listed(c check, node string, names []string) []preflight.Finding {
	if len(names) == 0 {
		return nil
	}
	return []preflight.Finding{found(c, node, strings.Join(names, ", "))}
}

// Lasts reports whether a finding of Outages is about pods that stay down until their node returns.
func Lasts(f preflight.Finding) bool { return f.Check == pinnedPods.Name || f.Check == noRoom.Name }

// Crowded returns a finding if a node's kubelet would end some of its pods, as it gets new allocatable amounts.
func Crowded(node workload.Node, pods []workload.Pod, allocatable workload.Resources) []preflight.Finding {
	if excess := node.Excess(pods, allocatable); excess != "" {
		return []preflight.Finding{found(podRoom, node.Metadata.Name, excess)}
	}
	return nil
}

func byCheck(all []preflight.Finding) []preflight.Finding {
	checks := Explain()
	rank := func(f preflight.Finding) int {
		return slices.IndexFunc(checks, func(c check) bool { return c.Name == f.Check })
	}
	slices.SortStableFunc(all, func(a, b preflight.Finding) int { return rank(a) - rank(b) })
	return all
}

// protection returns a function for the budgets of a pod.
func protection(a workload.Account) func(workload.Pod) []workload.Budget {
	budgets := make(map[string][]workload.Budget)
	for _, b := range a.Budgets {
		budgets[b.Metadata.Namespace] = append(budgets[b.Metadata.Namespace], b)
	}
	return func(p workload.Pod) []workload.Budget { return workload.Protecting(budgets[p.Metadata.Namespace], p) }
}

// refusals returns the budgets that refuse to evict a node's pods, one finding for each.
func refusals(node string, pods []*workload.Pod, protecting func(workload.Pod) []workload.Budget) []preflight.Finding {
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
func losses(node string, pods []*workload.Pod) []preflight.Finding {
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
	slices.Sort(unmanaged)
	slices.Sort(data)
	return append(listed(unmanagedPods, node, unmanaged), listed(localData, node, data)...)
}

// single returns the workloads whose ready pods are all on one node, and that a drain evicts
// at the same time, by the node.
func single(a workload.Account) map[string][]string {
	protecting := protection(a)
	ready := make(map[string][]*workload.Pod)
	for i, p := range a.Pods {
		if name := p.Workload(); name != "" && p.Leaves() && p.Ready() {
			ready[name] = append(ready[name], &a.Pods[i])
		}
	}
	byNode := make(map[string][]string)
	for _, name := range slices.Sorted(maps.Keys(ready)) {
		pods := ready[name]
		node := pods[0].Spec.NodeName
		elsewhere := slices.ContainsFunc(pods, func(p *workload.Pod) bool { return p.Spec.NodeName != node })
		kept := slices.ContainsFunc(protecting(*pods[0]), func(b workload.Budget) bool { return b.Status.DesiredHealthy > 0 })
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
