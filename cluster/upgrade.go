// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube/apiuse"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/upgrade"
)

// running returns the programs of reachable hosts whose versions an upgrade changes.
func (s State) running(inv inventory.Inventory) []upgrade.Component {
	var all []upgrade.Component
	servers := s.servers(inv)
	for _, h := range inv.Hosts {
		if v, ok := servers[h.Name]; ok {
			all = append(all, upgrade.Component{Host: h.Name, Program: upgrade.APIServer, Version: v.Version})
		}
		kubelet := strings.TrimPrefix(s.Nodes[h.Name].Status.NodeInfo.KubeletVersion, "v")
		// A node of a restored backup may have the version that its kubelet had then.
		if s.silent() && len(servers) > 0 || kubelet == inv.Kubernetes {
			kubelet = cmp.Or(s.Facts[h.Name].Kubelet, kubelet)
		}
		if kubelet != "" && !s.isLeftOut(h.Name) {
			all = append(all, upgrade.Component{Host: h.Name, Program: upgrade.Kubelet, Version: kubelet})
		}
	}
	return all
}

// changing returns the hosts on which the inventory changes the version of a program.
func (s State) changing(inv inventory.Inventory, program upgrade.Program) []string {
	var hosts []string
	for _, c := range s.running(inv) {
		if c.Program == program && c.Version != inv.Kubernetes {
			hosts = append(hosts, c.Host)
		}
	}
	return hosts
}

// Upgrades reports whether the inventory changes the version of Kubernetes on a host that can
// be reached.
func (s State) Upgrades(inv inventory.Inventory) bool {
	return len(s.changing(inv, upgrade.APIServer))+len(s.changing(inv, upgrade.Kubelet)) > 0
}

// NeedsAcceptance reports whether an API server has the APIs of another minor version than the inventory's. An
// upgrade keeps these until it is accepted.
func (s State) NeedsAcceptance(inv inventory.Inventory) bool {
	for _, v := range s.servers(inv) {
		if v.Emulated != query.MinorOf(inv.Kubernetes) {
			return true
		}
	}
	return false
}

// Impact is what an upgrade means for the programs that run in a cluster.
type Impact struct {
	Workloads workload.Account
	APIs      map[string]apiuse.Report // by control plane
}

// Assess adds what only one goal needs to a state, such as the volumes that its plan names as losses, or the
// impact of an upgrade that Observe could not read.
func (c *Cluster) Assess(ctx context.Context, s State, g Goal) (State, error) {
	if a, is := g.(assessor); is {
		return a.assess(ctx, c, s)
	}
	return s, nil
}

func (g Converge) assess(ctx context.Context, c *Cluster, s State) (_ State, err error) {
	if s, err = g.assessImages(ctx, c, s); err != nil {
		return s, err
	}
	if s, err = g.assessPools(c, s); err != nil {
		return s, err
	}
	if s, err = g.assessRoom(ctx, c, s); err != nil {
		return s, err
	}
	keepsRoles := func(h inventory.Host) bool { return len(s.lostRoles(c.Inventory, h)) == 0 }
	if leaving := slices.DeleteFunc(slices.Clone(c.Inventory.Hosts), keepsRoles); len(leaving) > 0 {
		s = c.withEvicted(ctx, c.withVolumes(ctx, s), inventory.Names(leaving))
		if s, err = c.withSaved(ctx, s, Remove{Hosts: inventory.Names(leaving), Drain: g.Drain}); err != nil {
			return s, err
		}
	}
	s = c.withDependentClaims(ctx, g.assessPolicies(ctx, c, c.assessVolumeBackups(ctx, s)))
	if g.Restored {
		if s.addonVolumes, err = AddonVolumes(ctx, c.Inventory, s.remaining(c.Inventory.ControlPlanes()), c.Pool); err != nil {
			return s, err
		}
	}
	if !s.silent() && s.Impact.APIs == nil && (s.Upgrades(c.Inventory) || g.accepts(s)) {
		s.Impact, s.unassessed = c.impact(ctx, s)
		return s, s.unassessed
	}
	return s, nil
}

func (c *Cluster) impact(ctx context.Context, s State) (Impact, error) {
	s, err := c.assessDrains(ctx, s)
	apis, unread := c.apiUse(ctx, s)
	return Impact{s.Impact.Workloads, apis}, errors.Join(err, unread)
}

