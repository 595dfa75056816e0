// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/inventory"
)

// strayVIP finds addresses of the API that are in no subnet of the interface that
// has the control plane's own address.
func strayVIP(s subject) string {
	link := s.facts.Links[s.host.Address.String()]
	if !s.host.Has(inventory.ControlPlane) || link == "" { // the check "address" reports the second
		return ""
	}
	var found []string
	for _, a := range s.inventory.API.VIP {
		if !slices.ContainsFunc(s.facts.Routes, func(r facts.Route) bool { return reaches(r, link, a) }) {
			found = append(found, fmt.Sprintf("%s is in no subnet of %s", a, link))
		}
	}
	return strings.Join(found, ", ")
}

// strayPool finds addresses of the load balancer that are in no subnet of the node. Its answers to
// ARP and NDP requests reach only clients and routers there.
func strayPool(s subject) string {
	if lb := s.inventory.LoadBalancer; lb.BGP.ASN == 0 {
		return stray(s, lb.Addresses)
	}
	return ""
}

// strayUnderlay finds addresses for pods that are in no subnet of the node, or that no machine of its
// subnet can have.
func strayUnderlay(s subject) string {
	underlay := s.inventory.Network.Underlay
	for _, r := range s.facts.Routes {
		if r.Via != "" || !r.To.Contains(s.host.Address) || !r.To.Addr().Is4() || r.To.Bits() == 0 || r.To.Bits() > 30 { // RFC 3021
			continue
		}
		subnet := inventory.RangeOf(r.To)
		for _, a := range []netip.Addr{subnet.First, subnet.Last} {
			if underlay.Has(a) {
				return fmt.Sprintf("%s is the first or last address of %s, which no pod can use", a, r.To)
			}
		}
	}
	return stray(s, underlay.Addresses)
}

// stray finds addresses that are in no subnet of the node.
func stray(s subject, ranges []inventory.AddressRange) string {
	direct := func(first, last netip.Addr) bool {
		return slices.ContainsFunc(s.facts.Routes, func(r facts.Route) bool { return r.Via == "" && r.To.Contains(first) && r.To.Contains(last) })
	}
	if !s.host.IsNode() || !direct(s.host.Address, s.host.Address) { // without the last, the host's subnet is unknown
		return ""
	}
	var found []string
	for _, pool := range ranges {
		if !direct(pool.First, pool.Last) {
			found = append(found, pool.String())
		}
	}
	return join("in no subnet of the host:", found)
}

// reaches reports whether a route leads to an address on the interface's own
// segment.
func reaches(r facts.Route, link string, a netip.Addr) bool {
	return r.Via == "" && r.Device == link && r.To.Contains(a)
}
