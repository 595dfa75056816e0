// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/phases/preflight"
)

// members returns the members of etcd as they know each other. If none listed them, it
// returns those that the hosts' facts show; a host that cannot be reached may have one.
func (s State) members(inv inventory.Inventory) []etcd.Member {
	if s.Members != nil {
		return slices.Clone(s.Members)
	}
	var all []etcd.Member
	for _, h := range inv.WithRole(inventory.Etcd) {
		if f := s.Facts[h.Name]; f.Member || f.Database || s.isLeftOut(h.Name) {
			all = append(all, etcd.Member{ID: h.Name, Name: h.Name, ClientURLs: []string{h.Address.String()}, Healthy: f.Member})
		}
	}
	return all
}

// admitted returns a *QuorumError if etcd has no quorum without the members that a run
// cannot start, if it accepts no new member on the named hosts before they are back, or
// if some of these hosts cannot be reached and the others would make its members an even
// number.
func (c *Cluster) admitted(s State, hosts []string) error {
	members := s.members(c.Inventory)
	for i, m := range members {
		members[i].Healthy = m.Healthy || s.Facts[m.Name].Database // the run starts it
	}
	_, _, silent := query.Voters(members)
	joining := c.joining(s, members, hosts)
	if err := c.even(s, members, joining, hosts); err != nil {
		return err
	}
	if len(silent) == 0 || len(joining) == 0 && membership.Tolerates(members) >= 0 {
		return nil
	}
	wanted := joining
	for _, m := range members { // none leaves
		f, asked := s.Facts[m.Name]
		wanted = append(wanted, membership.Host{Name: m.Name, PeerURL: cmp.Or(m.PeerURLs...), Empty: asked && !f.Database})
	}
	if _, err := membership.Next(members, wanted); err != nil {
		reason := err.Error()
		if membership.Tolerates(members) >= 0 {
			reason += fmt.Sprintf(", or remove it for good with `muster remove --dead %s`", strings.Join(silent, " "))
		}
		return &QuorumError{reason, s.Unreachable(silent...)}
	}
	return nil
}

// even refuses to grow etcd to an even number of members because other new hosts cannot
// be reached. It would tolerate no more failures than before, and have more members that
// can fail: two members tolerate none.
func (c *Cluster) even(s State, members []etcd.Member, joining []membership.Host, hosts []string) error {
	var absent []string
	for _, h := range c.withoutMember(members, hosts) {
		if s.isLeftOut(h.Name) {
			absent = append(absent, h.Name)
		}
	}
	n := len(members) + len(joining)
	if len(absent) == 0 || len(joining) == 0 || n%2 != 0 {
		return nil
	}
	reason := fmt.Sprintf("%d members tolerate no more failures than %d: start %s first", n, n-1, strings.Join(absent, " and "))
	return &QuorumError{reason, s.Unreachable(absent...)}
}

// joining returns those of the named hosts on which there will be a new member.
func (c *Cluster) joining(s State, members []etcd.Member, hosts []string) []membership.Host {
	var all []membership.Host
	for _, h := range c.withoutMember(members, hosts) {
		if !s.isLeftOut(h.Name) {
			url := "https://" + netip.AddrPortFrom(h.Address, units.EtcdPeerPort).String()
			all = append(all, membership.Host{Name: h.Name, PeerURL: url, Empty: true})
		}
	}
	return all
}

// withoutMember returns those of the named hosts that are to have a member of etcd and have
// none.
func (c *Cluster) withoutMember(members []etcd.Member, hosts []string) []inventory.Host {
	return slices.DeleteFunc(c.Inventory.WithRole(inventory.Etcd), func(h inventory.Host) bool {
		return !slices.Contains(hosts, h.Name) || memberOf(members, h.Name) >= 0
	})
}

func memberOf(members []etcd.Member, host string) int {
	return slices.IndexFunc(members, func(m etcd.Member) bool { return m.Name == host })
}

