// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
)

// without returns the cluster without hosts.
func (c *Cluster) without(hosts []string) *Cluster {
	rest := *c
	rest.Inventory.Hosts = slices.DeleteFunc(slices.Clone(c.Inventory.Hosts), func(h inventory.Host) bool { return slices.Contains(hosts, h.Name) })
	return &rest
}

// Remove takes hosts out of the cluster, which goes on without them: each is drained
// and reset, then its member of etcd and its node are deleted, and its certificates are
// refused.
type Remove struct {
	Hosts []string
	Drain leave.Drain
	// Dead reports that the machines will never answer. They stay as they are, and the
	// inventory need not have them.
	Dead bool

	// formerSite is set for the nodes of a cluster that continues elsewhere, whose volumes are restored only
	// if they are among the fetched PersistentVolumes, and only after the removal.
	formerSite bool
	fetched    []string
}

func (g Remove) validate(inv inventory.Inventory) error {
	if len(g.Hosts) == 0 {
		return errors.New("no host is named")
	}
	var errs []error
	if !g.Dead {
		for _, err := range listed(inv, g.Hosts) {
			errs = append(errs, fmt.Errorf("%w (muster needs the host's entry to connect to it; `muster remove --dead` removes a machine that is gone for good)", err))
		}
	}
	return errors.Join(append(errs, indispensable(inv, g.Hosts, joinFirst))...)
}

// joinFirst is what comes before the last host with a role can leave.
const joinFirst = "join another one first, or delete the cluster with `muster reset`"

// indispensable returns an error if no control plane or no member of etcd would be left.
func indispensable(inv inventory.Inventory, gone []string, next string) error {
	for _, role := range []inventory.Role{inventory.ControlPlane, inventory.Etcd} {
		with := inventory.Names(inv.WithRole(role))
		left := slices.DeleteFunc(slices.Clone(with), func(name string) bool { return slices.Contains(gone, name) })
		if len(with) == 0 {
			with = gone // none of them has joined
		}
		if len(left) == 0 {
			return &RefusedError{strings.Join(with, ", "), fmt.Sprintf("cannot leave, as no host with the role %s would be left: %s", role, next)}
		}
	}
	return nil
}

var kindRemove = declareGoal("Remove", ungated,
	"hosts have left the cluster, and their data is deleted: `muster join HOST` adds one again")

func (Remove) kind() goalKind { return kindRemove }

func (g Remove) plan(c *Cluster, s State) (plan.Plan, error) {
	if err := cmp.Or(s.Running(c.Inventory), c.admitted(s, nil)); err != nil {
		return plan.Plan{}, err
	}
	for _, name := range g.Hosts {
		if g.Dead && s.Facts[name].Cluster == c.Inventory.Cluster {
			return plan.Plan{}, s.answers(name)
		}
	}
	joined := c.without(s.outside(c.Inventory))
	if err := indispensable(joined.Inventory, g.Hosts, joinFirst); err != nil {
		return plan.Plan{}, err
	}
	rest := joined.without(g.Hosts)
	err := errors.Join(s.Running(rest.Inventory), s.revocable())
	if g.Dead {
		err = errors.Join(err, s.known(c.Inventory, g.Hosts))
	} else {
		err = errors.Join(err, s.Unreachable(g.Hosts...))
	}
	if err != nil {
		return plan.Plan{}, err
	}
	gone := c.leaving(s, g.Hosts, g.Dead)
	if err := c.losesQuorum(s, gone); err != nil {
		return plan.Plan{}, err
	}
	tasks, err := leave.Remove(rest.phases(s.after(gone)), gone, g.Drain)
	p := plan.Plan{Cluster: c.Inventory.Cluster, Tasks: tasks}.Without(s.isLeftOut)
	if g.Dead && len(s.saved) > 0 && !g.formerSite {
		p.Tasks = append(p.Tasks, leave.AwaitVolumes(rest.phases(s.after(gone)), g.Hosts, p.Tasks))
	}
	return p, err
}

// leaving returns what the plan needs to know of hosts that leave. Members of etcd that
// do not run go first: the others keep the quorum then.
func (c *Cluster) leaving(s State, hosts []string, dead bool) []leave.Host {
	var stopped, running []leave.Host
	for _, name := range hosts {
		h, listed := c.Inventory.Host(name)
		if listed {
			h.Roles = union(h.Roles, s.formerRoles(c.Inventory, h))
		} else {
			h.Name = name
		}
		gone := leave.Host{
			Host: h, Dead: dead, UID: s.Nodes[name].Metadata.UID, Revocation: pki.Revoke(name, s.certificates(name), s.Time),
			Stopped: slices.Contains(s.outside(c.Inventory), name), Saved: s.savedOn(name), Keeper: slices.Contains(s.keepers, name),
		}
		if s.Facts[name].Member {
			running = append(running, gone)
		} else {
			stopped = append(stopped, gone)
		}
	}
	return append(stopped, running...)
}

// answers returns the error for a machine that is said to be dead, and is not: its volumes
// would be attached to two machines.
func (State) answers(host string) error {
	return &RefusedError{host, "answers, so its machine runs and writes to its volumes: turn it off first"}
}

// formerRoles returns the roles that a host has and the inventory does not give it: those
// in its mark, or the one that etcd knows of a host that does not answer.
func (s State) formerRoles(inv inventory.Inventory, h inventory.Host) []inventory.Role {
	roles := s.lostRoles(inv, h)
	if !h.Has(inventory.Etcd) && memberOf(s.Members, h.Name) >= 0 {
		roles = union(roles, []inventory.Role{inventory.Etcd})
	}
	return roles
}