func (c *Cluster) apiUse(ctx context.Context, s State) (map[string]apiuse.Report, error) {
	return c.Pool.APIUse(ctx, slices.Sorted(maps.Keys(s.APIServers)), c.phases(s).AsAdmin())
}

// accepts reports whether the API servers lose the APIs of an older version, to which the cluster
// could return.
func (g Converge) accepts(s State) bool {
	return g.AcceptUpgrade && slices.ContainsFunc(slices.Collect(maps.Values(s.APIServers)), query.Emulates)
}

// removed returns which clients request APIs that the API servers lose or are about to lose: with
// another version or, as they have those of the version before until then, when that is accepted.
func (g Converge) removed(c *Cluster, s State) ([]preflight.Finding, error) {
	from := ""
	if servers := s.changing(c.Inventory, upgrade.APIServer); len(servers) > 0 {
		from = s.servers(c.Inventory)[servers[0]].Version
	}
	if g.accepts(s) {
		from = s.written(c.Inventory)
	}
	if from == "" || g.Older {
		return nil, nil
	}
	return upgrade.APIs(s.Impact.APIs, from, c.Inventory.Kubernetes)
}

// upgrade returns the order of an upgrade, and what is in its way or interrupted by it. It
// returns no order if no version changes.
func (g Converge) upgrade(c *Cluster, s State) (*all.Upgrade, []preflight.Finding, error) {
	if !s.Upgrades(c.Inventory) && !g.accepts(s) {
		return nil, nil, nil
	}
	apis, err := g.removed(c, s)
	if err := cmp.Or(s.unassessed, err); err != nil {
		return nil, nil, err
	}
	if !s.Upgrades(c.Inventory) {
		return nil, upgrade.Accept(apis, g.Ignore...), nil
	}
	servers := s.changing(c.Inventory, upgrade.APIServer)
	if err := g.upgradable(c, s, servers); err != nil {
		return nil, nil, err
	}
	// Without an API server no node can be drained: on the way back, they come first, too.
	u := &all.Upgrade{Drain: g.Drain, Levels: s.Impact.Workloads.Levels(), Older: g.Older && !s.silent(), Silent: s.silent()}
	for _, p := range s.running(c.Inventory) {
		if p.Program != upgrade.Kubelet || p.Version == c.Inventory.Kubernetes || len(g.Hosts) > 0 && !slices.Contains(g.Hosts, p.Host) {
			continue
		}
		u.Nodes = append(u.Nodes, p.Host)
		// Within a minor version, a kubelet continues with the containers of the one before.
		if query.MinorOf(p.Version) != query.MinorOf(c.Inventory.Kubernetes) && s.replaceable(c.Inventory, p.Host) {
			u.Drained = append(u.Drained, p.Host)
		}
	}
	if len(u.Drained) > 0 && g.Drain.Timeout == 0 {
		return nil, nil, &RefusedError{changeTo(c.Inventory), "moves the pods of nodes, which takes time: run `muster apply`, with a --timeout above 0"}
	}
	return u, upgrade.Accept(append(apis, s.interrupted(u.Drained, g.Drain)...), g.Ignore...), nil
}

// interrupted returns what the drains of some nodes interrupt, or cannot get past. What the
// drain may delete is no error.
func (s State) interrupted(drained []string, d leave.Drain) []preflight.Finding {
	findings := append(upgrade.Drains(s.Impact.Workloads, drained), s.outagesInTurn(drained)...)
	if d.DeleteLocalData {
		findings = upgrade.Accept(findings, upgrade.LocalData)
	}
	if d.DeleteUnmanaged {
		findings = upgrade.Accept(findings, upgrade.UnmanagedPods)
	}
	return findings
}

// announceUpgrade returns one sentence about the upgrade of a plan for a goal, and what it interrupts.
// Both are empty if no version changes or is accepted, or if the plan has an error.
func (c *Cluster) announceUpgrade(s State, g Goal) (string, []preflight.Finding) {
	if g, is := g.(varying); is {
		return g.announce(c, s)
	}
	return "", nil
}

