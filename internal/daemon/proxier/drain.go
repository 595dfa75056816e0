// SPDX-License-Identifier: Apache-2.0

package proxier

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// RealServerID identifies a real server of a virtual server.
type RealServerID struct {
	Frontend Frontend
	Addr     netip.AddrPort
}

// drains records since when each real server accepts no new connections. The
// kernel does not store that: after a restart the time starts from zero.
type drains map[RealServerID]time.Time

// frontends returns the frontends with real servers that drain.
func (d drains) frontends() []Frontend {
	set := map[Frontend]struct{}{}
	for r := range d {
		set[r.Frontend] = struct{}{}
	}
	return slices.Collect(maps.Keys(set))
}

// follow updates d after a change of some frontends in the kernel.
func (d drains) follow(have, want State, frontends map[Frontend]struct{}, now time.Time) {
	for r := range d {
		if _, touched := frontends[r.Frontend]; touched && !draining(have, want, r) {
			delete(d, r)
		}
	}
	for f := range frontends {
		for _, dest := range have.Servers[f].Dests {
			r := RealServerID{f, dest.Addr}
			if _, known := d[r]; !known && draining(have, want, r) {
				d[r] = now
			}
		}
	}
}

// draining reports whether r only stays in the kernel for its connections.
func draining(have, want State, r RealServerID) bool {
	server, wanted := want.Servers[r.Frontend]
	if !wanted {
		return false // foreign, or about to be deleted with its virtual server
	}
	if _, used := find(server.Dests, r.Addr); used {
		return false
	}
	dest, there := find(have.Servers[r.Frontend].Dests, r.Addr)
	return there && dest.Weight == 0
}

func find(list []Dest, addr netip.AddrPort) (Dest, bool) {
	at, ok := slices.BinarySearchFunc(list, Dest{Addr: addr}, compareDest)
	if !ok {
		return Dest{}, false
	}
	return list[at], true
}

// Drain configures when real servers without new connections are removed.
type Drain struct {
	Cap  time.Duration // maximum time; 0 for none
	Most int           // if more are draining, the oldest are removed

	// Refusing is the Cap if clients are refused meanwhile: some schedulers still
	// choose real servers of weight 0.
	Refusing time.Duration
}

// due reports whether a real server is removed with its connections.
func (d Drain) due(since time.Duration, o Options) bool {
	refuses := o.Scheduler == "dh" || o.Scheduler == "sh" && o.Flags&FlagSched1 == 0
	return d.Cap > 0 && since >= d.Cap || refuses && since >= d.Refusing
}

// reap plans the removal of real servers that have finished draining. conns has
// the connections of each one as counted by the kernel, and have is the kernel's
// state.
func (d drains) reap(conns map[RealServerID]int, have State, rule Drain, now time.Time) Plan {
	var p Plan
	waiting := make([]RealServerID, 0, len(d))
	for r, since := range d {
		if conns[r] == 0 || rule.due(now.Sub(since), have.Servers[r.Frontend].Options) {
			p.Servers = append(p.Servers, removal(r))
		} else {
			waiting = append(waiting, r)
		}
	}
	slices.SortFunc(waiting, func(a, b RealServerID) int { return d[a].Compare(d[b]) })
	for len(waiting) > rule.Most {
		p.Servers = append(p.Servers, removal(waiting[0]))
		waiting = waiting[1:]
	}
	slices.SortFunc(p.Servers, func(a, b ServerChange) int {
		return cmp.Or(a.Frontend.Compare(b.Frontend), compareDest(a.Dest, b.Dest))
	})
	return p
}

func removal(r RealServerID) ServerChange {
	return ServerChange{Verb: DelDest, Frontend: r.Frontend, Dest: Dest{Addr: r.Addr}}
}
