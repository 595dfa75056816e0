// SPDX-License-Identifier: Apache-2.0

package ports

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/network/firewall"
	"github.com/muster-project/muster/inventory"
)

func TestWithoutEqualsMergeOfTheOthers(t *testing.T) {
	var all []netip.Addr
	for _, first := range []string{"10.0.0.250", "10.0.3.0", "fd00::f1"} {
		a := netip.MustParseAddr(first)
		for i := range 150 {
			if i != 20 && i != 22 {
				all = append(all, a)
			}
			a = a.Next()
		}
	}
	merged := firewall.Merge(all)
	for _, a := range append(slices.Clone(all), netip.MustParseAddr("192.0.2.1")) {
		want := firewall.Merge(slices.DeleteFunc(slices.Clone(all), func(other netip.Addr) bool { return other == a }))
		if got := without(merged, a); !slices.Equal(got, want) {
			t.Fatalf("without %s: got %v, want %v", a, got, want)
		}
	}
}

func TestOnlyTheClusterReachesPodsAndServices(t *testing.T) {
	inv, err := inventory.Parse(strings.NewReader(`{apiVersion: muster/v1, cluster: a, kubernetes: 1.36.3,
network: {cni: underlay, underlay: {addresses: [10.0.0.128/28]}},
hosts: [{name: cp, address: 10.0.0.1, roles: [control-plane, etcd]}, {name: w, address: 10.0.0.2, roles: [worker]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	pod, service := inv.Network.Pods[0].Addr().Next(), inv.Network.Services[0].Addr().Next()
	host, outside, underlay := inv.Hosts[0].Address, netip.MustParseAddr("10.0.0.99"), netip.MustParseAddr("10.0.0.130")
	accepts := func(rules []firewall.Accept, from, to netip.Addr, translated bool) bool {
		return slices.ContainsFunc(rules, func(a firewall.Accept) bool {
			source := len(a.From) == 0 || slices.ContainsFunc(a.From, func(p netip.Prefix) bool { return p.Contains(from) })
			return source && (!a.To.IsValid() || a.To.Contains(to)) && a.Ports == "" && (translated || !a.Translated)
		})
	}
	for _, r := range []firewall.Rules{OfHosts(inv).All(inv.Hosts[1]), OfHosts(inv).Added(inv.Hosts[1])} {
		for name, c := range map[string]struct{ got, want bool }{
			"outside to a pod":           {accepts(r.Forward, outside, pod, false), false},
			"outside to a ClusterIP":     {accepts(r.Input, outside, service, false), false},
			"outside to a host port":     {accepts(r.Forward, outside, pod, true), true},
			"outside to an underlay pod": {accepts(r.Forward, outside, underlay, false), true},
			"a host to a pod":            {accepts(r.Forward, host, pod, false), true},
			"a host to a ClusterIP":      {accepts(r.Input, host, service, false), true},
			"a pod to a ClusterIP":       {accepts(r.Input, pod, service, false), true},
		} {
			if c.got != c.want {
				t.Errorf("%s: accepted is %t in\n%s", name, c.got, r)
			}
		}
	}
}
