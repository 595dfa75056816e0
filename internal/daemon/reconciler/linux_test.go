// SPDX-License-Identifier: Apache-2.0

package reconciler_test

import (
	"errors"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/reconciler"
	"github.com/muster-project/muster/internal/testutil/netnstest"
	"github.com/muster-project/muster/inventory"
)

// What is given to a Linux kernel is read back as it was given: otherwise the
// reconciler would repair for ever.
func TestLinux(t *testing.T) {
	netnstest.Run(t, func(t *testing.T) {
		var k reconciler.Linux
		prefix, addr := netip.MustParsePrefix, netip.MustParseAddr
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Error(err)
			}
		}
		vxlan := &netlink.Vxlan{LinkAttrs: netlink.LinkAttrs{Name: "flannel.1"}, VxlanId: 1, Port: 8472}
		if err := netlink.LinkAdd(vxlan); errors.Is(err, unix.EOPNOTSUPP) {
			t.Logf("no vxlan in this kernel")
			return
		} else if err != nil {
			t.Errorf("add flannel.1: %v", err)
			return
		}
		check(k.AddAddress("flannel.1", prefix("10.244.1.0/32")))
		check(k.SetUp("flannel.1"))
		check(k.CreateBridge("eth0", "", 1500))
		check(k.AddAddress("eth0", prefix("10.0.0.21/24")))
		check(k.CreateBridge("cni0", "da:00:00:00:00:01", 1450))
		for range 2 {
			check(k.AddAddress("cni0", prefix("10.244.1.1/24")))
		}
		check(netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "veth1"}, PeerName: "pod"}))
		check(k.Join("veth1", "cni0"))
		for name, want := range map[string]reconciler.Link{
			"cni0":      {Kind: "bridge", Up: true, Addresses: []netip.Prefix{prefix("10.244.1.1/24")}},
			"flannel.1": {Kind: "vxlan", Up: true, Addresses: []netip.Prefix{prefix("10.244.1.0/32")}},
			"veth1":     {Kind: "veth", Master: "cni0"},
			"none":      {},
		} {
			got, err := k.Link(name)
			check(err)
			if got.Kind != want.Kind || got.Up != want.Up || got.Master != want.Master || !slices.Equal(got.Addresses, want.Addresses) {
				t.Errorf("link %s: got %+v, want %+v", name, got, want)
			}
		}
		routes := []reconciler.Route{
			{To: prefix("10.244.0.0/24"), Via: addr("10.0.0.11"), Link: "eth0"},
			{To: prefix("10.244.1.0/24"), Link: "cni0"},
			{To: prefix("10.244.2.0/24"), Via: addr("10.244.2.0"), Link: "flannel.1"},
		}
		pods := []netip.Prefix{prefix("10.244.0.0/16")}
		check(k.SetRoute(reconciler.Route{To: routes[0].To, Via: addr("10.0.0.99")}))
		for _, r := range routes {
			check(k.SetRoute(r))
		}
		got, err := k.Routes(pods)
		check(err)
		slices.SortFunc(got, func(a, b reconciler.Route) int { return a.To.Addr().Compare(b.To.Addr()) })
		if !slices.Equal(got, routes) {
			t.Errorf("routes: got %+v", got)
		}
		for range 2 {
			check(k.DeleteRoute(routes[0]))
		}
		neighbours := []reconciler.Neighbour{
			{Link: "flannel.1", Addr: addr("10.244.2.0"), MAC: "0a:00:00:00:00:03"},
			{Link: "flannel.1", Addr: addr("10.9.0.1"), MAC: "0a:00:00:00:00:03", Tunnel: true},
		}
		for _, n := range neighbours {
			check(k.SetNeighbour(n))
		}
		entries, err := k.Neighbours("flannel.1")
		check(err)
		for _, n := range neighbours {
			if !slices.Contains(entries, n) {
				t.Errorf("no %+v in %+v", n, entries)
			}
		}
		if direct, err := k.Direct(addr("10.0.0.11")); err != nil || !direct {
			t.Errorf("a host on the same network: %v, %v", direct, err)
		}
		check(k.DeleteAddress("cni0", prefix("10.244.1.1/24")))
		check(k.DeleteLink("cni0"))
	})
}

// The route that refuses packets stays beside the one that carries them, for both address families.
func TestLinuxRefuses(t *testing.T) {
	netnstest.Run(t, func(t *testing.T) {
		var k reconciler.Linux
		if err := k.CreateBridge("wg", "", 1420); err != nil {
			t.Error(err)
		}
		for _, network := range []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00:244::/48")} {
			carries, refuses := reconciler.Route{To: network, Link: "wg"}, reconciler.Route{To: network, Refused: true}
			for _, r := range []reconciler.Route{refuses, carries, refuses, carries} {
				if err := k.SetRoute(r); err != nil {
					t.Errorf("set %+v: %v", r, err)
				}
			}
			got, err := k.Routes([]netip.Prefix{network})
			if err != nil || len(got) != 2 || !slices.Contains(got, carries) || !slices.Contains(got, refuses) {
				t.Errorf("got %+v, %v", got, err)
			}
			for range 2 {
				if err := k.DeleteRoute(refuses); err != nil {
					t.Error(err)
				}
			}
			if got, err := k.Routes([]netip.Prefix{network}); err != nil || !slices.Equal(got, []reconciler.Route{carries}) {
				t.Errorf("after it was deleted: %+v, %v", got, err)
			}
		}
	})
}

