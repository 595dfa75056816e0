// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"net/netip"
	"slices"

	"github.com/muster-project/muster/internal/daemon/proxier"
	"github.com/muster-project/muster/internal/daemon/proxier/healthcheck"
)

// healthPorts updates the health check servers from the Model. Only the loop
// calls it.
type healthPorts struct {
	servers    *healthcheck.Servers
	configured []netip.Prefix // nodePortAddresses; empty for the primary ones

	addrs  []netip.Addr
	checks map[uint16]healthcheck.Check
}

// checked sets all health checks.
func (h *healthPorts) checked(checks map[uint16]proxier.HealthCheck) {
	h.checks = make(map[uint16]healthcheck.Check, len(checks))
	for port, c := range checks {
		h.checks[port] = healthcheck.Check{Service: c.Service, Local: c.Local}
	}
	h.servers.Sync(h.addrs, h.checks)
}

// on sets the addresses that serve NodePorts. Unless they are configured, health
// checks are answered on all addresses, because load balancers probe the node's
// address or their own. The unspecified address stands for all of a family: one
// socket instead of one per interface.
func (h *healthPorts) on(nodePorts []netip.Addr) {
	var addrs []netip.Addr
	for _, unspecified := range [...]netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		same := slices.DeleteFunc(slices.Clone(nodePorts), func(a netip.Addr) bool { return a.Is4() != unspecified.Is4() })
		all := len(h.configured) == 0 || slices.Contains(h.configured, netip.PrefixFrom(unspecified, 0))
		if len(same) > 0 && all {
			same = []netip.Addr{unspecified}
		}
		addrs = append(addrs, same...)
	}
	if !slices.Equal(addrs, h.addrs) {
		h.addrs = addrs
		h.servers.Sync(h.addrs, h.checks)
	}
}
