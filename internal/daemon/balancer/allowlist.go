// SPDX-License-Identifier: Apache-2.0

//go:build linux

package balancer

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
)

// mostConnections is how many connections one address of another machine or pod may
// have. A pod that opens more than it can use must not take the last descriptor from
// the kubelet.
const mostConnections = 1000

// allowlist admits clients by their address, and counts their connections.
type allowlist struct {
	mu       sync.Mutex
	networks []netip.Prefix
	count    map[netip.Addr]int
}

var (
	errStranger = errors.New("its address is not in the configured networks")
	errTooMany  = errors.New("it has too many connections")
)

func (a *allowlist) set(networks []netip.Prefix) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.networks = networks
}

// admit counts a client's connection until leave is called. The host's own programs
// are always admitted, in any number.
func (a *allowlist) admit(client *net.TCPConn) (leave func(), err error) {
	from, to := addrPort(client.RemoteAddr()).Addr(), addrPort(client.LocalAddr()).Addr()
	if from.IsLoopback() || from == to {
		return func() {}, nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case !slices.ContainsFunc(a.networks, func(p netip.Prefix) bool { return p.Contains(from) }):
		return nil, errStranger
	case a.count[from] >= mostConnections:
		return nil, errTooMany
	case a.count == nil:
		a.count = map[netip.Addr]int{}
	}
	a.count[from]++
	return func() { a.leave(from) }, nil
}

func (a *allowlist) leave(from netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.count[from]--; a.count[from] == 0 {
		delete(a.count, from)
	}
}
