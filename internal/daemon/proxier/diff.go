// SPDX-License-Identifier: Apache-2.0

package proxier

import (
	"maps"
	"net/netip"
	"slices"
)

// Touched has the parts in which two States may differ.
type Touched struct {
	Frontends map[Frontend]struct{}
	Elements  map[Element]struct{}
	Routes    map[netip.Prefix]struct{}
}

// NewTouched returns an empty Touched.
func NewTouched() Touched {
	return Touched{
		Frontends: map[Frontend]struct{}{},
		Elements:  map[Element]struct{}{},
		Routes:    map[netip.Prefix]struct{}{},
	}
}

// Empty reports whether nothing was touched.
func (t Touched) Empty() bool { return len(t.Frontends)+len(t.Elements)+len(t.Routes) == 0 }

// Everything returns a Touched with all parts of both States.
func Everything(have, want State) Touched {
	t := Touched{
		Frontends: make(map[Frontend]struct{}, max(len(have.Servers), len(want.Servers))),
		Elements:  make(map[Element]struct{}, max(len(have.Elements), len(want.Elements))),
		Routes:    map[netip.Prefix]struct{}{},
	}
	for _, s := range []State{have, want} {
		for f := range s.Servers {
			t.Frontends[f] = struct{}{}
		}
		for e := range s.Elements {
			t.Elements[e] = struct{}{}
		}
		for r := range s.Routes {
			t.Routes[r] = struct{}{}
		}
	}
	return t
}

// Diff plans the changes from have to want. It only compares what was touched.
//
// Virtual servers that are neither wanted nor owned stay: other programs use IPVS
// too. A TCP real server that is no longer wanted gets weight 0; [Reap] removes
// it.
//
// spread rotates the order in which real servers are added. Round robin starts
// with the first one, which would get the first connection of each node if all
// nodes used the same order.
func Diff(have, want State, touched Touched, spread uint32) Plan {
	p := Plan{Servers: make([]ServerChange, 0, expected(have, want, touched))}
	for _, r := range sorted(touched.Routes, comparePrefix) {
		p.route(r, have, want)
	}
	var gone []Frontend
	for _, f := range sorted(touched.Frontends, Frontend.Compare) {
		if p.server(f, have, want, spread) {
			gone = append(gone, f)
		}
	}
	for _, f := range gone {
		p.Servers = append(p.Servers, ServerChange{Verb: DelServer, Frontend: f})
	}
	for _, e := range sorted(touched.Elements, compareElement) {
		p.element(e, have, want)
	}
	// A prefix may be replaced by one that overlaps it, and the kernel's interval
	// sets refuse to hold both.
	slices.SortStableFunc(p.Before, deletionsFirst)
	slices.SortStableFunc(p.After, deletionsFirst)
	return p
}

// expected estimates the number of changes of servers, so that a cold start does
// not copy a growing list again and again.
func expected(have, want State, touched Touched) int {
	n := 0
	for f := range touched.Frontends {
		if _, there := have.Servers[f]; !there {
			n += 1 + len(want.Servers[f].Dests)
		}
	}
	return n
}

func (p *Plan) route(prefix netip.Prefix, have, want State) {
	old, had := have.Routes[prefix]
	src, wanted := want.Routes[prefix]
	switch {
	case wanted && (!had || old != src):
		p.Routes = append(p.Routes, RouteChange{Prefix: prefix, Source: src})
	case had && !wanted:
		p.Routes = append(p.Routes, RouteChange{Prefix: prefix, Source: old, Del: true})
	}
}

// element adds a change to Before or After.
func (p *Plan) element(e Element, have, want State) {
	had, wanted := have.Has(e), want.Has(e)
	if had == wanted {
		return
	}
	change := SetChange{Element: e, Del: had}
	if before(e, wanted, have, want) {
		p.Before = append(p.Before, change)
	} else {
		p.After = append(p.After, change)
	}
	if e.Set == SetFrontends && wanted && e.Proto != SCTP && !inPrefixes(have.Routes, e.Prefix.Addr()) {
		p.Forget = append(p.Forget, Flows{Frontend: e.Frontend()})
	}
}

