// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/daemon/etcd/membership"
	"github.com/muster-project/muster/inventory"
	phase "github.com/muster-project/muster/phases/etcd"
	"github.com/muster-project/muster/plan"
)

// Recover makes the member of etcd on one host a cluster of its own, after so many others
// were lost for good that there is no quorum. Hosts join it afterwards by Replace.
type Recover struct{ Host string }

func (g Recover) validate(inv inventory.Inventory) error {
	if err := errors.Join(listed(inv, []string{g.Host})...); err != nil {
		return err
	}
	members := inventory.Names(inv.WithRole(inventory.Etcd))
	if !slices.Contains(members, g.Host) {
		return &RefusedError{g.Host, "is not an etcd member: name the host whose data should be used, one of " + strings.Join(members, ", ")}
	}
	return nil
}

var kindRecover = declareGoal("Recover", ungated,
	"it has removed members from etcd: `muster replace HOST` restores each of them")

func (Recover) kind() goalKind { return kindRecover }

func (g Recover) plan(c *Cluster, s State) (plan.Plan, error) {
	p := plan.Plan{Cluster: c.Inventory.Cluster}
	if err := s.Unreachable(g.Host); err != nil {
		return p, err
	}
	alone := g.alone(s)
	if !alone {
		if err := g.needless(c, s); err != nil {
			return p, err
		}
	}
	h, _ := c.Inventory.Host(g.Host)
	task, err := phase.Recover(c.phases(s), h, alone)
	p.Tasks = []plan.Task{task}
	return s.keepEtcd(p), errors.Join(err, s.Etcd.NoBundle)
}

// alone reports whether the host has the only member of etcd, and that serves.
func (g Recover) alone(s State) bool {
	return len(s.Members) == 1 && s.Members[0].Name == g.Host && s.Members[0].Healthy
}

// needless returns an error if etcd has a quorum, or could have one again. Only members
// count that were listed: the facts do not show whether a member that runs has a leader.
// The host itself asks the others again before anything is changed.
func (g Recover) needless(c *Cluster, s State) error {
	if s.Members != nil && membership.Tolerates(s.Members) >= 0 {
		return &RefusedError{g.Host, "is not recovered, as etcd has a quorum: `muster replace HOST` restores a host that was lost"}
	}
	if !s.Facts[g.Host].Database {
		return &RefusedError{g.Host, "has no etcd data: name a host that has some, or restore a backup"}
	}
	for _, h := range c.Inventory.WithRole(inventory.Etcd) {
		if h.Name != g.Host && s.Facts[h.Name].Database {
			return &RefusedError{g.Host, fmt.Sprintf("is not recovered, because %s also has etcd data: run `muster apply %[1]s`, "+
				"or turn that machine off if that does not restore the quorum", h.Name)}
		}
	}
	return nil
}

// Lost returns the hosts whose members a recovery removes from etcd; none if that has
// happened already.
func (g Recover) Lost(c *Cluster, s State) []string {
	if g.alone(s) {
		return nil
	}
	lost := inventory.Names(c.Inventory.WithRole(inventory.Etcd))
	for _, m := range s.Members {
		lost = union(lost, []string{m.Label()})
	}
	return slices.DeleteFunc(lost, func(name string) bool { return name == g.Host })
}
