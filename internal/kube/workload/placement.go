// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-project/muster/internal/text/prose"
)

// Stranded are the pods of a workload that no other node can take.
type Stranded struct {
	Workload, Node string
	Pods, Of       int // Of counts the pods on all nodes
	// Pinned is set if a volume ties them to the node. Otherwise the other nodes have no room for them, or do not suit them.
	Pinned bool
	Reason string
}

func (s Stranded) String() string {
	return fmt.Sprintf("%s (%d of %s): %s", s.Workload, s.Pods, prose.Plural(s.Of, "pod"), s.Reason)
}

// Placement predicts where the scheduler can put pods. It knows requests, node selectors, taints, host ports, pinned volumes,
// and the node affinity and the anti-affinity that a pod requires within its namespace. It knows no preemption.
type Placement struct {
	nodes   []Node
	free    map[string]Resources // by node
	pods    map[string][]*Pod    // by node
	volumes map[string][]string  // the nodes of each claim
	sizes   map[string]int       // of workloads
}

// Placement returns the present one.
func (a Account) Placement() Placement {
	at := Placement{a.Nodes, map[string]Resources{}, map[string][]*Pod{}, map[string][]string{}, map[string]int{}}
	for _, n := range a.Nodes {
		at.free[n.Metadata.Name] = Resources{}
		at.free[n.Metadata.Name].add(n.Status.Allocatable)
	}
	for i, p := range a.Pods {
		if free, known := at.free[p.Spec.NodeName]; known && !p.Ending() {
			free.take(p.Requests())
			at.pods[p.Spec.NodeName] = append(at.pods[p.Spec.NodeName], &a.Pods[i])
			at.sizes[p.Workload()]++
		}
	}
	for _, v := range a.Volumes {
		at.volumes[v.Claim] = v.Nodes
	}
	return at
}

// Without returns what finds no place if some nodes are drained at the same time. The largest pods are placed first.
func (at Placement) Without(nodes ...string) []Stranded {
	t := trial{at, nodes, map[string]Resources{}, map[string][]*Pod{}}
	var moving []*Pod
	requests := map[*Pod]Resources{}
	for _, node := range nodes {
		for _, p := range at.pods[node] {
			if p.Leaves() && p.Workload() != "" {
				moving, requests[p] = append(moving, p), p.Requests()
			}
		}
	}
	slices.SortStableFunc(moving, func(a, b *Pod) int {
		return cmp.Or(cmp.Compare(requests[b][Memory], requests[a][Memory]), cmp.Compare(requests[b][CPU], requests[a][CPU]))
	})
	var all []Stranded
	for _, p := range moving {
		reason, pinned := t.place(p, requests[p])
		i := slices.IndexFunc(all, func(s Stranded) bool { return s.Workload == p.Workload() && s.Node == p.Spec.NodeName })
		switch {
		case reason == "":
		case i >= 0:
			all[i].Pods++
		default:
			all = append(all, Stranded{p.Workload(), p.Spec.NodeName, 1, at.sizes[p.Workload()], pinned, reason})
		}
	}
	slices.SortFunc(all, func(a, b Stranded) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Workload, b.Workload))
	})
	return all
}

// Refusal returns why a node could not run some pods if their claims were on it, or "". Without pods, it has to accept an ordinary one.
func (at Placement) Refusal(pods []Pod, claims []string, node string) string {
	t := trial{at, nil, map[string]Resources{}, map[string][]*Pod{}}
	t.nodes = slices.DeleteFunc(slices.Clone(at.nodes), func(n Node) bool { return n.Metadata.Name != node })
	t.volumes = maps.Clone(at.volumes)
	for _, claim := range claims {
		t.volumes[claim] = []string{node}
	}
	if len(pods) == 0 && (len(t.nodes) == 0 || !t.nodes[0].Open() || !t.nodes[0].suits(&Pod{})) {
		return node + " is cordoned, tainted or not ready"
	}
	for i, p := range pods {
		if !p.Leaves() {
			return fmt.Sprintf("pod %s belongs to its node", p)
		}
		if reason, _ := t.place(&pods[i], p.Requests()); reason != "" {
			return fmt.Sprintf("the taints or labels of %s do not suit pod %s, or it has no room for its requests", node, p)
		}
	}
	return ""
}

// trial has the changes of one call of Without.
type trial struct {
	Placement
	drained []string
	left    map[string]Resources // of the nodes that have got pods
	added   map[string][]*Pod
}

// place puts a pod on the first node that can take it, or returns why there is none.
func (t trial) place(p *Pod, requests Resources) (reason string, pinned bool) {
	stays := func(node string) bool { return !slices.Contains(t.drained, node) }
	var volumes [][]string
	for _, claim := range p.Claims() {
		nodes, local := t.volumes[p.Metadata.Namespace+"/"+claim]
		if local && !slices.ContainsFunc(nodes, stays) {
			return fmt.Sprintf("its volume %s is on this node", claim), true
		}
		if local {
			volumes = append(volumes, nodes)
		}
	}
	reason = "no other node accepts it"
	for _, n := range t.nodes {
		name := n.Metadata.Name
		lacksVolume := slices.ContainsFunc(volumes, func(nodes []string) bool { return !slices.Contains(nodes, name) })
		if !stays(name) || !n.Open() || lacksVolume || !n.suits(p) {
			continue
		}
		free, changed := t.left[name]
		if !changed {
			free = t.free[name]
		}
		if lacking := free.lacks(requests); lacking != "" {
			reason = fmt.Sprintf("no other node has room for it (%s: %s)", lacking, requests.Text(lacking))
			continue
		}
		if t.conflicts(p, n) {
			reason = "its host ports or its anti-affinity rule out the other nodes"
			continue
		}
		t.left[name] = maps.Clone(free)
		t.left[name].take(requests)
		t.added[name] = append(t.added[name], p)
		return "", false
	}
	return reason, false
}

// conflicts reports whether other pods keep one from a node.
func (t trial) conflicts(p *Pod, n Node) bool {
	has := func(node string, is func(*Pod) bool) bool {
		return !slices.Contains(t.drained, node) && (slices.ContainsFunc(t.pods[node], is) || slices.ContainsFunc(t.added[node], is))
	}
	for _, port := range p.Ports() {
		same := func(other ContainerPort) bool {
			return other.HostPort == port.HostPort && other.Protocol == port.Protocol
		}
		if port.HostPort != 0 && has(n.Metadata.Name, func(other *Pod) bool { return slices.ContainsFunc(other.Ports(), same) }) {
			return true
		}
	}
	if p.Spec.Affinity == nil {
		return false
	}
	for _, term := range p.Spec.Affinity.PodAntiAffinity.Required {
		repels := func(other *Pod) bool {
			return other.Metadata.Namespace == p.Metadata.Namespace && term.LabelSelector.Matches(other.Metadata.Labels)
		}
		domain, labelled := n.Metadata.Labels[term.TopologyKey]
		if labelled && slices.ContainsFunc(t.nodes, func(near Node) bool {
			return near.Metadata.Labels[term.TopologyKey] == domain && has(near.Metadata.Name, repels)
		}) {
			return true
		}
	}
	return false
}
