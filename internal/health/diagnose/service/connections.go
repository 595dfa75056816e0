// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/health/fault"
)

// refused is diagnose.Reason for ECONNREFUSED.
const refused = "connection refused"

// proxied judges what the service proxy of each node has.
func (v *view) proxied(context.Context) (State, string) {
	if other := v.service.otherProxy(); other != "" {
		return Skipped, "it is left to another service proxy: " + other
	}
	have, others := 0, 0
	var external []string
	for _, n := range v.nodes {
		p := n.seen.Proxier
		switch {
		case n.err != nil:
		case p.Finding != nil:
			f := *p.Finding
			v.found(&f, n.Name)
		case v.service.headless():
		case p.Other:
			others++
		case len(p.Frontends) == 0:
			v.found(faults.Found(fault.ProxierBehind, "muster-proxier does not know the Service"), n.Name)
		default:
			have++
			if v.frontends(n) {
				external = append(external, n.Name)
			}
		}
	}
	says := fmt.Sprintf("muster-proxier has it on %s", number(have, "node"))
	switch {
	case v.service.headless():
		return Skipped, "a headless Service needs none"
	case have == 0 && others > 0:
		return Skipped, "the nodes have another service proxy"
	case have == 0:
		return Skipped, "no node could be asked"
	case len(external) > 0 && len(external) < have:
		says += fmt.Sprintf("; externalTrafficPolicy is Local, so clients outside get no answer from nodes without a pod of it: %s", strings.Join(external, ", "))
	}
	return OK, says
}

// frontends judges the addresses that a node's proxier has for the Service. It reports whether
// clients outside get no connection there because of the policy Local.
func (v *view) frontends(n *node) (noExternal bool) {
	for _, f := range n.seen.Proxier.Frontends {
		elsewhere := slices.ContainsFunc(v.ends, func(e endpoint) bool { return e.at.Port() != 0 })
		local := f.TrafficPolicy == "Local" && f.used() == 0 && elsewhere
		switch {
		case f.Kind == "health check":
		case f.Service != v.service.Metadata.String():
			v.found(faults.Found(fault.AddressTaken, fmt.Sprintf("%s belongs to the Service %s", f.Frontend, f.Service)))
		case local && f.Kind == "ClusterIP":
			if node, known := v.cluster[n.Name]; !known || node.TakesPods() {
				v.found(faults.Found(fault.NoLocalEndpoint, "internalTrafficPolicy is Local, and this node has no ready pod of the Service"), n.Name)
			}
		case local:
			noExternal = true
		case f.missing() > 0:
			v.found(faults.Found(fault.ProxierBehind, fmt.Sprintf("the kernel lacks %s of %s", number(f.missing(), "endpoint"), f.Frontend)), n.Name)
		}
	}
	return noExternal
}

// missing returns how many used endpoints IPVS does not have.
func (f Frontend) missing() (count int) {
	for _, e := range f.Endpoints {
		if e.Used && e.KernelWeight == nil {
			count++
		}
	}
	return count
}

// connected judges the connections: first to the endpoints, then to the addresses of the Service,
// which depend on them.
func (v *view) connected(context.Context) (State, string) {
	tried := map[kind]int{}
	nodes, pods := 0, 0
	for _, n := range v.nodes {
		if n.err != nil {
			continue
		}
		nodes++
		if n.seen.Pod != nil {
			pods++
		}
		for _, a := range n.attempts {
			tried[a.kind]++
		}
	}
	if nodes == 0 {
		v.found(faults.Found(fault.Untested, fmt.Sprintf("no node could test the Service; %s: %v", v.nodes[0].Name, v.nodes[0].err)))
		return Broken, ""
	}
	if tried[toEndpoint] == 0 {
		return Skipped, "there is nothing to connect to"
	}
	for i, e := range v.ends {
		v.endpoint(i, e)
	}
	for _, n := range v.nodes {
		v.addresses(n)
	}
	to := "the endpoints"
	if tried[toClusterIP] > 0 {
		to += ", the ClusterIP"
	}
	if tried[toNodePort] > 0 {
		to += ", the NodePorts"
	}
	from := number(nodes, "node")
	switch {
	case pods > 0 && v.Client != nil:
		from += fmt.Sprintf(", and from pod %s", v.Client.Metadata)
	case pods > 0 && v.restricted == nil:
		from += fmt.Sprintf(", and from pods on %d", pods)
	}
	return OK, fmt.Sprintf("from %s: %s", from, to)
}

