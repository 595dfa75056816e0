// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"net"
	"net/netip"

	"github.com/muster-project/muster/internal/network/netprobe"
)

// Network is the network of a host.
type Network interface {
	// Dial is net.Dialer.DialContext.
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	// DialFrom opens a TCP connection from one of the host's addresses.
	DialFrom(ctx context.Context, from netip.Addr, address string) (net.Conn, error)
	// Listen opens a TCP port.
	Listen(ctx context.Context, at netip.AddrPort) (net.Listener, error)
	// Resolve returns the addresses that a DNS server has for a name.
	Resolve(ctx context.Context, server netip.AddrPort, name string) ([]string, error)
}

// Net returns the network of the host.
func (h *Host) Net() Network {
	if h == nil || h.Network == nil {
		return ownNetwork{}
	}
	return h.Network
}

// ownNetwork is the network of this process.
type ownNetwork struct{}

func (ownNetwork) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, network, address)
}

func (ownNetwork) DialFrom(ctx context.Context, from netip.Addr, address string) (net.Conn, error) {
	return (&net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))}).DialContext(ctx, "tcp", address)
}

func (ownNetwork) Listen(ctx context.Context, at netip.AddrPort) (net.Listener, error) {
	return (&net.ListenConfig{}).Listen(ctx, "tcp", at.String())
}

func (n ownNetwork) Resolve(ctx context.Context, server netip.AddrPort, name string) ([]string, error) {
	return netprobe.Resolver(n.Dial, server).LookupHost(ctx, name)
}