func TestLinuxMasquerade(t *testing.T) {
	netnstest.Run(t, func(t *testing.T) {
		var k reconciler.Linux
		m := reconciler.Masquerade{
			Pods:     []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00:244::/48")},
			Underlay: []inventory.AddressRange{{First: netip.MustParseAddr("10.0.0.100"), Last: netip.MustParseAddr("10.0.0.199")}},
		}
		right := func(want bool) {
			t.Helper()
			if got, err := k.Masquerades(m); err != nil || got != want {
				t.Errorf("masquerades: %v, %v; want %v", got, err, want)
			}
		}
		right(false)
		for range 2 {
			if err := k.SetMasquerade(m); errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOENT) {
				t.Logf("no masquerading in this kernel: %v", err)
				return
			} else if err != nil {
				t.Error(err)
			}
			right(true)
		}
		if _, err := exec.LookPath("nft"); err != nil {
			return
		}
		// The thread's namespace is the child's.
		out, err := exec.Command("nft", "list", "table", "inet", "muster-pods").CombinedOutput()
		t.Logf("%s%v", out, err)
		for _, rule := range []string{
			"hook postrouting priority srcnat + 1;",
			`iifname "cni0" ip daddr 127.0.0.0/8 ct state new ct status ! dnat drop`,
			"ip saddr 10.244.0.0/16 ip daddr 10.0.0.100-10.0.0.199 accept",
			"ip saddr 10.244.0.0/16 ip daddr != 10.244.0.0/16 ip daddr != 224.0.0.0/4 masquerade fully-random",
			`oifname "flannel-wg" ip saddr != 10.244.0.0/16 masquerade fully-random`,
			`oifname "flannel-wg-v6" ip6 saddr != fd00:244::/48 masquerade fully-random`,
		} {
			if !strings.Contains(string(out), rule) {
				t.Errorf("no rule %s", rule)
			}
		}
		if out, err := exec.Command("nft", "flush", "chain", "inet", "muster-pods", "postrouting").CombinedOutput(); err != nil {
			t.Errorf("%s%v", out, err)
		}
		right(false)
		const rules = `table ip cni_hostport { chain hostports { tcp dport 80 dnat to 10.244.1.5:8080 comment "c0ffee"; }
			chain prerouting { type nat hook prerouting priority -100; jump hostports; }; }`
		if out, err := exec.Command("nft", rules).CombinedOutput(); err != nil {
			t.Errorf("%s%v", out, err)
		}
		have, err := k.HostPortRules()
		want := []reconciler.HostPortRule{{Chain: "hostports", Container: "c0ffee"}, {Chain: "prerouting"}}
		if err != nil || len(have) != 2 || !slices.Contains(have, want[0]) || !slices.Contains(have, want[1]) {
			t.Errorf("host ports: %+v, %v", have, err)
		}
	})
}

// What a comparison has repaired on a Linux kernel is right for the next one, for
// both address families: otherwise it would go on for ever.
func TestLinuxSettles(t *testing.T) {
	netnstest.Run(t, func(t *testing.T) {
		var k reconciler.Linux
		h := newTestNode(t)
		h.Kernel = k
		h.Config.Networks = append(h.Config.Networks, netip.MustParsePrefix("fd00:244::/48"))
		for i, n := range h.cluster.nodes {
			notes := n["metadata"].(map[string]any)["annotations"].(map[string]string)
			notes["flannel.alpha.coreos.com/public-ipv6"] = []string{"fd01::11", "fd01::21", "fd09::1"}[i]
			notes["flannel.alpha.coreos.com/backend-v6-data"] = `{"VNI":1,"VtepMAC":"0a:00:00:00:01:0` + string(rune('1'+i)) + `"}`
			n["spec"] = map[string]any{"podCIDRs": []string{
				n["spec"].(map[string]any)["podCIDR"].(string), "fd00:244:0:" + string(rune('0'+i)) + "::/64",
			}}
		}
		h.write("/run/flannel/subnet.env", "FLANNEL_SUBNET=10.244.1.1/24\nFLANNEL_IPV6_SUBNET=fd00:244:0:1::1/64\nFLANNEL_MTU=1450\n")
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Error(err)
			}
		}
		check(k.CreateBridge("eth0", "", 1500))
		check(k.AddAddress("eth0", netip.MustParsePrefix("10.0.0.21/24")))
		check(k.AddAddress("eth0", netip.MustParsePrefix("fd01::21/64")))
		check(netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP("10.0.0.1"), Dst: nil}))
		check(netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP("fd01::1"), Dst: nil}))
		for name, local := range map[string]string{"flannel.1": "10.0.0.21", "flannel-v6.1": "fd01::21"} {
			err := netlink.LinkAdd(&netlink.Vxlan{LinkAttrs: netlink.LinkAttrs{Name: name}, VxlanId: 1, Port: 8472, SrcAddr: net.ParseIP(local)})
			if errors.Is(err, unix.EOPNOTSUPP) {
				t.Logf("no vxlan in this kernel")
				return
			}
			check(err)
		}
		check(netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "veth1"}, PeerName: "pod"}))
		h.write(pod, strings.ReplaceAll(h.read(pod), "portMappings", "none"))
		check(h.Hear(t.Context()))
		h.Once(t.Context())
		first := h.report()
		h.Once(t.Context())
		second := h.report()
		if total(first) < 8 || total(second) != total(first) || len(second.Errors) > 0 {
			t.Errorf("first %+v\nthen %+v", first, second)
		}
	})
}
