// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/catalogue"
)

// LoadBalancer has the addresses that Services of the type LoadBalancer get.
type LoadBalancer struct {
	Addresses []AddressRange // none: the cluster has no load balancer
	BGP       BGP
}

// AddressRange has all addresses from First to Last, which are of one IP family.
type AddressRange struct{ First, Last netip.Addr }

// RangeOf returns all addresses of a network.
func RangeOf(p netip.Prefix) AddressRange { return AddressRange{p.Masked().Addr(), lastAddress(p)} }

// String returns both addresses with a hyphen, as MetalLB reads them.
func (r AddressRange) String() string { return r.First.String() + "-" + r.Last.String() }

func (r AddressRange) overlaps(other AddressRange) bool {
	return r.First.Compare(other.Last) <= 0 && other.First.Compare(r.Last) <= 0
}

// Prefixes returns the fewest networks that have these addresses together, and no others.
func (r AddressRange) Prefixes() []netip.Prefix {
	var all []netip.Prefix
	for a := r.First; a.IsValid() && a.Compare(r.Last) <= 0; a = lastAddress(all[len(all)-1]).Next() {
		bits := 0
		for p := netip.PrefixFrom(a, 0); p.Masked().Addr() != a || r.Last.Less(lastAddress(p)); p = netip.PrefixFrom(a, bits) {
			bits++
		}
		all = append(all, netip.PrefixFrom(a, bits))
	}
	return all
}

// BGP configures the sessions in which nodes announce the addresses to routers. Without it, they
// answer ARP and NDP requests for them.
type BGP struct {
	ASN   uint32 // of all nodes; 0: there are no sessions
	Peers []BGPPeer
}

// BGPPeer is a router.
type BGPPeer struct {
	Address netip.Addr // IPv4
	ASN     uint32
	Port    int
}

// rangeText is a range with its text and its path in the file.
type rangeText struct {
	AddressRange
	text, path string
}

// MarshalYAML returns the text of String.
func (r AddressRange) MarshalYAML() (any, error) { return r.String(), nil }

func (l *LoadBalancer) keys() []key {
	return []key{
		{"addresses", field(&l.Addresses, func(r *reader, v value) []AddressRange { return r.addressRanges(v, &r.placed.pool) }).inOneLine(), "",
			"address ranges, such as 10.0.0.200-10.0.0.250; required"},
		{"bgp", section("loadBalancer.bgp", &l.BGP, (*reader).bgp), "", "announce the addresses to routers, instead of answering ARP"},
	}
}

func (r *reader) loadBalancer(v value) LoadBalancer {
	var l LoadBalancer
	r.section(v, l.keys())
	if len(l.Addresses) == 0 && r.clean(child(v.path, "addresses")) && !slices.Contains(r.keyless, v.path) {
		r.fault(v.path, "write addresses: [10.0.0.200-10.0.0.250]", "no addresses")
	}
	return l
}

// addressRanges reads a list, and keeps it in written for the later checks.
func (r *reader) addressRanges(v value, written *[]rangeText) (all []AddressRange) {
	r.list(v, func(v value) { *written = r.addressRange(v, *written) })
	for _, one := range *written {
		all = append(all, one.AddressRange)
	}
	return all
}

// addressRange reads a range, a CIDR or one address.
func (r *reader) addressRange(v value, to []rangeText) []rangeText {
	s := r.text(v)
	if s == "" {
		return to
	}
	p, err := netip.ParsePrefix(s)
	found, ok := parseRange(s)
	switch {
	case !ok:
		r.fault(v.path, "write it as 10.0.0.200-10.0.0.250, 10.0.1.0/24 or 10.0.0.200", "%q is not a range of IP addresses", s)
	case err == nil && p != p.Masked():
		r.fault(v.path, "write "+p.Masked().String(), "%q has host bits set", s)
	case found.First.Is4() != found.Last.Is4():
		r.fault(v.path, "write a range for each IP family", "%s begins with an %s address and ends with an %s address", s, family(found.First), family(found.Last))
	case found.Last.Less(found.First):
		r.fault(v.path, "write "+AddressRange{found.Last, found.First}.String(), "%s ends before it begins", s)
	case !found.First.IsGlobalUnicast() || !found.Last.IsGlobalUnicast():
		r.fault(v.path, "write unused addresses of the nodes' subnet", "%s has addresses that clients cannot reach", s)
	default:
		return append(to, rangeText{found, s, v.path})
	}
	return to
}

// parseRange does not check whether the addresses belong together.
func parseRange(s string) (r AddressRange, ok bool) {
	if p, err := netip.ParsePrefix(s); err == nil {
		return RangeOf(p), !p.Addr().Is4In6()
	}
	first, last, several := strings.Cut(s, "-")
	if !several {
		last = first
	}
	a, errFirst := netip.ParseAddr(strings.TrimSpace(first))
	b, errLast := netip.ParseAddr(strings.TrimSpace(last))
	return AddressRange{a.Unmap(), b.Unmap()}, errFirst == nil && errLast == nil && a.Zone()+b.Zone() == ""
}

func lastAddress(p netip.Prefix) netip.Addr {
	bytes := p.Addr().AsSlice()
	for bit := p.Bits(); bit < len(bytes)*8; bit++ {
		bytes[bit/8] |= 1 << (7 - bit%8)
	}
	last, _ := netip.AddrFromSlice(bytes) // of the length that AsSlice returned
	return last
}

func (b *BGP) keys() []key {
	return []key{
		{"asn", field(&b.ASN, (*reader).asn), "", "autonomous system number of the nodes; required"},
		{"peers", sections("loadBalancer.bgp.peers", &b.Peers, (*reader).bgpPeers), "", "routers; required"},
	}
}

