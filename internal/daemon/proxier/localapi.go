// SPDX-License-Identifier: Apache-2.0

package proxier

import (
	"net/netip"
	"slices"
)

// kubernetes is the Service by which pods reach the API. API servers keep its
// endpoints themselves.
var kubernetes = Name{Namespace: "default", Name: "kubernetes"}

// candidates are the endpoints of one port and address family of a Service.
//
// With [Config.LocalAPIPort], those of the Service kubernetes are the node's own
// balancer, which knows of a death within three seconds and closes the connections.
// API servers take a dead one off their list after 15 seconds. IPVS cannot end a
// connection: even of a real server that is deleted, it forgets one only when the
// client sends something (net/netfilter/ipvs/ip_vs_core.c, "Check the server
// status"), and who watches sends nothing for half a minute.
func (m *Model) candidates(service Name, port Port, v4 bool) []candidate {
	if m.config.LocalAPIPort == 0 || service != kubernetes || port.Proto != TCP {
		return merge(m.slices[service], port, v4)
	}
	i := slices.IndexFunc(m.node.Addrs, func(a netip.Addr) bool { return a.Is4() == v4 })
	if i < 0 {
		return nil
	}
	here := Endpoint{Addr: m.node.Addrs[i], Node: m.config.Node, Ready: true, Serving: true}
	return []candidate{{Endpoint: here, port: m.config.LocalAPIPort}}
}
