// SPDX-License-Identifier: Apache-2.0

package proxier_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/daemon/proxier"
	"github.com/muster-project/muster/internal/daemon/proxier/proxiertest"
)

// apiSlice is what the API servers write of themselves.
func apiSlice(addrs ...string) proxier.Slice {
	name := proxier.Name{Namespace: "default", Name: "kubernetes"}
	s := proxier.Slice{Name: name, Service: name}
	for _, a := range addrs {
		s.Endpoints = append(s.Endpoints, proxier.Endpoint{Addr: netip.MustParseAddr(a), Ready: true})
	}
	return s
}

func TestHostAddressesRefused(t *testing.T) {
	m := ready(proxier.Config{})
	addr := netip.MustParseAddr
	s := web("10.96.0.7")
	s.Ports[0].NodePort = 0
	s.ExternalIPs = []netip.Addr{nodeAddr, addr("192.0.2.2"), addr("198.51.100.1")}
	s.BalancerIPs = []netip.Addr{addr("192.0.2.3"), addr("192.0.2.4")}
	m.SetService(s)
	served := func(what string, want ...string) {
		t.Helper()
		m.Update()
		var got []string
		for f := range m.Want().Servers {
			if f.Addr.Addr() != s.ClusterIPs[0] {
				got = append(got, f.Addr.Addr().String())
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%s: served on %v, want %v", what, got, want)
		}
		if faults := m.Survey().Faults; len(faults) != 5-len(want) {
			t.Errorf("%s: %d addresses are not served, and the faults are %v", what, 5-len(want), faults)
		}
	}
	served("only the own node is known", "192.0.2.2", "192.0.2.3", "192.0.2.4", "198.51.100.1")
	m.SetHost("node w-2", []netip.Addr{addr("192.0.2.2")})
	m.SetSlice(apiSlice("192.0.2.3"))
	m.SetHost("the API server's balancer", []netip.Addr{addr("192.0.2.4")})
	served("all hosts are known", "198.51.100.1")
	if what := m.Survey().Faults[0].What; !strings.Contains(what, "192.0.2.1: it belongs to this node") {
		t.Errorf("told: %s", what)
	}
	m.SetSlice(apiSlice())
	served("the last API server restarts", "198.51.100.1")
	m.SetHost("node w-2", nil)
	served("a node is gone", "192.0.2.2", "198.51.100.1")
}

// An earlier version gave the API server's address to a Service.
func TestFree(t *testing.T) {
	m := ready(proxier.Config{})
	api, other := netip.MustParseAddr("192.0.2.3"), netip.MustParseAddr("198.51.100.1")
	s := web("10.96.0.7")
	s.ExternalIPs = []netip.Addr{api, other}
	m.SetService(s)
	m.SetSlice(slice("web-1", endpoint("10.244.0.2", "here")))
	m.Update()
	k := &proxiertest.Kernel{}
	if err := k.Prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	apply := func(want proxier.State) {
		t.Helper()
		have := k.State()
		if err := k.Apply(t.Context(), proxier.Diff(have, want, proxier.Everything(have, want), 0)); err != nil {
			t.Fatal(err)
		}
	}
	apply(m.Want())
	m.SetHost("the API server", []netip.Addr{api})
	m.Update()
	for range 2 {
		if err := proxier.Free(t.Context(), k, []netip.Addr{api}); err != nil {
			t.Fatal(err)
		}
		if got, want := k.String(), m.Want().String(); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

// randomExternal gives Services few addresses, so that they meet.
func randomExternal(r *rand.Rand, s *proxier.Service) {
	for _, list := range []*[]netip.Addr{&s.ExternalIPs, &s.BalancerIPs} {
		for range r.IntN(3) {
			*list = append(*list, netip.AddrFrom4([4]byte{198, 51, 100, byte(r.IntN(3))}))
		}
	}
	for range r.IntN(3) {
		s.SourceRanges = append(s.SourceRanges, netip.PrefixFrom(netip.AddrFrom4([4]byte{203, byte(r.IntN(2)), 0, 0}), 16))
	}
	slices.SortFunc(s.SourceRanges, func(a, b netip.Prefix) int { return a.Addr().Compare(b.Addr()) })
	s.SourceRanges = slices.Compact(s.SourceRanges)
	if r.IntN(3) == 0 {
		s.HealthPort = uint16(32000 + r.IntN(3))
		s.Tuning.Weights = []proxier.WeightRule{{Node: "node-1", Weight: uint32(r.IntN(3))}}
	}
}

// stepHost gives a host addresses that Services ask for, or none.
func (w *world) stepHost(r *rand.Rand) {
	name := fmt.Sprint("node-", r.IntN(2))
	addrs := make([]netip.Addr, r.IntN(3))
	for i := range addrs {
		addrs[i] = netip.AddrFrom4([4]byte{198, 51, 100, byte(r.IntN(3))})
	}
	w.hosts[name] = addrs
	w.last = func(m *proxier.Model) { m.SetHost(name, addrs) }
}
