// SPDX-License-Identifier: Apache-2.0

// Package walk computes what would happen to a connection: it follows its first
// packet through a [proxier.State], hook by hook, as the rules of internal/daemon/proxier/kernel
// and IPVS would handle it. It changes nothing. The proxier uses it to explain
// where connections go, and tests use it to compare the proxier with others.
package walk

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// Packet is the first packet of a connection.
type Packet struct {
	Source    netip.Addr
	Dest      netip.AddrPort
	Proto     proxier.Protocol
	Interface string // on which it arrived; only used if interfaces identify pods
}

func (p Packet) String() string { return fmt.Sprintf("%s to %s/%s", p.Source, p.Dest, p.Proto) }

// Origin has the properties of the machine that are not in a State.
type Origin struct {
	Addrs         []netip.Addr // all addresses of the machine; packets from them are its own
	DetectLocal   proxier.DetectLocal
	MasqueradeAll bool
}

// Verdict is the result for a connection.
type Verdict uint8

// The verdicts.
const (
	NotOurs  Verdict = iota // no rule or virtual server applies: as without the proxier
	Balanced                // one of [Outcome.Endpoints] receives it
	Refused                 // the client is notified
	Dropped                 // the client is not notified
)

func (v Verdict) String() string {
	names := [...]string{"not ours", "balanced", "refused", "dropped"}
	if int(v) < len(names) {
		return names[v]
	}
	return fmt.Sprintf("verdict-%d", uint8(v))
}

// Outcome is a verdict with its reasons.
type Outcome struct {
	Verdict   Verdict
	Server    proxier.Frontend // of Balanced: the virtual server, which after a redirection differs from the destination
	Endpoints []Endpoint       // of Balanced, by address
	Steps     []Step           // decisions on the way, in order
}

// String returns the endpoints if there are any, and otherwise the verdict.
func (o Outcome) String() string {
	if o.Verdict != Balanced {
		return o.Verdict.String()
	}
	var list []string
	for _, e := range o.Endpoints {
		list = append(list, e.String())
	}
	return strings.Join(list, ", ")
}

// Endpoint is a real server that may receive the connection.
type Endpoint struct {
	Addr        netip.AddrPort
	Masqueraded bool // its client seems to be an address of this host
}

func (e Endpoint) String() string {
	if e.Masqueraded {
		return e.Addr.String() + " masqueraded"
	}
	return e.Addr.String()
}

// Step is one decision.
type Step struct {
	Hook string // hook in the kernel
	Text string // the decision, with its reason
}

func (s Step) String() string { return s.Hook + ": " + s.Text }

// Walk follows p through s on host h.
func Walk(s proxier.State, h Origin, p Packet) Outcome {
	w := walker{state: s, packet: p, own: slices.Contains(h.Addrs, p.Source), host: h}
	for _, stage := range []func(*walker) bool{ranges, turnAway, mark, split, capture, deliver, refuse, captureOwn, balance} {
		if stage(&w) {
			break
		}
	}
	masquerade(&w)
	return w.out
}

// walker is a packet on its way. Its methods report whether the way ends.
type walker struct {
	state    proxier.State
	host     Origin
	packet   Packet // a redirection changes its destination
	own      bool   // from the host itself: it passes output, not prerouting
	captured bool   // marked for the local route
	marked   bool   // marked for masquerading
	split    bool
	out      Outcome
}

func (w *walker) frontend() proxier.Frontend {
	return proxier.Frontend{Addr: w.packet.Dest, Proto: w.packet.Proto}
}

// in reports whether the packet's destination is in a set of frontends.
func (w *walker) in(s proxier.Set) bool {
	return w.state.Has(proxier.FrontendElement(s, w.frontend()))
}

func (w *walker) step(hook, format string, args ...any) {
	w.out.Steps = append(w.out.Steps, Step{Hook: hook, Text: fmt.Sprintf(format, args...)})
}

func (w *walker) end(v Verdict, hook, format string, args ...any) bool {
	w.out.Verdict = v
	w.step(hook, format, args...)
	return true
}

// entry returns the first hook, which depends on the packet's origin.
func (w *walker) entry() string {
	if w.own {
		return "output"
	}
	return "prerouting"
}
