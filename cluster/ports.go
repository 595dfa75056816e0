// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"net/netip"
	"slices"

	"github.com/muster-project/muster/internal/network/ports"
	"github.com/muster-project/muster/inventory"
)

// Ports are what firewalls have to let through; it is what `muster ports -o json` prints.
type Ports struct {
	Schema string      `json:"schema"`
	Rules  []PortRule  `json:"rules"`
	Groups []HostGroup `json:"groups"`
	// Missing says which rules have to be added, as muster does not know them.
	Missing string `json:"missing,omitempty"`
}

// PortRule is a port that has to be open.
type PortRule struct {
	From    string `json:"from"`    // a group of hosts, or clients that are none
	To      string `json:"to"`      // a group of hosts, an address, or "FIRST to LAST"
	Network string `json:"network"` // tcp, udp, or any
	Ports   string `json:"ports"`   // one or a range; empty is all
	For     string `json:"for"`
}

// HostGroup are hosts with the same rules.
type HostGroup struct {
	Name      string       `json:"name"`
	Addresses []netip.Addr `json:"addresses"`
	// Subnets are those of pools, and replace the addresses in them.
	Subnets []netip.Prefix `json:"subnets,omitempty"`
}

// customPorts is what the rules lack with a pod network of the user's.
const customPorts = "Add the ports that your pod network uses between nodes, such as UDP 8472 and\nTCP 4240 (Cilium), or UDP 4789 and TCP 5473 (Calico)."

// PortsOf returns what firewalls have to let through in a cluster.
func PortsOf(inv inventory.Inventory) Ports {
	p := Ports{Schema: "muster/ports/v1"}
	if inv.Network.CNI == inventory.CustomCNI {
		p.Missing = customPorts
	}
	for _, o := range ports.Openings(inv) {
		p.Rules = append(p.Rules, PortRule{o.From.Name, o.To.Name, o.Network, o.Ports, o.For})
		for _, g := range []ports.Group{o.From, o.To} {
			known := slices.ContainsFunc(p.Groups, func(have HostGroup) bool { return have.Name == g.Name })
			if !known && len(g.Hosts)+len(g.Subnets) > 0 {
				p.Groups = append(p.Groups, HostGroup{g.Name, append([]netip.Addr{}, g.Addresses()...), g.Subnets})
			}
		}
	}
	for _, pods := range inv.Network.AllPods() {
		p.Rules = append(p.Rules, PortRule{From: pods.String(), To: "nodes", Network: "any", For: "pods; also forwarded, in both directions"})
	}
	for _, cidr := range inv.Network.Services {
		p.Rules = append(p.Rules, PortRule{From: "each node and its pods", To: cidr.String(), Network: "any", For: "Services, on that node"})
	}
	return p
}
