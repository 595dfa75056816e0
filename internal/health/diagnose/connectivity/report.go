// SPDX-License-Identifier: Apache-2.0

package connectivity

import (
	"net/netip"
	"slices"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/service"
)

// Report is how the network is; it is what `muster test connectivity -o json` prints.
type Report struct {
	Schema  string `json:"schema"`
	Cluster string `json:"cluster"`
	// CNI is the network of the test pods, as a value of network.cni.
	CNI string `json:"cni"`
	// UnderlayUntested is set if other pods have addresses of the machines' network.
	UnderlayUntested bool `json:"underlayUntested,omitempty"`
	// Works reports whether all attempts have succeeded, from all nodes.
	Works bool `json:"works"`
	// Nodes has an entry for each node and family of addresses.
	Nodes []Reached `json:"nodes"`
	// Failed are the attempts that have failed, also those that another failure explains.
	Failed   []Failure          `json:"failed"`
	Findings []diagnose.Finding `json:"findings"`
}

// Reached is what a node has reached by one family of addresses.
type Reached struct {
	Name   string        `json:"name"`
	Family Family        `json:"family"`
	Hosts  service.Count `json:"hosts,omitzero"` // other nodes, from the node
	Pods   service.Count `json:"pods,omitzero"`  // on other nodes, from a pod
	// MTU is the size of the largest packet that pods of all tried nodes have received from a pod
	// here, in bytes; 0 is unknown.
	MTU       int           `json:"mtu,omitempty"`
	Service   service.Count `json:"service,omitzero"`   // a ClusterIP, from a pod
	NodePorts service.Count `json:"nodePorts,omitzero"` // of other nodes, from the node
	DNS       service.Count `json:"dns,omitzero"`       // from a pod
}

// Family is a family of IP addresses.
type Family string

// The families.
const (
	IPv4 Family = "IPv4"
	IPv6 Family = "IPv6"
)

func familyOf(a netip.Addr) Family {
	if a.Is4() {
		return IPv4
	}
	return IPv6
}

// Failure is an attempt that has failed.
type Failure struct {
	What  string         `json:"what"` // hosts, pods, mtu, dns, service or nodePorts
	From  string         `json:"from"`
	To    string         `json:"to,omitempty"` // the other node, if there is one
	At    netip.AddrPort `json:"at"`
	Cause string         `json:"cause"`
}

func (t *test) report() Report {
	j := newJudge(t)
	r := Report{Schema: "muster/connectivity/v1", Nodes: []Reached{}, Failed: []Failure{}, Findings: []diagnose.Finding{}}
	for _, n := range t.nodes {
		rows := map[Family]*Reached{}
		for _, a := range n.trials {
			family := familyOf(a.To.Addr())
			if rows[family] == nil {
				rows[family] = &Reached{Name: n.Name, Family: family}
			}
			rows[family].add(a)
			if !a.works() {
				r.Failed = append(r.Failed, t.failure(a))
			}
		}
		for _, family := range []Family{IPv4, IPv6} {
			if rows[family] != nil {
				r.Nodes = append(r.Nodes, *rows[family])
			}
		}
		if f := n.untested(); f != nil {
			r.found(*f, n.Name)
		}
	}
	for _, f := range j.findings() {
		r.found(f, f.Nodes...)
	}
	r.Works = len(r.Findings) == 0
	return r
}

// found adds a finding, or its nodes to the same one of other nodes.
func (r *Report) found(f diagnose.Finding, nodes ...string) {
	for i, have := range r.Findings {
		if have.Fault == f.Fault && have.Says == f.Says && slices.Equal(have.Evidence, f.Evidence) {
			r.Findings[i].Nodes = append(have.Nodes, nodes...)
			return
		}
	}
	r.Findings = append(r.Findings, f.On(nodes...))
}

func (r *Reached) add(a *trial) {
	switch a.kind {
	case toHost:
		r.Hosts.Add(a.works())
	case toPod:
		r.Pods.Add(a.works())
	case packets:
		if a.MTU > 0 && (r.MTU == 0 || a.MTU < r.MTU) {
			r.MTU = a.MTU
		}
	case toService:
		r.Service.Add(a.works())
	case toNodePort:
		r.NodePorts.Add(a.works())
	case names:
		r.DNS.Add(a.works())
	}
}

func (t *test) failure(a *trial) Failure {
	f := Failure{What: a.kind.name(), From: t.nodes[a.from].Name, At: a.To, Cause: a.cause()}
	if a.to != a.from {
		f.To = t.nodes[a.to].Name
	}
	return f
}
