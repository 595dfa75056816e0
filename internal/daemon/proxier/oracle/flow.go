// SPDX-License-Identifier: Apache-2.0

package oracle

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/daemon/proxier"
	"github.com/muster-project/muster/internal/daemon/proxier/walk"
)

// EnvFlows is the file to which a hook appends a [Flow] per line, as JSON.
const EnvFlows = "MUSTER_ORACLE_FLOWS"

// Flow is one connection, with the results of upstream and of muster.
type Flow struct {
	Test     string // of upstream, subtests included
	Probe    bool   // generated here; otherwise it is from upstream's table
	Source   netip.Addr
	Dest     netip.AddrPort
	Proto    string
	Own      bool // Source is an address of the node
	Upstream Answer

	// Unallocated reports whether no Service has the destination's address.
	Unallocated bool

	ClusterIP bool // Dest has the address of a Service inside the cluster

	Muster Answer
	Why    string // muster's decisions
	Agreed int    // set instead of the others except Test and Probe: how many probes had equal results
}

// Answer is the result for a connection.
type Answer struct {
	To         string // DROP, REJECT, endpoints in order with commas between, or nothing
	Masquerade bool
	First      string // the endpoint to which Masquerade refers: a pod that connects to itself is masqueraded, others are not
}

func (a Answer) String() string {
	switch {
	case a.To == "":
		return "not ours"
	case a.Masquerade:
		return a.To + ", masqueraded"
	}
	return a.To
}

// Same reports whether the results are equal. Masquerading does not matter for a
// packet without a destination.
func (f Flow) Same() bool {
	return f.Upstream.To == f.Muster.To && (f.Upstream.Masquerade == f.Muster.Masquerade || !reaches(f.Upstream.To))
}

func (f Flow) String() string {
	return fmt.Sprintf("%s: %s to %s/%s", f.Test, f.Source, f.Dest, f.Proto)
}

func reaches(to string) bool { return to != "" && to != "DROP" && to != "REJECT" }

// Walk sets muster's result.
func (f Flow) Walk(c *Cluster, s proxier.State, h walk.Origin) Flow {
	f.Proto = cmp.Or(f.Proto, "tcp")
	f.Unallocated = !c.serves(f.Dest.Addr())
	f.ClusterIP = c.inside(f.Dest.Addr())
	f.Own = slices.Contains(h.Addrs, f.Source)
	out := walk.Walk(s, h, walk.Packet{Source: f.Source, Dest: f.Dest, Proto: protocol(f.Proto)})
	f.Muster = musterAnswer(out, f.Upstream.First)
	var why []string
	for _, step := range out.Steps {
		why = append(why, step.String())
	}
	f.Why = strings.Join(why, "; ")
	return f
}

// UpstreamAnswer parses the output of upstream's tracer.
func UpstreamAnswer(output string, masquerade bool) Answer {
	list := strings.Split(output, ", ")
	a := Answer{Masquerade: masquerade, First: list[0]}
	slices.Sort(list)
	a.To = strings.Join(list, ", ")
	return a
}

// musterAnswer converts a result to upstream's form. Upstream's tracer follows
// the first endpoint that it finds.
func musterAnswer(o walk.Outcome, first string) Answer {
	switch o.Verdict {
	case walk.Refused:
		return Answer{To: "REJECT"}
	case walk.Dropped:
		return Answer{To: "DROP"}
	case walk.NotOurs:
		return Answer{}
	}
	var list []string
	for _, e := range o.Endpoints {
		list = append(list, e.Addr.String())
	}
	at := max(0, slices.Index(list, first))
	a := Answer{Masquerade: o.Endpoints[at].Masqueraded, First: list[at]}
	slices.Sort(list)
	a.To = strings.Join(list, ", ")
	return a
}

// protocol parses upstream's lower-case name.
func protocol(name string) proxier.Protocol {
	switch name {
	case "udp":
		return proxier.UDP
	case "sctp":
		return proxier.SCTP
	}
	return proxier.TCP
}