func (g Converge) announce(c *Cluster, s State) (string, []preflight.Finding) {
	u, findings, err := g.upgrade(c, s)
	if err == nil && u == nil && g.accepts(s) {
		return fmt.Sprintf("The API servers get the APIs of Kubernetes %s, and can no longer return to %s.", query.MinorOf(c.Inventory.Kubernetes), s.written(c.Inventory)), findings
	}
	if err != nil || u == nil {
		return "", nil
	}
	var from []string
	for _, program := range s.running(c.Inventory) {
		from = union(from, []string{program.Version})
	}
	from = slices.DeleteFunc(from, func(v string) bool { return v == c.Inventory.Kubernetes })
	var parts []string
	if servers := s.changing(c.Inventory, upgrade.APIServer); len(servers) > 1 {
		parts = append(parts, fmt.Sprintf("the API servers of %s, one after the other", prose.ShortList(servers)))
	} else if len(servers) == 1 {
		parts = append(parts, "the API server of "+servers[0])
	}
	if len(u.Nodes) > 0 {
		parts = append(parts, nodesInTurn(u))
	}
	if len(parts) == 0 {
		return "", nil // other hosts than the named ones change
	}
	if u.Older {
		slices.Reverse(parts)
	}
	return fmt.Sprintf("Kubernetes changes from %s to %s, %s. The order is: %s.", strings.Join(from, " and "), c.Inventory.Kubernetes, c.backupBefore(s, g), strings.Join(parts, ", and then ")), findings
}

// unfinished returns the ways on and back after the run of a goal has failed, as an error. It returns
// nil unless the goal is an upgrade of Kubernetes.
func (c *Cluster) unfinished(s State, g Goal) error {
	if g, is := g.(varying); is {
		return g.unfinished(c, s)
	}
	return nil
}

func (g Converge) unfinished(c *Cluster, s State) error {
	if u, _, err := g.upgrade(c, s); g.Older || err != nil || u == nil {
		return nil
	}
	return fmt.Errorf("the upgrade to Kubernetes %s is not complete: `muster status` shows the version of each host, `muster apply` resumes the upgrade, and `muster rollback` returns to the previous version", c.Inventory.Kubernetes)
}

// noBackups is a reason in messages.
const noBackups = "no control plane creates backups yet"

// backsUp reports whether a control plane that can be reached creates backups.
func (s State) backsUp() bool { return len(s.BackupRecipients()) > 0 }

// backupBefore returns whether an upgrade begins with a backup, or why not.
func (c *Cluster) backupBefore(s State, g Goal) string {
	switch {
	case s.silent():
		return "without a backup, as no API server answers"
	case !s.backsUp() && !c.upgradesEtcd(s, g):
		return "without a backup, as " + noBackups
	}
	return "with a backup at most an hour old"
}

// nodesInTurn names the nodes of an upgrade, and what happens to their pods.
func nodesInTurn(u *all.Upgrade) string {
	what, drained := "the nodes ", ", which are drained in turn"
	if len(u.Nodes) == 1 {
		what, drained = "the node ", ", which is drained before"
	}
	if len(u.Drained) == 0 {
		drained = ", whose pods keep running"
	}
	return what + prose.ShortList(u.Nodes) + drained
}

// changeTo names a change of the version in errors.
func changeTo(inv inventory.Inventory) string { return "the change to Kubernetes " + inv.Kubernetes }

// upgradable returns an error if the version cannot change now. servers are the hosts whose
// API servers change.
func (g Converge) upgradable(c *Cluster, s State, servers []string) error {
	check := s.newer
	if g.Older {
		check = s.older
	}
	if err := check(c.Inventory); err != nil || len(servers) == 0 {
		return err
	}
	what := changeTo(c.Inventory)
	if len(g.Hosts) > 0 || g.Phase != "" {
		return &RefusedError{what, "begins with the API servers: run `muster apply` without the name of a host or, after a rollback, set the previous version in the inventory"}
	}
	if s.silent() {
		return nil // a repair cannot wait for a control plane that is lost
	}
	if err := s.Unreachable(c.Inventory.ControlPlanes()...); err != nil {
		return errors.Join(&RefusedError{what, "needs all control planes, as API servers may differ by one minor version only"}, err)
	}
	// The way back stays open: it may be the repair. An upgrade of etcd sets up backups.
	if !g.Older && !s.backsUp() && !c.upgradesEtcd(s, g) {
		return &RefusedError{what, fmt.Sprintf("begins with a backup, and %s: set `kubernetes: %s` and run `muster apply` first, which sets them up",
			noBackups, s.servers(c.Inventory)[servers[0]].Version)}
	}
	return nil
}

