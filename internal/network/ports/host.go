// SPDX-License-Identifier: Apache-2.0

package ports

import (
	"net/netip"
	"slices"
	"strconv"

	"github.com/muster-project/muster/internal/network/firewall"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
)

// Hosts has the rules for the firewalls of a cluster's hosts.
type Hosts struct {
	inv      inventory.Inventory
	openings []indexed
	hosts    indexed // all of them, as sources
}

// indexed is an Opening in a form that is quick to read for each of a thousand hosts.
type indexed struct {
	accept  firewall.Accept
	from    []netip.Addr   // none is all
	merged  []netip.Prefix // the same addresses
	subnets []netip.Prefix // further sources
	to      map[string]bool
}

// OfHosts returns the rules for the hosts of a cluster.
func OfHosts(inv inventory.Inventory) Hosts {
	all := Hosts{inv: inv, hosts: sources(Group{Hosts: inv.Hosts, Subnets: poolSubnets(inv.Pools...)})}
	for _, o := range Openings(inv) {
		if o.Network == "any" {
			continue
		}
		to := make(map[string]bool)
		for _, h := range o.To.Hosts {
			to[h.Name] = true
		}
		opening := sources(o.From)
		opening.accept, opening.to = firewall.Accept{Network: o.Network, Ports: o.Ports, For: o.For}, to
		all.openings = append(all.openings, opening)
	}
	return all
}

// sources returns an opening that has only the addresses of a group.
func sources(g Group) indexed {
	from := g.Addresses()
	return indexed{from: from, merged: firewall.Merge(slices.Compact(slices.SortedFunc(slices.Values(from), netip.Addr.Compare))), subnets: g.Subnets}
}

// ofFamily returns the prefixes of IPv4, or those of IPv6.
func ofFamily(all []netip.Prefix, is4 bool) []netip.Prefix {
	return slices.DeleteFunc(slices.Clone(all), func(p netip.Prefix) bool { return p.Addr().Is4() != is4 })
}

// All returns everything that a host has to accept, with a prefix for each other host.
func (all Hosts) All(host inventory.Host) firewall.Rules {
	own := host.Addresses()
	return all.rules(host, func(o indexed) (each []netip.Prefix) {
		for _, a := range o.from {
			if !slices.Contains(own, a) {
				each = append(each, netip.PrefixFrom(a, a.BitLen()))
			}
		}
		return each
	})
}

// Added returns the rules that muster adds to ufw or firewalld. SSH is not among them: it works
// already, and may be restricted to some clients.
func (all Hosts) Added(host inventory.Host) firewall.Rules {
	r := all.rules(host, func(o indexed) []netip.Prefix {
		others := o.merged
		for _, a := range host.Addresses() {
			others = without(others, a)
		}
		return others
	})
	open := slices.DeleteFunc(slices.Clone(r.Input), func(a firewall.Accept) bool { return len(a.From) > 0 || a.Ports == "" })
	r.Input = slices.DeleteFunc(r.Input, func(a firewall.Accept) bool {
		covered := slices.ContainsFunc(open, func(o firewall.Accept) bool { return o.Network == a.Network && o.Ports == a.Ports })
		return a.For == forSSH || len(a.From) > 0 && covered
	})
	if len(all.inv.API.VIP) == 0 || !host.Has(inventory.ControlPlane) {
		return r
	}
	for _, a := range (Group{Hosts: all.inv.WithRole(inventory.ControlPlane)}).Addresses() {
		if !slices.Contains(host.Addresses(), a) {
			r.Forward = append(r.Forward, firewall.Accept{
				To: netip.PrefixFrom(a, a.BitLen()), Network: "tcp", Ports: strconv.Itoa(units.APIPort), For: "api.vip, while the API server restarts",
			})
		}
	}
	return r
}

// without returns what firewall.Merge would for all addresses of its result but one. It does not change merged.
func without(merged []netip.Prefix, a netip.Addr) []netip.Prefix {
	i := slices.IndexFunc(merged, func(p netip.Prefix) bool { return p.Contains(a) })
	if i < 0 {
		return merged
	}
	// Of the two halves of each prefix around the address, the other one remains.
	var rest []netip.Prefix
	for bit := merged[i].Bits(); bit < a.BitLen(); bit++ {
		bytes := a.AsSlice()
		bytes[bit/8] ^= 0x80 >> (bit % 8)
		other, _ := netip.AddrFromSlice(bytes) // it has the length of an address
		rest = append(rest, netip.PrefixFrom(other, bit+1).Masked())
	}
	slices.SortFunc(rest, func(p, q netip.Prefix) int { return p.Addr().Compare(q.Addr()) })
	return slices.Concat(merged[:i], rest, merged[i+1:])
}

// rules returns those of a host. others returns the prefixes of the other hosts that an opening is for.
func (all Hosts) rules(host inventory.Host, others func(indexed) []netip.Prefix) firewall.Rules {
	var r firewall.Rules
	for _, o := range all.openings {
		if !o.to[host.Name] {
			continue
		}
		if len(o.from)+len(o.subnets) == 0 {
			r.Input = append(r.Input, o.accept)
			continue
		}
		from := slices.Concat(others(o), o.subnets)
		for _, is4 := range []bool{true, false} {
			accept := o.accept
			accept.From = ofFamily(from, is4)
			if len(accept.From) > 0 {
				r.Input = append(r.Input, accept)
			}
		}
	}
	if !host.IsNode() {
		return r
	}
	for _, pods := range all.inv.Network.AllPods() {
		r.Input = append(r.Input, firewall.Accept{From: []netip.Prefix{pods}, For: "pods"})
		r.Forward = append(r.Forward, firewall.Accept{From: []netip.Prefix{pods}, For: "from pods"})
	}
	hosts := slices.Concat(others(all.hosts), all.hosts.subnets)
	for _, pods := range all.inv.Network.Pods {
		if from := ofFamily(hosts, pods.Addr().Is4()); len(from) > 0 {
			r.Forward = append(r.Forward, firewall.Accept{From: from, To: pods, For: "hosts to pods"})
		}
		published := firewall.Accept{To: pods, Translated: true, For: "host ports, NodePorts and load balancer to pods"}
		if cidrs := ofFamily(all.inv.Network.Services, pods.Addr().Is4()); len(cidrs) > 0 {
			published.NotVia = cidrs[0] // kube-proxy translates ClusterIPs in the same way
		}
		r.Forward = append(r.Forward, published)
	}
	for _, addresses := range all.inv.Network.Underlay.Addresses {
		for _, p := range addresses.Prefixes() {
			r.Forward = append(r.Forward, firewall.Accept{To: p, For: "to pods"})
		}
	}
	for _, cidr := range all.inv.Network.Services {
		if from := ofFamily(hosts, cidr.Addr().Is4()); len(from) > 0 {
			r.Input = append(r.Input, firewall.Accept{From: from, To: cidr, For: "hosts to Services"})
		}
	}
	// IPVS receives packets as those for the host.
	for _, pool := range all.inv.LoadBalancer.Addresses {
		for _, p := range pool.Prefixes() {
			r.Input = append(r.Input, firewall.Accept{To: p, For: "load balancer"})
		}
	}
	return r
}