// known returns an error for each name that neither the inventory nor the running
// cluster has.
func (s State) known(inv inventory.Inventory, hosts []string) error {
	running := query.Unlisted(inventory.Inventory{}, s.Nodes, s.Members)
	unknown := slices.DeleteFunc(slices.Clone(hosts), func(name string) bool { return slices.Contains(running, name) })
	var errs []error
	for _, err := range listed(inv, unknown) {
		errs = append(errs, fmt.Errorf("%w; nor is it a node of the cluster", err))
	}
	return errors.Join(errs...)
}

// Replace makes a new machine, under the name and the address of one that is dead, what
// that was.
type Replace struct {
	Host   string
	Ignore []string // as of Converge
	// DeleteLocalData allows it although the old machine had local volumes.
	DeleteLocalData bool
}

func (g Replace) validate(inv inventory.Inventory) error {
	return errors.Join(append(listed(inv, []string{g.Host}), indispensable(inv, []string{g.Host}, initFirst))...)
}

// initFirst is what comes before the only host with a role can be replaced.
const initFirst = "the new machine has nothing to join: `muster restore BACKUP` recreates the cluster from a backup"

var kindReplace = declareGoal("Replace", ungated,
	"the previous machine's certificates are revoked for good: `muster remove HOST` takes the new one out")

func (Replace) kind() goalKind { return kindReplace }

func (g Replace) plan(c *Cluster, s State) (plan.Plan, error) {
	hosts := []string{g.Host}
	joined := c.without(s.outside(c.Inventory))
	if err := cmp.Or(s.Unreachable(g.Host), s.Running(c.Inventory), s.revocable(), indispensable(joined.Inventory, hosts, initFirst)); err != nil {
		return plan.Plan{}, err
	}
	if s.Facts[g.Host].Cluster != "" {
		if _, registered := s.Nodes[g.Host]; !registered && s.Nodes != nil { // the old node is deleted before the new machine is changed
			return Converge{Hosts: hosts, Ignore: g.Ignore}.plan(c, s)
		}
		return plan.Plan{}, &RefusedError{g.Host, fmt.Sprintf("is part of cluster %s already: if it is the new machine, `muster join %[2]s` completes it;"+
			" if it is still the old one, repair it with `muster apply %[2]s`, or run `muster remove %[2]s` before you replace it", c.Inventory.Cluster, g.Host)}
	}
	gone := c.leaving(s, hosts, true)
	gone[0].Replaced = true
	if err := c.losesQuorum(s, gone); err != nil {
		return plan.Plan{}, err
	}
	s = s.after(gone)
	tasks, err := leave.Remove(joined.phases(s, g.Host), gone, leave.Drain{DeleteLocalData: g.DeleteLocalData})
	if err != nil {
		return plan.Plan{}, err
	}
	p, err := Converge{Hosts: hosts, Ignore: g.Ignore}.plan(c, s)
	if len(s.saved) > 0 {
		p.Tasks = append(p.Tasks, leave.AwaitVolumes(joined.phases(s, g.Host), hosts, p.Tasks))
	}
	return p.Following(tasks), err
}

// Maintain empties a host, so that its machine can be turned off, or returns it to the
// cluster.
type Maintain struct {
	Host  string
	On    bool
	Drain leave.Drain
	// Dead reports that the machine is off already: its pods start elsewhere, and their
	// volumes are detached from it.
	Dead bool
}

func (g Maintain) validate(inv inventory.Inventory) error {
	if g.Dead && !g.On {
		return errors.New("a machine that is off cannot return to the cluster: start it first")
	}
	return errors.Join(listed(inv, []string{g.Host})...)
}

var kindMaintain = declareLoneGoal("Maintain", ungated,
	"it has moved pods: `muster maintenance HOST on|off` changes whether a host takes pods")

func (Maintain) kind() goalKind { return kindMaintain }

func (Maintain) losses(State, plan.Plan) []plan.Loss { return nil }

func (g Maintain) assess(ctx context.Context, c *Cluster, s State) (State, error) {
	if !g.On || g.Dead {
		return s, nil
	}
	return c.withEvicted(ctx, s, nil), nil
}

func (g Maintain) plan(c *Cluster, s State) (plan.Plan, error) {
	h, _ := c.Inventory.Host(g.Host)
	by := c.without(union(s.outside(c.Inventory), []string{g.Host}))
	if len(by.Inventory.ControlPlanes()) == 0 || s.Running(by.Inventory) != nil {
		by = c // its own API server is the only one
	}
	if err := cmp.Or(s.Running(by.Inventory), c.admitted(s, nil)); err != nil {
		return plan.Plan{}, err
	}
	if slices.Contains(s.outside(c.Inventory), g.Host) {
		return plan.Plan{}, &RefusedError{g.Host, fmt.Sprintf("is not part of cluster %s: `muster join %s` adds it", c.Inventory.Cluster, g.Host)}
	}
	p := plan.Plan{Cluster: c.Inventory.Cluster}
	if !g.On {
		p.Tasks = leave.EndMaintenance(by.phases(s), h)
		return p, nil
	}
	if g.Dead {
		if _, answers := s.Facts[g.Host]; answers {
			return p, s.answers(g.Host)
		}
		p.Tasks = leave.TakeOutOfService(by.phases(s), h)
		return p, nil
	}
	if err := s.Unreachable(g.Host); err != nil {
		return p, err
	}
	if _, err := s.WhileOff(c.Inventory, g.Host); err != nil {
		return p, err
	}
	p.Tasks = leave.BeginMaintenance(by.phases(s), h, g.Drain)
	return p, nil
}
