// SPDX-License-Identifier: Apache-2.0

package reconciler

import (
	"context"
	"net/netip"

	"github.com/muster-project/muster/inventory"
)

// Kernel is the network configuration of the host.
type Kernel interface {
	// Watch calls changed after each change of links, addresses, routes,
	// forwarding and nftables, until ctx ends.
	Watch(ctx context.Context, changed func()) error

	// Link returns a link; the zero Link is one that does not exist.
	Link(name string) (Link, error)
	// CreateBridge creates a bridge and sets it up. If mac is empty, the kernel
	// chooses the address.
	CreateBridge(name, mac string, mtu int) error
	DeleteLink(name string) error
	SetUp(name string) error
	// Join makes a link a port of the bridge in hairpin mode, which a pod needs
	// to reach itself through its Service.
	Join(name, bridge string) error
	AddAddress(link string, a netip.Prefix) error
	DeleteAddress(link string, a netip.Prefix) error

	// Routes lists the main table's routes into the networks, also those of muster that refuse.
	Routes(networks []netip.Prefix) ([]Route, error)
	// SetRoute adds a route or replaces the one to the same network.
	SetRoute(r Route) error
	DeleteRoute(r Route) error
	// Direct reports whether an address is reachable without a gateway.
	Direct(a netip.Addr) (bool, error)
	// Neighbours lists a link's permanent neighbour entries.
	Neighbours(link string) ([]Neighbour, error)
	SetNeighbour(n Neighbour) error

	// Masquerades reports whether muster's table is as SetMasquerade writes it.
	Masquerades(m Masquerade) (bool, error)
	// SetMasquerade replaces the table's content, and deletes the conntrack
	// entries of connections that left the host without masquerading.
	SetMasquerade(m Masquerade) error
	// HostPortRules lists the rules of the plugin portmap.
	HostPortRules() ([]HostPortRule, error)
}

// Masquerade selects the connections that get the host's address as their source: those from pods to
// addresses that no pod has.
type Masquerade struct {
	Pods []netip.Prefix
	// Underlay are addresses of the machines' network that pods have. Their connections keep their source.
	Underlay []inventory.AddressRange
}

// Link is a network device.
type Link struct {
	Kind      string // bridge, vxlan, veth
	Up        bool
	Master    string // the bridge whose port it is
	Addresses []netip.Prefix
}

// Route leads to a network through a gateway, a link, or both. Without a link,
// the kernel uses the one that reaches the gateway.
type Route struct {
	To   netip.Prefix
	Via  netip.Addr
	Link string
	// Refused is set if packets to the network are refused, unless it has another route.
	Refused bool
}

// same reports whether two routes are equal, the gateway included.
func (r Route) same(other Route) bool {
	return r.To == other.To && r.Via == other.Via && r.Refused == other.Refused && (r.Link == "" || other.Link == "" || r.Link == other.Link)
}

// Neighbour maps an IP address to a MAC address or, if Tunnel is set, a MAC
// address to the IP address of the host that has it (the forwarding database of a
// vxlan device).
type Neighbour struct {
	Link   string
	Addr   netip.Addr
	MAC    string
	Tunnel bool
}

// HostPortRule is a rule of portmap's table.
type HostPortRule struct {
	IPv6      bool
	Chain     string
	Container string // the container that it forwards to; "" for a rule that all share
}
