// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// neighbours is how many other hosts each host is tested with for services whose instances
// connect to each other. A thousand hosts have half a million pairs.
const neighbours = 8

// Ways lists the connections that a cluster needs between the named hosts, by the ports
// of its services.
func Ways(inv inventory.Inventory, names []string) []facts.Way {
	asked := setOf(names)
	var all []facts.Way
	for _, s := range units.Of(inv) {
		for _, p := range s.Ports {
			for _, w := range pairs(with(inv, p.From), with(inv, s.Roles), slices.Equal(p.From, s.Roles)) {
				own := p.Own && slices.ContainsFunc(s.Roles, w.from.Has)
				if !own && w.from.Name != w.to.Name && asked[w.from.Name] && asked[w.to.Name] {
					all = append(all, facts.Way{From: w.from.Name, To: w.to.Name, Port: p.Number, Network: p.Network, For: p.For})
				}
			}
		}
	}
	slices.SortStableFunc(all, func(a, b facts.Way) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) })
	return slices.Compact(all)
}

// PodWays lists neighbours among the named nodes, between which the cluster would send packets with the addresses
// of pods if no router is in between. The port is that of VXLAN, which firewalls of the network let through.
func PodWays(inv inventory.Inventory, names []string) []facts.Way {
	if inv.Network.Backend != inventory.HostGateway && inv.Network.Encapsulation != inventory.CrossSubnet {
		return nil
	}
	asked := setOf(names)
	nodes := slices.DeleteFunc(slices.Clone(inv.Hosts), func(h inventory.Host) bool { return !h.IsNode() || !asked[h.Name] })
	var all []facts.Way
	for _, w := range pairs(nodes, nodes, true) {
		all = append(all, facts.Way{From: w.from.Name, To: w.to.Name, Port: templates.VXLANPort, Network: "udp", For: "pod network"})
	}
	slices.SortFunc(all, func(a, b facts.Way) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) })
	return slices.Compact(all)
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

// with returns the hosts that have one of the roles.
func with(inv inventory.Inventory, roles []inventory.Role) []inventory.Host {
	return slices.DeleteFunc(slices.Clone(inv.Hosts), func(h inventory.Host) bool { return !slices.ContainsFunc(roles, h.Has) })
}

type pair struct{ from, to *inventory.Host }

// pairs combines all clients with all servers, or each of some peers with its
// neighbours, in both directions.
func pairs(clients, servers []inventory.Host, peers bool) []pair {
	var all []pair
	for i := range clients {
		from := &clients[i]
		if !peers {
			for j := range servers {
				all = append(all, pair{from, &servers[j]})
			}
			continue
		}
		for j := 1; j <= min(neighbours, len(clients)-1); j++ {
			next := &clients[(i+j)%len(clients)]
			all = append(all, pair{from, next}, pair{next, from})
		}
	}
	return all
}

// Between reports whether a finding is about the network between two hosts.
func Between(f Finding) bool {
	return f.Check == "ports-between-hosts" || f.Check == "packets-between-hosts"
}

// blocked lists the blocked connections that the cluster needs, or, with spare, those
// that it may need later.
func blocked(s subject, spare bool) string {
	var found []string
	for _, w := range s.facts.Blocked {
		if w.Spare == spare {
			found = append(found, wayText(w))
		}
	}
	return some(found)
}

// lostPackets finds what is lost between hosts and does not stop an install: the file may ask for no encapsulation.
func lostPackets(s subject) string {
	found := openBlocked(s, true)
	if n := s.inventory.Network; s.facts.DropsPods && n.Encapsulation == inventory.CrossSubnet && !n.AutoEncapsulation {
		return strings.TrimSuffix(podAddressesDropped+": "+encapsulate+"; "+found, "; ")
	}
	return found
}

func wayText(w facts.Way) string {
	if w.Network == facts.Large {
		return fmt.Sprintf("%s to %s: %s", w.From, w.To, w.Cause)
	}
	return fmt.Sprintf("%s to %s: %d/%s (%s): %s", w.From, w.To, w.Port, w.Network, w.For, w.Cause)
}