// endpoint judges the connections to one endpoint.
func (v *view) endpoint(i int, e endpoint) {
	var from, fromPods []string // nodes without a connection
	var reasons []string
	reached := false
	for _, n := range v.nodes {
		for _, a := range n.attempts {
			if a.kind != toEndpoint || a.end != i || n.err != nil {
				continue
			}
			if a.host != "" {
				from, reasons = append(from, n.Name), append(reasons, a.host)
				continue
			}
			reached = true
			if a.pod != nil && *a.pod != "" && v.restricted == nil {
				fromPods, reasons = append(fromPods, n.Name), append(reasons, *a.pod)
			}
		}
	}
	switch {
	case len(from) > 0 && !reached && !slices.ContainsFunc(reasons, func(r string) bool { return r != refused }):
		v.found(faults.Found(v.refuses(e)))
	case len(from) > 0 && !reached && v.restricted == nil:
		v.found(faults.Found(fault.EndpointSilent, fmt.Sprintf("no node reaches %s: %s", e, reasons[0])))
	case len(from) > 0 && reached:
		v.found(faults.Found(fault.EndpointApart, fmt.Sprintf("no connection to %s%s, although other nodes can connect: %s", e, onNode(e.node), reasons[0])), from...)
	case len(fromPods) > 0 && len(v.egress) > 0:
		v.confined(e.String())
	case len(fromPods) > 0:
		v.found(faults.Found(fault.PodsCutOff, fmt.Sprintf("pods do not reach %s%s, although the node itself does: %s", e, onNode(e.node), reasons[0])), fromPods...)
	}
}

func onNode(name string) string {
	if name == "" {
		return ""
	}
	return " on " + name
}

// refuses returns the fault and the sentence about an endpoint that refuses connections, from the
// ports that are open in the pod.
func (v *view) refuses(e endpoint) (code fault.Code, says string) {
	var open []Socket
	known := false
	for _, n := range v.nodes {
		if sockets, ok := n.seen.Open[e.uid]; ok {
			open, known = sockets, true
		}
	}
	network := Port{Protocol: e.port.Protocol}.network()
	port := fmt.Sprintf("port %d/%s", e.at.Port(), strings.ToUpper(network))
	var same, other []Socket
	var all []string
	for _, s := range open {
		switch {
		case s.At.Port() == e.at.Port() && s.Network == network:
			same = append(same, s)
		case s.At.Port() == e.at.Port():
			other = append(other, s)
		}
		if text := fmt.Sprintf("%d/%s", s.At.Port(), strings.ToUpper(s.Network)); !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	lets := func(s Socket) bool { return s.accepts(e.at.Addr()) }
	loops := func(s Socket) bool { return s.At.Addr().IsLoopback() }
	switch {
	case !known || slices.ContainsFunc(same, lets):
		return fault.EndpointRefuses, fmt.Sprintf("%s refuses connections", e)
	case len(same) > 0 && slices.ContainsFunc(same, loops):
		return fault.PortLoopback, fmt.Sprintf("%s refuses connections: its program listens on %s only, which is reachable only from inside the pod", e, same[0].At)
	case len(same) > 0:
		return fault.PortFamily, fmt.Sprintf("%s refuses connections: its program listens on %s only", e, same[0].At)
	case len(other) > 0:
		return fault.PortProtocol, fmt.Sprintf("%s refuses connections: its program listens on port %d/%s, and the Service has %s",
			e, e.at.Port(), strings.ToUpper(other[0].Network), port)
	case len(all) == 0:
		return fault.PortClosed, fmt.Sprintf("%s refuses connections: no program in it listens on any port", e)
	}
	return fault.PortClosed, fmt.Sprintf("%s refuses connections: no program in it listens on %s, but on %s", e, port, strings.Join(all[:min(len(all), mostEvidence)], ", "))
}

// accepts reports whether the socket receives what is sent to an address. One that listens on all
// addresses of IPv6 has those of IPv4 too, unless the program has disabled that.
func (s Socket) accepts(a netip.Addr) bool {
	at := s.At.Addr()
	return at == a || at.IsUnspecified() && (at.Is6() || a.Is4())
}

// addresses judges the connections of a node to the addresses of the Service. If the endpoints
// cannot be reached either, that is the reason.
func (v *view) addresses(n *node) {
	if n.err != nil {
		return
	}
	for _, a := range n.attempts {
		switch {
		case a.kind == toClusterIP && a.host != "" && n.served("ClusterIP") && n.reaches(false):
			v.found(faults.Found(fault.ClusterIPFails, fmt.Sprintf("no connection to %s, although the endpoints can be reached: %s", a.At, a.host)), n.Name)
		case a.kind == toClusterIP && a.host == "" && a.pod != nil && *a.pod != "" && n.reaches(true):
			v.found(faults.Found(fault.ClusterIPFails, fmt.Sprintf("pods get no connection to %s, although they reach the endpoints: %s", a.At, *a.pod)), n.Name)
		case a.kind == toNodePort && a.host != "":
			i := slices.IndexFunc(v.nodes, func(other *node) bool { return other.Name == a.owner })
			if owner := v.nodes[i]; owner.served("NodePort") && owner.reaches(false) {
				v.found(faults.Found(fault.NodePortFails, fmt.Sprintf("port %d cannot be reached from %s: %s", a.At.Port(), n.Name, a.host)), owner.Name)
			}
		}
	}
}