// before reports whether a change of a set precedes the changes of servers. A
// frontend becomes reachable last and unreachable first; all other elements exist
// as long as they may be needed.
func before(e Element, wanted bool, have, want State) bool {
	// A server that exists already is complete. This matters after another
	// program has flushed the packet filter: frontends return in the same
	// transaction as the rule that refuses all others.
	_, served := have.Servers[e.Frontend()]
	_, stays := want.Servers[e.Frontend()]
	switch e.Set {
	case SetFrontends, SetCapture:
		return !wanted || served
	case SetSettled, SetExternal:
		return !wanted
	case SetRestricted, SetAllowed:
		return served && stays // all changes of ranges in one transaction
	case SetSplit:
		return !wanted && !stays // a new target must be complete, and replaces the old one in one transaction
	case SetServiceCIDRs, SetPodCIDRs, SetInside:
		return true
	case SetDrop, SetRefused:
		return false
	}
	return wanted
}

// Addresses in prefixes with a local route refuse unknown ports before a flow is
// recorded, so only flows to other addresses can be older than their frontend.
func inPrefixes(routes map[netip.Prefix]netip.Addr, a netip.Addr) bool {
	for prefix := range routes {
		if prefix.Contains(a) {
			return true
		}
	}
	return false
}

// server plans one virtual server and reports whether it must be deleted.
func (p *Plan) server(f Frontend, have, want State, spread uint32) (superfluous bool) {
	old, had := have.Servers[f]
	server, wanted := want.Servers[f]
	switch {
	case !wanted && (!had || !have.Owns(f)):
		return false
	case !wanted:
		p.forget(f, old.Dests, have)
		return true
	case !had:
		p.Servers = append(p.Servers, ServerChange{Verb: AddServer, Frontend: f, Options: server.Options})
	case old.Options != server.Options:
		p.Servers = append(p.Servers, ServerChange{Verb: EditServer, Frontend: f, Options: server.Options})
	}
	p.forget(f, p.dests(f, old.Dests, server.Dests, spread), have)
	return false
}

// forget ends the flows of redirected clients to deleted real servers: connection
// tracking still sends their packets there, past IPVS.
func (p *Plan) forget(f Frontend, gone []Dest, have State) {
	if f.Proto != UDP || !have.Has(FrontendElement(SetTargets, f)) {
		return
	}
	for _, d := range gone {
		p.Forget = append(p.Forget, Flows{Frontend: f, Backend: d.Addr})
	}
}

// dests compares two sorted lists. Changes that add capacity come before those
// that remove it. It returns the real servers that are no longer wanted.
func (p *Plan) dests(f Frontend, have, want []Dest, spread uint32) (gone []Dest) {
	var fewer []ServerChange
	first := len(p.Servers)
	for len(have) > 0 || len(want) > 0 {
		order := compareHeads(have, want)
		switch {
		case order > 0:
			p.Servers = append(p.Servers, ServerChange{Verb: AddDest, Frontend: f, Dest: want[0]})
		case order < 0:
			if c, ok := retire(f, have[0]); ok {
				fewer = append(fewer, c)
				gone = append(gone, have[0])
			}
		case have[0].Weight < want[0].Weight:
			p.Servers = append(p.Servers, ServerChange{Verb: EditDest, Frontend: f, Dest: want[0]})
		case have[0].Weight > want[0].Weight:
			fewer = append(fewer, ServerChange{Verb: EditDest, Frontend: f, Dest: want[0]})
		}
		if order <= 0 {
			have = have[1:]
		}
		if order >= 0 {
			want = want[1:]
		}
	}
	rotate(p.Servers[first:], spread)
	p.Servers = append(p.Servers, fewer...)
	return gone
}

// retire ends a real server. With TCP it drains; other protocols have no end of a
// connection, and IPVS moves their flows itself (expire_nodest_conn).
func retire(f Frontend, d Dest) (ServerChange, bool) {
	if f.Proto != TCP {
		return ServerChange{Verb: DelDest, Frontend: f, Dest: d}, true
	}
	if d.Weight == 0 {
		return ServerChange{}, false
	}
	return ServerChange{Verb: EditDest, Frontend: f, Dest: Dest{Addr: d.Addr}}, true
}

// compareHeads is negative if only have begins with the next address, and
// positive if only want does.
func compareHeads(have, want []Dest) int {
	switch {
	case len(have) == 0:
		return 1
	case len(want) == 0:
		return -1
	}
	return have[0].Addr.Compare(want[0].Addr)
}

func rotate(changes []ServerChange, by uint32) {
	if len(changes) < 2 {
		return
	}
	n := int(by % uint32(len(changes)))
	slices.Reverse(changes[:n])
	slices.Reverse(changes[n:])
	slices.Reverse(changes)
}

// sorted allocates once, unlike slices.SortedFunc.
func sorted[K comparable](set map[K]struct{}, compare func(a, b K) int) []K {
	list := slices.AppendSeq(make([]K, 0, len(set)), maps.Keys(set))
	slices.SortFunc(list, compare)
	return list
}
