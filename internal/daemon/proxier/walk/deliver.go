// SPDX-License-Identifier: Apache-2.0

package walk

import (
	"slices"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// turnAway refuses packets from the network to frontends without endpoints.
func turnAway(w *walker) bool {
	if w.own || !w.in(proxier.SetRefused) {
		return false
	}
	return w.end(Refused, "prerouting", "%s has no endpoint anywhere", w.frontend())
}

// capture marks packets from the network to frontends on addresses that are not
// this host's.
func capture(w *walker) bool {
	if w.own {
		return false
	}
	if w.in(proxier.SetCapture) {
		w.captured = true
		w.step("prerouting", "%s is captured", w.frontend())
	}
	return false
}

// captureOwn does so for the host's own packets that were not refused: an
// endpoint on the host can only be reached with a local route.
func captureOwn(w *walker) bool {
	if w.own && w.in(proxier.SetCapture) {
		w.step("output", "%s is captured", w.frontend())
	}
	return false
}

// deliver evaluates the routing decision. IPVS sees packets from the network only
// if they are for this host, and all packets of the host itself.
func deliver(w *walker) bool {
	if w.own || w.captured {
		return false
	}
	to := w.packet.Dest.Addr()
	if slices.Contains(w.host.Addrs, to) {
		w.step("route", "%s is this host's", to)
		return false
	}
	if prefix, ok := w.localRoute(to); ok {
		w.step("route", "%s is local by the route to %s", to, prefix)
		return false
	}
	return w.end(NotOurs, "route", "%s is elsewhere", to)
}
