// SPDX-License-Identifier: Apache-2.0

package proxier

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
)

// hosts are addresses that no Service gets as an external or load balancer's
// one: those of nodes and of API servers. Whoever may write Services in one
// namespace could take the API or SSH away from every node with them
// (CVE-2020-8554), and no node would learn that the Service was deleted.
type hosts struct {
	known   map[string][]netip.Addr // by what has them
	taken   map[netip.Addr]string   // what has each of them
	changed bool                    // known is newer than taken
}

// apiServers is what has the addresses of the Service `kubernetes`, which the
// API servers write themselves.
const apiServers = "the API server"

// SetHost says which addresses a machine of the cluster has. None deletes it.
func (m *Model) SetHost(name string, addrs []netip.Addr) {
	if slices.Equal(m.hosts.known[name], addrs) {
		return
	}
	m.hosts.changed = true
	if len(addrs) == 0 {
		delete(m.hosts.known, name)
		return
	}
	m.hosts.known[name] = addrs
}

// setAPIServers follows the endpoints of the API itself. While its last server
// restarts there are none, and then its address must not become free.
func (m *Model) setAPIServers(s Slice) {
	if s.Name != kubernetes || len(s.Endpoints) == 0 {
		return
	}
	var addrs []netip.Addr
	for _, e := range s.Endpoints {
		addrs = append(addrs, e.Addr)
	}
	m.SetHost(apiServers, addrs)
}

// followHosts updates the owners of addresses, and marks the Services that get or
// lose an address.
func (m *Model) followHosts() {
	if !m.hosts.changed {
		return
	}
	old, taken := m.hosts.taken, map[netip.Addr]string{}
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(m.hosts.known))) {
		for _, a := range m.hosts.known[name] {
			taken[a] = name
		}
	}
	m.hosts.taken, m.hosts.changed = taken, false
	for name, s := range m.services {
		if slices.ContainsFunc(s.foreign(), func(a netip.Addr) bool { return (old[a] == "") != (taken[a] == "") }) {
			m.dirty[name] = struct{}{}
		}
	}
}

// foreign are the addresses of a Service that are not of the cluster's own
// making.
func (s Service) foreign() []netip.Addr { return slices.Concat(s.ExternalIPs, s.BalancerIPs) }

// free leaves out addresses that hosts have.
func (m *Model) free(addrs []netip.Addr) []netip.Addr {
	if !slices.ContainsFunc(addrs, func(a netip.Addr) bool { return m.hosts.taken[a] != "" }) {
		return addrs
	}
	return slices.DeleteFunc(slices.Clone(addrs), func(a netip.Addr) bool { return m.hosts.taken[a] != "" })
}

// faults are what a Service asks for and cannot have.
func (m *Model) faults(s Service) []string {
	list := slices.Clone(s.Faults)
	for _, a := range s.foreign() {
		if host := m.hosts.taken[a]; host != "" {
			list = append(list, fmt.Sprintf("the external address %s: it belongs to %s, and connections to it stay there", a, host))
		}
	}
	return list
}

// Free ends what a kernel does with external frontends on some addresses.
func Free(ctx context.Context, k Kernel, addrs []netip.Addr) error {
	have, err := k.Read(ctx)
	if err != nil {
		return err
	}
	taken := map[Frontend]bool{}
	for e := range have.Elements {
		if e.Set == SetCapture && slices.Contains(addrs, e.Prefix.Addr()) {
			taken[e.Frontend()] = true
		}
	}
	if len(taken) == 0 {
		return nil
	}
	want := have.Clone()
	maps.DeleteFunc(want.Servers, func(f Frontend, _ Server) bool { return taken[f] })
	maps.DeleteFunc(want.Elements, func(e Element, _ struct{}) bool {
		return taken[e.Frontend()] || e.Set == SetExternal && slices.Contains(addrs, e.Prefix.Addr())
	})
	if err := k.Apply(ctx, Diff(have, want, Everything(have, want), 0)); err != nil {
		return fmt.Errorf("free the API server's address from Services: %w", err)
	}
	return nil
}
