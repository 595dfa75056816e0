// SPDX-License-Identifier: Apache-2.0

// Package membership decides how the members of an etcd cluster change, one
// safe step at a time. It opens no connections: the caller observes the members,
// takes the step, and observes them again before the next one.
//
// A member joins as a learner, which has no vote, and is promoted when it is in
// sync (https://etcd.io/docs/v3.6/learning/design-learner/). There is one learner
// at a time, which is also etcd's own limit.
package membership

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/daemon/etcd"
)

// Host is a machine on which a member is wanted.
type Host struct {
	Name    string
	PeerURL string // https://10.0.0.11:2380
	// Empty: the host was asked and has no data of a member. It is new, or has
	// lost its disk. A host that does not answer is not known to be empty.
	Empty bool
}

// Kind is what a step does.
type Kind string

// The kinds.
const (
	// Done: the members are those that are wanted, and all have a vote.
	Done Kind = "done"
	// Remove takes Member out of the cluster.
	Remove Kind = "remove"
	// Add makes Host a learner.
	Add Kind = "add"
	// Start runs Member, which the cluster already counts, on Host for the first time.
	Start Kind = "start"
	// Promote gives Member, a learner, its vote; etcd refuses until it is in sync.
	Promote Kind = "promote"
	// Rejoin renames the data on Host: they are of a member that was removed.
	Rejoin Kind = "rejoin"
)

// Step is the next change.
type Step struct {
	Kind   Kind
	Member etcd.Member // of Remove, Start and Promote
	Host   Host        // of Add, Start and Rejoin
}

// String gives the step for people: "remove cp-2".
func (s Step) String() string {
	switch s.Kind {
	case Remove, Promote:
		return string(s.Kind) + " " + s.Member.Label()
	case Add, Start, Rejoin:
		return string(s.Kind) + " " + s.Host.Name
	default:
		return string(s.Kind)
	}
}

// Refusal is why no step is safe now, and what to do first, in one sentence.
type Refusal string

func (r Refusal) Error() string { return string(r) }

func refuse(format string, args ...any) error { return Refusal(fmt.Sprintf(format, args...)) }

// Next gives the next step from the members as they are to one voting member on
// each host. The error is a Refusal. Members that cannot vote or do not answer go
// first, then new ones join, and only then do members leave that still work: the
// cluster never tolerates less than it has to.
func Next(members []etcd.Member, hosts []Host) (Step, error) {
	c := pair(members, hosts)
	for _, rule := range []func() (Step, error){c.start, c.quorum, c.removeLost, c.promote, c.add, c.removeUnwanted} {
		if step, err := rule(); err != nil || step.Kind != "" {
			return step, err
		}
	}
	return Step{Kind: Done}, nil
}

// start comes before the question for a quorum: the member may be what the
// quorum lacks, as when a cluster forms.
func (c cluster) start() (Step, error) {
	for _, m := range c.members {
		if m.host != nil && m.host.Empty && !m.Started() {
			return Step{Kind: Start, Member: m.Member, Host: *m.host}, nil
		}
	}
	return Step{}, nil
}

func (c cluster) quorum() (Step, error) {
	v := c.votes()
	if v.quorate() {
		return Step{}, nil
	}
	lost := 0
	for _, m := range c.members {
		if !m.Learner && m.lost() {
			lost++
		}
	}
	if v.all-lost < v.needed() {
		return Step{}, refuse("%s, and %d of them lost their data: the quorum cannot return; restore a backup", v, lost)
	}
	return Step{}, refuse("%s, and %d are needed for a quorum; start %s first", v, v.needed(), c.silent())
}

// removeLost removes what can only be in the way: learners first, because one
// that is stale keeps others from joining.
func (c cluster) removeLost() (Step, error) {
	for _, learner := range []bool{true, false} {
		for _, m := range c.members {
			useless := m.lost() || m.host == nil && (m.Learner || !m.Healthy)
			if m.Learner == learner && useless {
				return Step{Kind: Remove, Member: m.Member}, c.removal(m.Member)
			}
		}
	}
	return Step{}, nil
}

func (c cluster) promote() (Step, error) {
	for _, m := range c.members {
		if !m.Learner {
			continue
		}
		if !m.Healthy {
			return Step{}, refuse("%s is joining and does not answer, and members join one at a time; start or remove it first", m.Label())
		}
		return Step{Kind: Promote, Member: m.Member}, nil
	}
	return Step{}, nil
}

func (c cluster) add() (Step, error) {
	if len(c.vacant) == 0 {
		return Step{}, nil
	}
	h := c.vacant[0]
	if !h.Empty {
		return Step{Kind: Rejoin, Host: h}, nil
	}
	return Step{Kind: Add, Host: h}, c.addition(h.Name)
}

