// SPDX-License-Identifier: Apache-2.0

package walk

import (
	"net/netip"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// around calls has with every prefix that contains a, the longest first, until it
// returns true.
func around(a netip.Addr, has func(netip.Prefix) bool) (netip.Prefix, bool) {
	for bits := a.BitLen(); bits >= 0; bits-- {
		if p, err := a.Prefix(bits); err == nil && has(p) {
			return p, true
		}
	}
	return netip.Prefix{}, false
}

// within returns the prefix of a set that contains a.
func (w *walker) within(s proxier.Set, a netip.Addr) (netip.Prefix, bool) {
	return around(a, func(p netip.Prefix) bool { return w.state.Has(proxier.Element{Set: s, Prefix: p}) })
}

// localRoute returns the local route that contains a.
func (w *walker) localRoute(a netip.Addr) (netip.Prefix, bool) {
	return around(a, func(p netip.Prefix) bool {
		_, ok := w.state.Routes[p]
		return ok
	})
}

func host(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }
