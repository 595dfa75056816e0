// SPDX-License-Identifier: Apache-2.0

package proxier

import (
	"net/netip"
	"slices"
)

// choice has the endpoints that a Service port may use from one node.
type choice struct {
	cluster   []Dest       // Cluster policy
	local     []Dest       // Local policy
	reachable bool         // there is a usable endpoint on some node
	hairpins  []netip.Addr // of local, which has all endpoints of cluster that are on this node
	here      []netip.Addr // ready ones on this node
}

// candidate is an endpoint with its port, after all slices were merged.
type candidate struct {
	Endpoint
	port uint16
}

// choose picks the endpoints for one port and address family.
func choose(all []candidate, node, zone string, tuning Tuning) choice {
	c := choice{cluster: slices.Grow([]Dest(nil), len(all))}
	selected := newSelection(all, node, zone)
	for _, e := range all {
		dest := Dest{Addr: netip.AddrPortFrom(e.Addr, e.port), Weight: tuning.weight(e.Endpoint, node)}
		if selected.cluster(e).Used() {
			c.cluster = append(c.cluster, dest)
		}
		if selected.local(e).Used() {
			c.local = append(c.local, dest)
			c.hairpins = append(c.hairpins, e.Addr)
		}
		if selected.here(e) && e.Ready {
			c.here = append(c.here, e.Addr)
		}
	}
	slices.SortFunc(c.cluster, compareDest)
	slices.SortFunc(c.local, compareDest)
	c.reachable = len(c.cluster) > 0
	return c
}

// merge collects the endpoints of one port and family from all slices of a
// Service. The same address may be in two slices for a moment, and a new pod may
// have the address of one that still terminates: then the new one is used.
func merge(from []Slice, port Port, v4 bool) []candidate {
	var all []candidate
	seen := map[netip.AddrPort]int{}
	for _, slice := range from {
		for _, p := range slice.Ports {
			if p.Name != port.Name || p.Proto != port.Proto {
				continue
			}
			all = slices.Grow(all, len(slice.Endpoints))
			for _, e := range slice.Endpoints {
				if e.Addr.Is4() != v4 {
					continue
				}
				key := netip.AddrPortFrom(e.Addr, p.Port)
				at, dup := seen[key]
				switch {
				case !dup:
					seen[key] = len(all)
					all = append(all, candidate{Endpoint: e, port: p.Port})
				case !e.Terminating:
					all[at].Endpoint = e
				}
			}
		}
	}
	return all
}
