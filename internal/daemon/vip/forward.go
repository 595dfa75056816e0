// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"net/netip"
	"slices"
)

// Forwarder passes new connections to the addresses on to the API server of another host.
type Forwarder interface {
	// Forward replaces the host that gets new connections; the zero address is this one. Existing
	// connections stay where they are.
	Forward(addresses []netip.Addr, to netip.Addr) error
	// Working returns an error unless forwarded connections leave this host.
	Working() error
}

// forwarding is the state of a host that keeps the addresses while its API server restarts or is overloaded.
// A move of the addresses would reset all connections, with the requests in them. The API server ends its
// connections in good order instead, and their clients then connect to another one.
type forwarding struct {
	to     netip.Addr // zero while nothing is forwarded
	failed bool       // in this pause
}

// forward chooses the API server for new connections, and sets whether the addresses lead to a ready one.
func (r *running) forward() {
	var to netip.Addr
	if r.active && r.own == pauses && !r.forwarding.failed {
		to = r.substitute()
	}
	var err error
	switch {
	case to != r.forwarding.to:
		if err = r.Forwarder.Forward(r.Addresses, to); err == nil {
			r.forwarding.to = to
			r.logForwarding()
		}
	case to.IsValid():
		err = r.Forwarder.Working()
	}
	r.note("forward connections", err)
	r.forwarding.failed = r.own == pauses && (r.forwarding.failed || err != nil)
	r.ready = r.own == serves || to.IsValid() && err == nil
}

func (r *running) logForwarding() {
	if to := r.forwarding.to; to.IsValid() {
		r.Logf("new connections go to %s until the API server is ready again", to)
	} else {
		r.Logf("new connections are no longer forwarded")
	}
}

// substitute returns the address of another host whose API server is ready, or the zero address. The
// kernel cannot forward a connection to another IP family.
func (r *running) substitute() netip.Addr {
	for i, h := range r.hosts {
		at := r.Members[i].Address
		otherFamily := slices.ContainsFunc(r.Addresses, func(a netip.Addr) bool { return a.Is4() != at.Is4() })
		if i != r.self && r.hears(i) && h.Ready && !h.Active && !otherFamily {
			return at
		}
	}
	return netip.Addr{}
}
