// SPDX-License-Identifier: Apache-2.0

package proxier

import (
	"fmt"
	"net/netip"
	"strings"
)

// Verb is a change of a virtual server or of one of its real servers.
type Verb uint8

// The verbs.
const (
	AddServer Verb = iota + 1
	EditServer
	DelServer // and its real servers
	AddDest
	EditDest
	DelDest
)

func (v Verb) String() string {
	names := [...]string{"no verb", "add server", "edit server", "delete server", "add dest", "edit dest", "delete dest"}
	if int(v) < len(names) {
		return names[v]
	}
	return fmt.Sprintf("verb-%d", uint8(v))
}

// ServerChange is one change in IPVS. Options are used by AddServer and
// EditServer, Dest by the others except DelServer.
type ServerChange struct {
	Verb     Verb
	Frontend Frontend
	Options  Options
	Dest     Dest
}

func (c ServerChange) String() string {
	switch c.Verb {
	case AddServer, EditServer:
		return fmt.Sprintf("%s %s %s flags %#x timeout %ds", c.Verb, c.Frontend, c.Options.Scheduler, uint32(c.Options.Flags), c.Options.Timeout)
	case DelServer:
		return fmt.Sprintf("%s %s", c.Verb, c.Frontend)
	default:
		return fmt.Sprintf("%s %s %s=%d", c.Verb, c.Frontend, c.Dest.Addr, c.Dest.Weight)
	}
}

// SetChange adds an element to its set or deletes it.
type SetChange struct {
	Element Element
	Del     bool
}

func (c SetChange) String() string { return verb(c.Del) + " " + c.Element.String() }

// RouteChange adds a local route for a prefix, with a preferred source address,
// or deletes it.
type RouteChange struct {
	Prefix netip.Prefix
	Source netip.Addr
	Del    bool
}

func (c RouteChange) String() string {
	return fmt.Sprintf("%s route %s src %s", verb(c.Del), c.Prefix, c.Source)
}

func verb(del bool) string {
	if del {
		return "delete"
	}
	return "add"
}

// Flows are entries of connection tracking for a frontend. Without a Backend they
// are older than the frontend and bypass it: all with UDP; with TCP those without
// a reply, whose clients try again. With a Backend they are UDP flows that
// [SetSplit] redirected there and that IPVS assigned to a real server that was
// deleted.
type Flows struct {
	Frontend Frontend
	Backend  netip.AddrPort
}

func (f Flows) String() string {
	if f.Backend.IsValid() {
		return fmt.Sprintf("flows from %s to %s", f.Frontend, f.Backend)
	}
	return "flows past " + f.Frontend.String()
}

// Plan has changes in the order in which they must be made:
//
//  1. Before, in one transaction: ownership of frontends; nothing new becomes
//     reachable.
//  2. Routes, one after the other.
//  3. Servers, one after the other: changes that add capacity come first.
//  4. After, in one transaction: new frontends become reachable.
//  5. Forget: entries of connection tracking for flows that would otherwise keep
//     their previous destination.
//
// If the process is killed in between, the next Diff continues from the state of
// the kernel.
type Plan struct {
	Before  []SetChange
	Routes  []RouteChange
	Servers []ServerChange
	After   []SetChange
	Forget  []Flows
}

// Len is the number of changes.
func (p *Plan) Len() int {
	return len(p.Before) + len(p.Routes) + len(p.Servers) + len(p.After) + len(p.Forget)
}

// String prints the changes in order, one per line.
func (p *Plan) String() string {
	var b strings.Builder
	for _, c := range p.Before {
		fmt.Fprintln(&b, c)
	}
	for _, c := range p.Routes {
		fmt.Fprintln(&b, c)
	}
	for _, c := range p.Servers {
		fmt.Fprintln(&b, c)
	}
	for _, c := range p.After {
		fmt.Fprintln(&b, c)
	}
	for _, f := range p.Forget {
		fmt.Fprintln(&b, "forget", f)
	}
	return b.String()
}