// newer returns an error if the cluster cannot be upgraded to the version of the inventory.
func (s State) newer(inv inventory.Inventory) error {
	servers, want := s.servers(inv), query.MinorOf(inv.Kubernetes)
	hosts := slices.Sorted(maps.Keys(servers))
	for _, host := range hosts {
		if v := servers[host]; query.Emulates(v) && v.Emulated == want {
			return &RefusedError{"the cluster", fmt.Sprintf("has Kubernetes %s with the APIs of %s, so that the last upgrade can be undone: "+
				"`muster rollback` does that without losing data", v.Version, v.Emulated)}
		}
	}
	if err := s.continues(inv); err != nil {
		return err
	}
	if err := upgrade.Check(s.running(inv), inv.Kubernetes, releases()); err != nil {
		return err
	}
	for _, host := range hosts {
		if v := servers[host]; query.Emulates(v) && query.MinorOf(v.Version) != want {
			return &RefusedError{"the cluster", fmt.Sprintf("has Kubernetes %s with the APIs of %s, so that the last upgrade can be undone: "+
				"accept that upgrade first: run `muster apply --accept-upgrade` with `kubernetes: %[1]s` in the inventory", v.Version, v.Emulated)}
		}
	}
	return nil
}

// releases are the versions that muster can install.
func releases() []string {
	var all []string
	for _, r := range kubernetes.Releases() {
		all = append(all, r.Version)
	}
	return all
}

// continues returns an error if no API server answers and the inventory has a version that no
// control plane has: an upgrade that was interrupted continues, and another one begins with a
// cluster that works.
func (s State) continues(inv inventory.Inventory) error {
	if !s.silent() {
		return nil
	}
	var current []string
	for host, v := range s.servers(inv) {
		if slices.Contains(s.Facts[host].Kubernetes, inv.Kubernetes) {
			return nil
		}
		current = append(current, v.Version)
	}
	if len(current) == 0 {
		return nil
	}
	return &RefusedError{"the cluster", fmt.Sprintf("cannot change to Kubernetes %s, as no API server answers: repair it first: set `kubernetes: %s` and run `muster apply`",
		inv.Kubernetes, query.Latest(current))}
}

// accepted returns an error if the API servers have accepted a later minor version than that of the inventory.
func (s State) accepted(inv inventory.Inventory) error {
	if written := s.written(inv); query.Later(written, query.MinorOf(inv.Kubernetes)) {
		return &RefusedError{"the cluster", fmt.Sprintf("has accepted Kubernetes %s, and only a restore returns it to %s", written, inv.Kubernetes)}
	}
	return nil
}

// older returns an error if the cluster cannot return to the version of the inventory: an API
// server cannot read what one with the APIs of a later version has written.
func (s State) older(inv inventory.Inventory) error {
	if err := s.accepted(inv); err != nil {
		return err
	}
	var current []string
	for _, v := range s.servers(inv) {
		current = append(current, v.Version)
	}
	if has := query.Latest(current); has != "" && query.Later(inv.Kubernetes, has) {
		return &RefusedError{"the cluster", fmt.Sprintf("has Kubernetes %s, and %s is not an earlier version: set `kubernetes: %[2]s` and run `muster apply`, which upgrades it",
			has, inv.Kubernetes)}
	}
	return nil
}

// replaceable reports whether another node can take the pods of a node. One that muster has
// cordoned will be returned to service. If the nodes are not known, each worker of the inventory
// can.
func (s State) replaceable(inv inventory.Inventory, name string) bool {
	if s.silent() {
		return slices.ContainsFunc(inv.WithRole(inventory.Worker), func(h inventory.Host) bool { return h.Name != name && !s.isLeftOut(h.Name) })
	}
	for other, n := range s.Nodes {
		// The pods of a worker tolerate its own taints.
		n.Spec.Taints = slices.DeleteFunc(slices.Clone(n.Spec.Taints), func(t workload.Taint) bool {
			return !strings.Contains(t.Key, "kubernetes.io/") && slices.Contains(s.Nodes[name].Spec.Taints, t)
		})
		if other != name && n.Ready() && n.TakesPods() {
			return true
		}
	}
	return false
}