func (c cluster) removeUnwanted() (Step, error) {
	for _, m := range c.members {
		if m.host == nil {
			return Step{Kind: Remove, Member: m.Member}, c.removal(m.Member)
		}
	}
	return Step{}, nil
}

// Removal reports why the member cannot be removed now; nil if it can. The error
// is a Refusal.
func Removal(members []etcd.Member, gone etcd.Member) error { return pair(members, nil).removal(gone) }

func (c cluster) removal(gone etcd.Member) error {
	if gone.Learner {
		return nil
	}
	now := c.votes()
	after := now.without(gone)
	switch {
	case after.all == 0:
		return refuse("%s is the only voting member: add another one first", gone.Label())
	case !now.quorate():
		_, err := c.quorum()
		return err
	case !after.quorate():
		return refuse("%s: removing %s would leave %d of %d, which is no quorum; start %s first",
			now, gone.Label(), after.up, after.all, c.silent())
	}
	return nil
}

// addition follows etcd, which wants a quorum even if the new member never
// answers (etcdserver/server.go, isConnectedToQuorumAfterAddingNewMemberSince).
func (c cluster) addition(name string) error {
	now := c.votes()
	after := votes{up: now.up, all: now.all + 1}
	if now.all == 1 || after.quorate() {
		return nil
	}
	return refuse("%s: with %s, %d of %d would have to answer; start %s first", now, name, after.needed(), after.all, c.silent())
}

// votes counts the members that have a vote.
type votes struct{ up, all int }

func (v votes) needed() int   { return v.all/2 + 1 }
func (v votes) quorate() bool { return v.up >= v.needed() }

func (v votes) without(m etcd.Member) votes {
	v.all--
	if m.Healthy {
		v.up--
	}
	return v
}

func (v votes) String() string {
	members, do := "members", "do"
	if v.all == 1 {
		members = "member"
	}
	if v.all-v.up == 1 {
		do = "does"
	}
	return fmt.Sprintf("%d voting %s, %d %s not answer", v.all, members, v.all-v.up, do)
}

// cluster is what was observed, each member with the host that wants it.
type cluster struct {
	members []member
	vacant  []Host // without a member
}

type member struct {
	etcd.Member
	host *Host // nil: the member is not wanted
}

// lost reports whether the member ran once, and its host has no data any more.
func (m member) lost() bool { return m.host != nil && m.host.Empty && m.Started() && !m.Healthy }

func (c cluster) votes() votes {
	var v votes
	for _, m := range c.members {
		if m.Learner {
			continue
		}
		v.all++
		if m.Healthy {
			v.up++
		}
	}
	return v
}

// silent returns the labels of the voting members that do not answer. Members that
// lost their data cannot answer, and are left out unless there are no others.
func (c cluster) silent() string {
	var could, cannot []string
	for _, m := range c.members {
		switch {
		case m.Learner || m.Healthy:
		case m.lost():
			cannot = append(cannot, m.Label())
		default:
			could = append(could, m.Label())
		}
	}
	if len(could) == 0 {
		could = cannot
	}
	return strings.Join(could, " or ")
}

// pair finds the member of each host: by name, or by address if no host has its
// name. A host has one member; others of its name or address are not wanted.
func pair(members []etcd.Member, hosts []Host) cluster {
	var c cluster
	memberOf := make([]int, len(hosts))
	for i := range memberOf {
		memberOf[i] = -1
	}
	for i, m := range members {
		c.members = append(c.members, member{Member: m})
		at := slices.IndexFunc(hosts, func(h Host) bool { return m.Name != "" && h.Name == m.Name })
		if at < 0 {
			at = slices.IndexFunc(hosts, func(h Host) bool { return slices.Contains(m.PeerURLs, h.PeerURL) })
		}
		if at < 0 {
			continue
		}
		if before := memberOf[at]; before >= 0 {
			if !fits(m, members[before], hosts[at]) {
				continue
			}
			c.members[before].host = nil
		}
		memberOf[at], c.members[i].host = i, &hosts[at]
	}
	for i, h := range hosts {
		if memberOf[i] < 0 {
			c.vacant = append(c.vacant, h)
		}
	}
	return c
}

// fits reports whether a, and not b, is the member of the host now: the one that
// answers, else on an empty host the one that has yet to start.
func fits(a, b etcd.Member, h Host) bool {
	if a.Healthy != b.Healthy {
		return a.Healthy
	}
	return a.Started() != b.Started() && a.Started() != h.Empty
}
