// SPDX-License-Identifier: Apache-2.0

package membership_test

import (
	"fmt"
	"slices"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
)

// entry is what the cluster knows of the machine.
type entry int

const (
	none entry = iota
	voter
	learner
)

// disk is what the machine has.
type disk int

const (
	unwanted disk = iota // no host of the inventory
	data
	empty
)

// machine is one place of a member: its entry in the cluster, and its host.
type machine struct {
	entry   entry
	started bool // it has run once
	up      bool // it answers
	disk    disk
}

// machines are all that make sense: what answers has run and has its data.
func machines() []machine {
	all := []machine{{none, false, false, data}, {none, false, false, empty}}
	for _, e := range []entry{voter, learner} {
		for _, d := range []disk{unwanted, data, empty} {
			all = append(all, machine{e, true, false, d}, machine{e, false, false, d})
			if d != empty {
				all = append(all, machine{e, true, true, d})
			}
		}
	}
	return all
}

// world is a cluster and its hosts. A member that does not answer stays that way.
type world []machine

func (w world) observe() ([]etcd.Member, []membership.Host) {
	var members []etcd.Member
	var hosts []membership.Host
	for i, m := range w {
		name, url := fmt.Sprintf("cp-%d", i+1), fmt.Sprintf("https://10.0.0.%d:2380", i+1)
		if m.entry != none {
			member := etcd.Member{ID: fmt.Sprint(i), PeerURLs: []string{url}, Learner: m.entry == learner, Healthy: m.up}
			if m.started {
				member.Name, member.ClientURLs = name, []string{"https://client"}
			}
			members = append(members, member)
		}
		if m.disk != unwanted {
			hosts = append(hosts, membership.Host{Name: name, PeerURL: url, Empty: m.disk == empty})
		}
	}
	return members, hosts
}

func (w world) votes() (up, all int) {
	for _, m := range w {
		if m.entry != voter {
			continue
		}
		all++
		if m.up {
			up++
		}
	}
	return up, all
}

func (w world) quorate() bool {
	up, all := w.votes()
	return up > all/2
}

func (w world) learners() int {
	n := 0
	for _, m := range w {
		if m.entry == learner {
			n++
		}
	}
	return n
}

// as gives the world with another machine at i.
func (w world) as(i int, m machine) world {
	next := slices.Clone(w)
	next[i] = m
	return next
}

// moves are all changes that etcd accepts and that lose neither the quorum nor a
// host's good data, and give no vote to a member that is not wanted. None leads
// back.
func (w world) moves() map[string]world {
	all := map[string]world{}
	up, voters := w.votes()
	for i, m := range w {
		name := fmt.Sprintf(" cp-%d", i+1)
		label := name
		if !m.started {
			label = fmt.Sprintf(" https://10.0.0.%d:2380", i+1)
		}
		if m.entry != none && !m.started && m.disk == empty {
			all["start"+name] = w.as(i, machine{m.entry, true, true, data})
		}
		if !w.quorate() {
			continue
		}
		gone := machine{disk: m.disk}
		switch {
		case m.entry == learner && m.up && m.disk == data:
			all["promote"+label] = w.as(i, machine{voter, true, true, m.disk})
		case m.entry == none && m.disk == data:
			all["rejoin"+name] = w.as(i, machine{disk: empty})
		case m.entry == none && m.disk == empty && w.learners() == 0 && (voters == 1 || up > (voters+1)/2):
			all["add"+name] = w.as(i, machine{entry: learner, disk: empty})
		}
		if m.entry == none || m.disk == data || m.disk == empty && !m.started {
			continue
		}
		if next := w.as(i, gone); next.quorate() {
			all["remove"+label] = next
		}
	}
	return all
}

// right reports whether each host has its voting member, and there is no other member.
func (w world) right() bool {
	for _, m := range w {
		if (m.disk == unwanted) != (m.entry == none) || m.entry == learner || m.disk == empty {
			return false
		}
	}
	return true
}

// key is the same for worlds that differ only in the order of machines.
func (w world) key() string {
	kinds := machines()
	var parts []byte
	for _, m := range w {
		if m.entry != none || m.disk != unwanted {
			parts = append(parts, byte('a'+slices.Index(kinds, m)))
		}
	}
	slices.Sort(parts)
	return string(parts)
}
