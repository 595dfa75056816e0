// SPDX-License-Identifier: Apache-2.0

package service

import (
	"errors"
	"net/netip"
	"slices"
)

// endpointsTried is how many endpoints each node tries. Nodes begin with different ones.
const endpointsTried = 10

// kind is what a node connects to.
type kind int

const (
	toClusterIP kind = iota
	toNodePort
	toEndpoint
)

// attempt is a connection from a node, and if it has a test pod, from there too.
type attempt struct {
	Target
	kind  kind
	owner string // the node whose NodePort it is
	end   int    // index in view.ends
	host  string // why there is no connection; empty if there is one
	pod   *string
}

// node is a node that tests.
type node struct {
	Address
	attempts []attempt
	pods     []string // UIDs of the endpoints' pods here
	seen     Seen
	err      error // why it could not test
}

// plan returns what a node connects to.
func (v *view) plan(i int) *node {
	n := &node{Address: v.Nodes[i]}
	next := v.Nodes[(i+1)%len(v.Nodes)]
	if v.service.alias() {
		return n
	}
	add := func(a attempt, network string, at netip.Addr, port uint16) {
		if a.Target = (Target{network, netip.AddrPortFrom(at, port)}); network != "sctp" && port != 0 {
			n.attempts = append(n.attempts, a)
		}
	}
	for _, p := range v.service.Spec.Ports {
		for _, at := range v.service.addresses() {
			add(attempt{kind: toClusterIP}, p.network(), at, p.Port)
		}
		add(attempt{kind: toNodePort, owner: next.Name}, p.network(), next.At, p.NodePort)
	}
	for k := range min(len(v.ends), endpointsTried) {
		at := (i*endpointsTried + k) % len(v.ends)
		e := v.ends[at]
		add(attempt{kind: toEndpoint, end: at}, Port{Protocol: e.port.Protocol}.network(), e.at.Addr(), e.at.Port())
	}
	for _, e := range v.ends {
		if e.node == n.Name && e.uid != "" && !slices.Contains(n.pods, e.uid) && len(n.pods) < endpointsTried {
			n.pods = append(n.pods, e.uid)
		}
	}
	return n
}

// results adds what the node has reported to its attempts.
func (n *node) results() {
	if len(n.seen.Host.Targets) != len(n.attempts) || n.seen.Pod != nil && len(n.seen.Pod.Targets) != len(n.attempts) {
		n.err = errors.New("its muster-node returned an unexpected answer")
		return
	}
	for i := range n.attempts {
		n.attempts[i].host = n.seen.Host.Targets[i]
		if n.seen.Pod != nil {
			n.attempts[i].pod = &n.seen.Pod.Targets[i]
		}
	}
}

// reaches reports whether the node, or a pod on it, has reached all endpoints that it has tried,
// and at least one.
func (n *node) reaches(fromPod bool) bool {
	tried := false
	for _, a := range n.attempts {
		if a.kind != toEndpoint {
			continue
		}
		tried = true
		if !fromPod && a.host != "" || fromPod && (a.pod == nil || *a.pod != "") {
			return false
		}
	}
	return tried
}

// served reports whether the node's proxier has the Service with endpoints, so that a failed
// connection has another reason.
func (n *node) served(kinds ...string) bool {
	if n.err != nil || n.seen.Proxier.Finding != nil {
		return false
	}
	return n.seen.Proxier.Other || slices.ContainsFunc(n.seen.Proxier.Frontends, func(f Frontend) bool {
		return slices.Contains(kinds, f.Kind) && f.used() > 0
	})
}

// used returns how many endpoints a frontend has.
func (f Frontend) used() (count int) {
	for _, e := range f.Endpoints {
		if e.Used {
			count++
		}
	}
	return count
}

// row returns what was reached from a node.
func (v *view) row(n *node) Node {
	r := Node{Name: n.Name}
	if n.err != nil {
		r.Problem = n.err.Error()
		return r
	}
	if n.seen.NoPod != nil {
		r.Problem = n.seen.NoPod.Says
	}
	r.DNS.Add(len(n.seen.Host.Addresses) > 0)
	if n.seen.Proxier.Finding != nil || !n.seen.Proxier.Other && !v.service.headless() && !v.service.alias() {
		r.Proxier.Add(n.served("ClusterIP"))
	}
	for _, a := range n.attempts {
		switch a.kind {
		case toClusterIP:
			r.ClusterIP.Add(a.host == "")
		case toEndpoint:
			r.Endpoints.Add(a.host == "")
		}
		if a.pod != nil && a.kind != toNodePort {
			r.FromPod.Add(*a.pod == "")
		}
	}
	for _, other := range v.nodes {
		for _, a := range other.attempts {
			if a.kind == toNodePort && a.owner == n.Name && other.err == nil {
				r.NodePort.Add(a.host == "")
			}
		}
	}
	return r
}
