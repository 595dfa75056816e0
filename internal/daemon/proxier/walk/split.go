// SPDX-License-Identifier: Apache-2.0

package walk

import (
	"net/netip"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// split redirects clients inside the cluster to all endpoints of a Service whose
// outside clients only get local ones. The host's own packets are masqueraded,
// because their source was chosen for the original destination.
func split(w *walker) bool {
	if !w.own && !w.inside() {
		return false
	}
	to, ok := w.target()
	if !ok {
		return false
	}
	w.step(w.entry(), "%s is inside the cluster: %s instead of %s", w.packet.Source, to, w.packet.Dest)
	w.packet.Dest, w.split = to, true
	if w.own {
		w.marked = true
		w.step("output", "the host itself is masqueraded")
	}
	return false
}

// target returns the destination for clients inside the cluster.
func (w *walker) target() (netip.AddrPort, bool) {
	f := w.frontend()
	for e := range w.state.Elements {
		if e.Set == proxier.SetSplit && e.Frontend() == f {
			return e.Target(), true
		}
	}
	return netip.AddrPort{}, false
}
