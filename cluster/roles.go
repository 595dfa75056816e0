// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
)

// lostRoles returns the roles that a host of the cluster has and the inventory does not
// give it.
func (s State) lostRoles(inv inventory.Inventory, h inventory.Host) []inventory.Role {
	f := s.Facts[h.Name]
	if f.Cluster != inv.Cluster {
		return nil
	}
	lost := preflight.LostRoles(h, f.Mark)
	if _, isNode := s.Nodes[h.Name]; isNode && !h.IsNode() {
		lost = append(lost, inventory.Worker)
	}
	return lost
}

// loseRoles returns the tasks by which hosts give up roles: a host leaves the cluster,
// as in Remove, and the rest of the plan installs it again. That ends everything that
// belongs to a role, the CA keys of a control plane included. The state is that after
// the tasks.
func (g Converge) loseRoles(c *Cluster, s State, hosts []string) ([]plan.Task, State, error) {
	var losing []string
	for _, h := range c.Inventory.Hosts {
		if len(s.lostRoles(c.Inventory, h)) > 0 && slices.Contains(hosts, h.Name) {
			losing = append(losing, h.Name)
		}
	}
	if len(losing) == 0 {
		return nil, s, nil
	}
	if g.Phase != "" || g.Drain.Timeout == 0 {
		return nil, s, &RefusedError{strings.Join(losing, ", "), "has roles that the inventory no longer gives it: run `muster apply`"}
	}
	rest := c.without(union(s.outside(c.Inventory), losing))
	serves := func(name string) bool { return s.Facts[name].Serves && s.Facts[name].Signs }
	if !slices.ContainsFunc(rest.Inventory.ControlPlanes(), serves) {
		return nil, s, &RefusedError{strings.Join(losing, ", "), "cannot lose a role while no other control plane serves: " +
			"if there is none, first run `muster apply` with an inventory that only adds one"}
	}
	if err := c.keepsMembers(s, rest, losing, hosts); err != nil {
		return nil, s, err
	}
	if err := cmp.Or(s.own(c.Inventory, rest.Inventory.ControlPlanes()), s.revocable()); err != nil {
		return nil, s, err
	}
	gone := c.leaving(s, losing, false)
	for i := range gone {
		gone[i].Returns = true
	}
	if err := c.losesQuorum(s, gone); err != nil {
		return nil, s, err
	}
	s = s.after(gone)
	tasks, err := leave.Remove(rest.phases(s, losing...), gone, g.Drain)
	return tasks, s.reset(losing), err
}

// keepsMembers returns an error unless a member of etcd works on the hosts that stay, and
// all hosts that are to have a new one can be reached: members leave before others join.
func (c *Cluster) keepsMembers(s State, rest *Cluster, losing, hosts []string) error {
	with := rest.Inventory.WithRole(inventory.Etcd)
	works := func(h inventory.Host) bool {
		f, asked := s.Facts[h.Name]
		return f.Member || !asked && !s.isLeftOut(h.Name)
	}
	if !slices.ContainsFunc(with, works) {
		next := "first run `muster apply` with an inventory that only adds one"
		if len(with) > 0 {
			next = fmt.Sprintf("first run `muster apply %s`", strings.Join(inventory.Names(with), " "))
		}
		return &RefusedError{strings.Join(losing, ", "), "cannot lose a role while no other member of etcd works: " + next}
	}
	for _, h := range c.withoutMember(s.members(c.Inventory), hosts) {
		if s.isLeftOut(h.Name) {
			return &RefusedError{strings.Join(losing, ", "), fmt.Sprintf("cannot lose a role while the future etcd member %s is unreachable", h.Name)}
		}
	}
	return nil
}

// reset returns the state once hosts were reset.
func (s State) reset(hosts []string) State {
	s.Facts = maps.Clone(s.Facts)
	for _, name := range hosts {
		f := s.Facts[name]
		f.Cluster, f.Mark, f.Heartbeat, f.Delays = "", "", 0, facts.Delays{}
		f.Member, f.Database, f.Serves, f.Served, f.Alone, f.Signs = false, false, false, false, false, false
		f.EncryptionKeys, f.EncryptionHash, f.Encrypts, f.BackupRecipients, f.Rotation = nil, "", false, nil, nil
		f.Kubelet, f.APIServer = "", facts.APIServer{}
		s.Facts[name] = f
	}
	return s
}

// Reinstalls returns one sentence about the hosts that a plan resets and installs again,
// because the inventory takes a role from them. It is empty if there are none.
func Reinstalls(p plan.Plan) string {
	hosts := resetHosts(p)
	if len(hosts) == 0 {
		return ""
	}
	return fmt.Sprintf("%s loses a role: its pods move to other nodes, then it leaves the cluster and joins again", strings.Join(hosts, ", "))
}

// resetHosts returns the hosts that a plan resets.
func resetHosts(p plan.Plan) []string {
	var hosts []string
	for _, t := range p.Tasks {
		if t.Phase == leave.Phase && t.Part == "" {
			hosts = append(hosts, t.Host)
		}
	}
	return hosts
}