// losesQuorum returns an error if hosts cannot leave one after the other, in their
// order. It has the sentence of package membership.
func (c *Cluster) losesQuorum(s State, gone []leave.Host) error {
	members := s.members(c.Inventory)
	for _, h := range gone {
		i := memberOf(members, h.Name)
		if i < 0 {
			continue
		}
		if err := membership.Removal(members, members[i]); err != nil {
			return &RefusedError{h.Name, "cannot leave: " + err.Error()}
		}
		members = slices.Delete(members, i, i+1)
	}
	return nil
}

// WhileOff returns in one sentence what etcd tolerates while a host is off, or "" if
// that has no member. The error refuses what would stop the API of a cluster that could
// keep it.
func (s State) WhileOff(inv inventory.Inventory, host string) (string, error) {
	if err := s.lastServer(inv, host); err != nil {
		return "", err
	}
	members := s.members(inv)
	i := memberOf(members, host)
	if i < 0 {
		return "", nil
	}
	for j, m := range members { // one in maintenance may be turned off at any time
		if s.maintained(m.Name) {
			members[j].Healthy = false
		}
	}
	members[i].Healthy = false
	const enough = 3 // members, to do without one
	more := membership.Tolerates(members)
	switch {
	case more > 0:
		return fmt.Sprintf("While %s is off, etcd keeps its quorum, even if it loses %d more of its %d members.", host, more, len(members)), nil
	case more == 0:
		return fmt.Sprintf("While %s is off, etcd keeps its quorum, but would lose it if another of its %d members failed.", host, len(members)), nil
	case len(members) < enough:
		return fmt.Sprintf("While %s is off, etcd has no quorum: pods keep running, but the API does not answer.", host), nil
	}
	_, _, silent := query.Voters(members)
	silent = slices.DeleteFunc(silent, func(name string) bool { return name == host })
	return "", &RefusedError{host, fmt.Sprintf("cannot be turned off: etcd would lose its quorum, as %s is down or in maintenance: start it, or run `muster maintenance HOST off`, first", strings.Join(silent, ", "))}
}

// maintained reports whether a host may be turned off at any time.
func (s State) maintained(host string) bool {
	note, ours := s.Nodes[host].Metadata.Annotations[apistep.CordonNote]
	return ours && note != apistep.CordonTemporary
}

// lastServer returns an error if a host has the only API server that works, and others
// could work too.
func (s State) lastServer(inv inventory.Inventory, host string) error {
	outside := s.outside(inv)
	servers := slices.DeleteFunc(inv.ControlPlanes(), func(name string) bool { return slices.Contains(outside, name) })
	others := slices.DeleteFunc(slices.Clone(servers), func(name string) bool { return name == host })
	if len(others) == 0 || len(others) == len(servers) || slices.ContainsFunc(others, func(name string) bool { return s.Facts[name].Serves && !s.maintained(name) }) {
		return nil
	}
	return &RefusedError{host, fmt.Sprintf("cannot be turned off: no other API server runs: start %s first", strings.Join(others, " or "))}
}

// withoutMovedMembers returns the state in which the members of preflight.MovedMembers do not run: those that do are
// restarted in turn, which needs a quorum.
func (s State) withoutMovedMembers(inv inventory.Inventory) State {
	s.Facts = maps.Clone(s.Facts)
	for _, name := range preflight.MovedMembers(inv, s.Facts) {
		f := s.Facts[name]
		f.Member = false
		s.Facts[name] = f
	}
	return s
}

// describeTwoMembers returns a line for the question of a removal that leaves two of three members, or "".
func (s State) describeTwoMembers(g Remove) string {
	left := slices.DeleteFunc(slices.Clone(s.Members), func(m etcd.Member) bool { return slices.Contains(g.Hosts, m.Name) })
	if g.Dead || len(left) != 2 || len(s.Members) == 2 {
		return ""
	}
	return "\nIt leaves 2 members of etcd, which tolerate no failure. To swap a server for a new one, use `muster replace HOST --with NEW` instead."
}
