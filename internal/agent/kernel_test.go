// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/testutil/needtest"
	"github.com/muster-project/muster/internal/testutil/netnstest"
)

// podNetwork makes what flannel and the bridge plugin make.
func podNetwork(t *testing.T) bool {
	t.Helper()
	link := func(name, address string) {
		l := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: name}}
		if err := netlink.LinkAdd(l); err != nil {
			t.Errorf("add %s: %v", name, err)
			return
		}
		addr, err := netlink.ParseAddr(address)
		if err != nil {
			t.Error(err)
			return
		}
		if err := netlink.AddrAdd(l, addr); err != nil {
			t.Error(err)
		}
		if err := netlink.LinkSetUp(l); err != nil {
			t.Error(err)
		}
	}
	link("eth0", "10.0.0.21/24")
	link("cni0", "10.244.1.1/24")
	for _, dst := range []string{"10.244.2.0/24", "192.168.7.0/24"} {
		_, network, err := net.ParseCIDR(dst)
		if err != nil {
			t.Error(err)
			return false
		}
		if err := netlink.RouteAdd(&netlink.Route{Dst: network, Gw: net.IPv4(10, 0, 0, 22)}); err != nil {
			t.Errorf("add route %s: %v", dst, err)
		}
	}
	_, pods, err := net.ParseCIDR("10.244.0.0/16")
	if err != nil {
		t.Error(err)
		return false
	}
	if err := netlink.RouteAdd(&netlink.Route{Dst: pods, Type: unix.RTN_UNREACHABLE}); err != nil {
		t.Errorf("refuse %s: %v", pods, err)
	}
	return !t.Failed()
}

func TestLinux(t *testing.T) {
	netnstest.Run(t, func(t *testing.T) {
		var k agent.Linux
		if !podNetwork(t) {
			return
		}
		before, err := k.Network(t.Context())
		if err != nil {
			t.Error(err)
			return
		}
		slices.Sort(before)
		for _, want := range []string{"link cni0 bridge", "address 10.244.1.1/24 dev cni0", "route 10.244.2.0/24 via 10.0.0.22 dev eth0 ", "rule "} {
			if !slices.ContainsFunc(before, func(line string) bool { return strings.HasPrefix(line, want) }) {
				t.Errorf("no %q in\n%s", want, strings.Join(before, "\n"))
			}
		}
		again, err := k.Network(t.Context())
		slices.Sort(again)
		if diff := agent.Difference(before, again); err != nil || len(diff) > 0 {
			t.Errorf("asked twice: %v, %q", err, diff)
		}
		for range 2 { // the second time there is nothing left to do
			if err := k.DeleteRoutes([]netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}); err != nil {
				t.Error(err)
			}
			if err := k.DeleteLink("cni0"); err != nil {
				t.Error(err)
			}
		}
		after, err := k.Network(t.Context())
		slices.Sort(after)
		text := strings.Join(after, "\n")
		if err != nil || strings.Contains(text, "cni0") || strings.Contains(text, "10.244.") {
			t.Errorf("%v, left:\n%s", err, text)
		}
		if !strings.Contains(text, "route 192.168.7.0/24 via 10.0.0.22 ") || !strings.Contains(text, "link eth0 ") {
			t.Errorf("too much was taken away:\n%s", text)
		}
	})
}

// A TCP connection that is still closing keeps the namespace of a killed pod, and so its device, for over a minute.
func TestLinuxDeletesThePodsOfABridge(t *testing.T) {
	pods := netnstest.New(t)
	netnstest.Run(t, func(t *testing.T) {
		if !podNetwork(t) {
			return
		}
		bridge, err := netlink.LinkByName("cni0")
		if err != nil {
			t.Error(err)
			return
		}
		port := bridge.Attrs().Index
		for _, l := range []netlink.Link{
			&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "pod", MasterIndex: port}, PeerName: "eth0", PeerNamespace: netlink.NsFd(pods)},
			&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "other"}, PeerName: "eth1", PeerNamespace: netlink.NsFd(pods)},
			&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "uplink", MasterIndex: port}, PeerName: "local"},
		} {
			if err := netlink.LinkAdd(l); err != nil {
				t.Errorf("add %s: %v", l.Attrs().Name, err)
			}
		}
		if err := (agent.Linux{}).DeleteLink("cni0"); err != nil {
			t.Error(err)
		}
		for name, want := range map[string]bool{"cni0": false, "pod": false, "other": true, "uplink": true} {
			if _, err := netlink.LinkByName(name); (err == nil) != want {
				t.Errorf("%s exists: %t, want %t", name, err == nil, want)
			}
		}
	})
}

// A path where nothing is mounted is as wanted already.
func TestLinuxUnmountOfNothing(t *testing.T) {
	needtest.Root(t)
	dir := t.TempDir()
	for _, path := range []string{dir, dir + "/gone"} {
		if err := (agent.Linux{}).Unmount(path); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
}
