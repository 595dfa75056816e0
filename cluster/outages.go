// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/phases/kubelet"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/upgrade"
	"github.com/muster-project/muster/plan"
)

// outagesInTurn returns the workloads that are down while some nodes are drained, one after another.
func (s State) outagesInTurn(nodes []string) []preflight.Finding {
	return upgrade.Outages(s.Impact.Workloads, slices.Collect(slices.Chunk(nodes, 1)))
}

// drainedBy returns the nodes that a plan drains.
func drainedBy(p plan.Plan) []string {
	var nodes []string
	for _, drain := range stepsOf[apistep.Drain](p) {
		nodes = append(nodes, drain.Node)
	}
	return nodes
}

// lasting returns a list of the outages that last as long as their node is away, below a heading. It returns "" if there is none.
func lasting(heading string, outages []preflight.Finding) string {
	var lines []string
	for _, f := range outages {
		if upgrade.Lasts(f) {
			lines = append(lines, f.Host+": "+f.Measured)
		}
	}
	if len(lines) == 0 {
		return ""
	}
	const most = 30
	return heading + "\n  - " + strings.Join(prose.FirstLines(lines, most), "\n  - ")
}

// passing returns the outages that end when their pods have started on other nodes.
func passing(outages []preflight.Finding) []preflight.Finding {
	return slices.DeleteFunc(slices.Clone(outages), upgrade.Lasts)
}

const whileAway = "These pods are down until their node returns:"

// acceptOutages names what is down while some nodes are away in turn. If that is for more than a moment it asks, where there is a person.
func (c *Cluster) acceptOutages(ctx context.Context, r *Result, nodes []string) error {
	outages := r.Before.outagesInTurn(nodes)
	c.found(passing(outages))
	text := lasting(whileAway, outages)
	r.Question = &Question{Text: cmp.Or(text, "All checks have passed."), Optional: true}
	if text == "" || c.Options.DryRun {
		return nil
	}
	c.note(text)
	return c.ask(ctx, Question{Text: "The drain has not begun.", Optional: true})
}

// assessRoom adds the nodes whose kubelets would end pods, because the inventory leaves them less room.
func (g Converge) assessRoom(ctx context.Context, c *Cluster, s State) (State, error) {
	if g.Adopted || g.Phase != "" && g.Phase != (kubelet.Phase{}).Name() { // an adoption has a check of its own
		return s, nil
	}
	whole := c.phases(s)
	whole.Inventory = whole.Indexed()
	shrinking := map[string]workload.Resources{}
	for _, name := range c.orAll(g.Hosts) {
		h, _ := whole.Host(name)
		has := s.Nodes[name].Status
		if _, asked := s.Facts[name]; !asked || !h.IsNode() || has.Capacity == nil || len(s.lostRoles(whole.Inventory, h)) > 0 {
			continue
		}
		allocatable, err := kubelet.Allocatable(whole, h, has.Capacity)
		if err == nil && len(allocatable.Fallen(has.Allocatable)) > 0 { // the kubelet itself checks its configuration
			shrinking[name] = allocatable
		}
	}
	if len(shrinking) == 0 {
		return s, nil
	}
	pods, err := workload.ListPods(c.reader(ctx, s), kube.Where(kube.Pods, kube.Unfinished))
	if err != nil {
		return s, fmt.Errorf("list the pods, which have to fit the kubelet's new settings: %w", err)
	}
	byNode := workload.ByNode(pods)
	for _, name := range slices.Sorted(maps.Keys(shrinking)) {
		s.crowded = append(s.crowded, upgrade.Crowded(workload.Node(s.Nodes[name]), byNode[name], shrinking[name])...)
	}
	return s, nil
}
