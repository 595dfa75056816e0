// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/muster-project/muster/internal/daemon/proxier"
	"github.com/muster-project/muster/internal/daemon/proxier/walk"
)

// path is the path of a connection from one client to a frontend.
type trace struct {
	From    string   `json:"from"`
	Verdict string   `json:"verdict"`
	Steps   []string `json:"steps"`
	To      []string `json:"to,omitempty"`
}

// client is the source of a connection.
type client struct {
	addr  netip.Addr
	iface string
}

// parseClient parses ADDRESS or, if interfaces identify pods, ADDRESS%INTERFACE.
// An empty text is no client.
func parseClient(text string) (client, error) {
	if text == "" {
		return client{}, nil
	}
	addr, iface, _ := strings.Cut(text, "%")
	a, err := netip.ParseAddr(addr)
	if err != nil {
		return client{}, fmt.Errorf("from: %w", err)
	}
	return client{a.Unmap(), iface}, nil
}

// to follows a connection through the kernel's state as known by the loop. It
// returns nil if the address families differ.
func (c client) to(f proxier.Frontend, have proxier.State, h walk.Origin) *trace {
	if !c.addr.IsValid() || c.addr.Is4() != f.Addr.Addr().Is4() {
		return nil
	}
	if c.addr.IsLoopback() {
		h.Addrs = append(h.Addrs[:len(h.Addrs):len(h.Addrs)], c.addr)
	}
	out := walk.Walk(have, h, walk.Packet{Source: c.addr, Dest: f.Addr, Proto: f.Proto, Interface: c.iface})
	w := &trace{From: c.addr.String(), Verdict: out.Verdict.String()}
	for _, s := range out.Steps {
		w.Steps = append(w.Steps, s.String())
	}
	for _, e := range out.Endpoints {
		w.To = append(w.To, e.String())
	}
	return w
}
