// SPDX-License-Identifier: Apache-2.0

package walk

import "github.com/muster-project/muster/internal/daemon/proxier"

// mark determines which clients are masqueraded. The host's own connections to
// ClusterIPs are not: replies reach the source address of the local route.
func mark(w *walker) bool {
	if w.in(proxier.SetMasquerade) {
		w.marked = true
		w.step(w.entry(), "clients of %s are masqueraded", w.frontend())
		return false
	}
	if w.own {
		return false
	}
	cidr, ours := w.within(proxier.SetServiceCIDRs, w.packet.Dest.Addr())
	switch {
	case !ours:
	case w.host.MasqueradeAll:
		w.marked = true
		w.step("prerouting", "all clients of %s are masqueraded", cidr)
	case !w.reachesPods():
		w.marked = true
		w.step("prerouting", "%s is not a pod and connects to an address in %s: masqueraded", w.packet.Source, cidr)
	}
	return false
}

// masquerade evaluates POSTROUTING for each endpoint.
func masquerade(w *walker) {
	for i := range w.out.Endpoints {
		e := &w.out.Endpoints[i]
		addr := e.Addr.Addr()
		itself := addr == w.packet.Source && w.state.Has(proxier.Element{Set: proxier.SetHairpin, Prefix: host(addr)})
		e.Masqueraded = w.marked || itself
		if itself && !w.marked {
			w.step("postrouting", "%s asks itself: masqueraded", addr)
		}
	}
}