func (r *reader) bgp(v value) BGP {
	var b BGP
	r.section(v, b.keys())
	r.require(v.path, "asn")
	if len(b.Peers) == 0 && r.clean(child(v.path, "peers")) && !slices.Contains(r.keyless, v.path) {
		r.fault(v.path, "write peers: [{address: 10.0.0.1, asn: 64512}]", "no peers")
	}
	return b
}

func (p *BGPPeer) keys() []key {
	return []key{
		{"address", field(&p.Address, (*reader).router), "", "IPv4 address of the router; required"},
		{"asn", field(&p.ASN, (*reader).asn), "", "autonomous system number of the router; required"},
		{"port", field(&p.Port, (*reader).port), "179", "BGP port of the router"},
	}
}

func (r *reader) bgpPeers(v value) (all []BGPPeer) {
	r.list(v, func(v value) {
		var p BGPPeer
		r.section(v, p.keys())
		if p.Address.IsValid() && slices.ContainsFunc(all, func(other BGPPeer) bool { return other.Address == p.Address }) {
			r.fault(child(v.path, "address"), "remove one", "%s is given twice", p.Address)
			p.Address = netip.Addr{}
		}
		r.require(v.path, "address")
		r.require(v.path, "asn")
		p.Port = cmp.Or(p.Port, 179)
		all = append(all, p)
	})
	return all
}

func (r *reader) router(v value) netip.Addr {
	s := r.text(v)
	a, err := netip.ParseAddr(s)
	if s != "" && (err != nil || !a.Is4() || !a.IsGlobalUnicast()) {
		r.fault(v.path, "write the IPv4 address at which the router accepts BGP sessions", "%q is not the IPv4 address of a router", s)
		return netip.Addr{}
	}
	return a
}

// asn reads the number of an autonomous system (RFC 6793).
func (r *reader) asn(v value) uint32 {
	s := r.text(v)
	if s == "" {
		return 0
	}
	n, err := strconv.ParseUint(s, 10, 32)
	if err != nil || n == 0 {
		r.fault(v.path, "private ones are 64512 to 65534", "%q is not an autonomous system number", s)
	}
	return uint32(n)
}

// withMetalLB switches the add-on on if the file has a load balancer.
func withMetalLB(f *file) {
	if len(f.inv.LoadBalancer.Addresses) == 0 {
		return
	}
	known, _ := catalogue.Find("metallb")
	f.inv.Addons = append(f.inv.Addons, defaults(known))
	slices.SortFunc(f.inv.Addons, func(a, b Addon) int { return cmp.Compare(a.Name, b.Name) })
}

// checkLoadBalancer compares the ranges with all other addresses of the file. Masks of the nodes'
// subnets are not in it: package preflight compares those.
func checkLoadBalancer(r *reader, f file) {
	n, used := f.inv.Network, addressesIn(r, f)
	for i, p := range f.pool {
		checkFree(r, f, p, f.pool[:i], used)
		if last := p.First.As16()[15]; p.First == p.Last && p.First.Is4() && (last == 0 || last == 255) {
			r.fault(p.path, "write another address", "%s is never assigned, as it ends with .0 or .255", p.text)
		}
		for _, peer := range f.inv.LoadBalancer.BGP.Peers {
			if p.overlaps(AddressRange{peer.Address, peer.Address}) {
				r.fault(p.path, "write unused addresses", "%s contains %s, which is a router of loadBalancer.bgp", p.text, peer.Address)
			}
		}
		ofFamily := func(cidr netip.Prefix) bool { return cidr.Addr().Is4() == p.First.Is4() }
		if len(n.Services) > 0 && r.clean("network") && !slices.ContainsFunc(n.Services, ofFamily) {
			r.fault(p.path, "remove it, or give pods and services a CIDR of that family", "%s has %s addresses, and no Service has one", p.text, family(p.First))
		}
		if r.given("loadBalancer.bgp") && p.First.Is6() {
			r.fault(p.path, "remove it, or remove bgp", "%s cannot be announced: MetalLB's own BGP implementation supports IPv4 only", p.text)
		}
	}
}

// checkFree reports what else of the file has addresses of a range.
func checkFree(r *reader, f file, p rangeText, others []rangeText, used []addressText) {
	const hint = "write unused addresses of the nodes' subnet"
	for _, other := range others {
		if p.overlaps(other.AddressRange) {
			r.fault(p.path, "give each address once", "%s overlaps %s (%s)", p.text, other.text, r.files.text(r.line(other.path)))
		}
	}
	for _, a := range used {
		if p.overlaps(AddressRange{a.Addr, a.Addr}) {
			r.fault(p.path, hint, "%s contains %s, which is %s", p.text, a.Addr, r.at(a.path))
		}
	}
	for whose, networks := range map[string][]netip.Prefix{"pods": f.inv.Network.Pods, "services": f.inv.Network.Services} {
		for _, cidr := range networks {
			if p.overlaps(RangeOf(cidr)) {
				r.fault(p.path, hint, "%s overlaps the %s' %s", p.text, whose, cidr)
			}
		}
	}
}

// addressesIn returns the addresses of the file that are in use, each once.
func addressesIn(r *reader, f file) []addressText {
	all := slices.Clone(f.vip)
	for _, h := range f.hosts {
		all = append(all, h.addresses...)
	}
	if at, err := netip.ParseAddrPort(f.inv.API.Endpoint); err == nil && r.given("api.endpoint") {
		isOther := !slices.ContainsFunc(all, func(a addressText) bool { return a.Addr == at.Addr() })
		if isOther {
			all = append(all, addressText{at.Addr(), "api.endpoint"})
		}
	}
	return all
}
