// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/kubelet"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// policyStart is whether a run begins to enforce NetworkPolicies in a running cluster. A policy that has never had an
// effect may cut off an application, so only a run that can ask does that.
type policyStart struct {
	begins, postponed bool
	dormant           []string // the policies that begin to count, as namespace/name
	full              []string // the nodes on which the controller takes the place of another pod
}

// policiesPending reports whether the inventory enforces NetworkPolicies, and the running cluster does not yet.
func (s State) policiesPending(inv inventory.Inventory) bool {
	_, wanted := inv.Addon(catalogue.NetworkPolicies)
	runs := false
	for _, f := range s.Facts {
		if slices.Contains(f.Installed, templates.NetworkPoliciesService) {
			return false
		}
		runs = runs || f.Served || f.Database
	}
	return wanted && runs
}

// postponePolicies returns the state and the inventory for a plan. It neither adds nor removes the add-on if the
// cluster lacks it and the run may not add it.
func (s State) postponePolicies(inv inventory.Inventory) (State, inventory.Inventory) {
	if s.policiesPending(inv) && !s.policies.begins {
		s.policies.postponed = true
		return s, inv.WithoutAddon(catalogue.NetworkPolicies)
	}
	return s, inv
}

func (g Converge) assessPolicies(ctx context.Context, c *Cluster, s State) State {
	if !s.policiesPending(c.Inventory) || len(g.Hosts) > 0 {
		return s
	}
	if !slices.ContainsFunc(c.Inventory.ControlPlanes(), func(name string) bool { return s.Facts[name].Served }) && !g.Restored {
		s.policies.begins = true // an install was interrupted before the API answered
		return s
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	dormant, err := dormantPolicies(c.reader(ctx, s))
	full, unlisted := s.fullNodes(c.reader(ctx, s))
	switch err := cmp.Or(err, unlisted); {
	case err != nil:
		c.warn(fmt.Sprintf("NetworkPolicies are enforced only after the next `muster apply`, as the cluster cannot be examined now: %v", err))
	case len(dormant)+len(full) > 0 && (g.Restored || g.Adopted || g.Older):
		c.warn("enforcing NetworkPolicies would affect running pods: `muster apply` lists them, and asks first")
	default:
		s.policies = policyStart{begins: true, dormant: dormant, full: full}
	}
	return s
}

// fullNodes returns the nodes that run as many pods as they may, and no controller of policies.
func (s State) fullNodes(get kube.Get) ([]string, error) {
	pods, err := workload.ListPods(get, kube.Where(kube.Pods, kube.Unfinished))
	enforces := func(p workload.Pod) bool { return p.Workload() == "DaemonSet kube-system/kube-network-policies" }
	var full []string
	for name, own := range workload.ByNode(pods) {
		if workload.Node(s.Nodes[name]).Full(own) && !slices.ContainsFunc(own, enforces) {
			full = append(full, name)
		}
	}
	slices.Sort(full)
	return full, err
}

// dormantPolicies returns the NetworkPolicies of a cluster that lacks the add-on. One that was restored on new machines may have it.
func dormantPolicies(get kube.Get) ([]string, error) {
	enforcers, err := kube.List[kube.Any](get, kube.Where(kube.In(kube.DaemonSets, kube.System), "metadata.name=kube-network-policies"))
	if err != nil || len(enforcers) > 0 {
		return nil, err
	}
	return query.NetworkPolicies(get)
}

// startsPolicies returns what to confirm before a plan enforces policies that have had no effect, or "".
func (s State) startsPolicies(p plan.Plan) string {
	if len(s.policies.dormant)+len(s.policies.full) == 0 || !slices.ContainsFunc(p.Tasks, func(t plan.Task) bool { return t.Part == kubelet.HoldPart }) {
		return ""
	}
	var lines []string
	if full := s.policies.full; len(full) > 0 {
		lines = append(lines, "The controller of NetworkPolicies ends another pod on each node that has reached its maxPods: "+prose.ShortList(full)+".")
	}
	if len(s.policies.dormant) > 0 {
		lines = append(lines, "These NetworkPolicies have had no effect. From now on they block the connections that they do not allow:")
	}
	const most = 30
	for _, name := range prose.FirstLines(s.policies.dormant, most) {
		lines = append(lines, "  - "+name)
	}
	return strings.Join(append(lines, "To leave policies without effect, run `muster addons disable network-policies` first."), "\n")
}
