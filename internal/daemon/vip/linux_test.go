// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/testutil/netnstest"
)

// The host's own connections come from its own address, whatever happens to the
// order of addresses: a DHCP client may remove the host's and add it again.
func TestSourceAddress(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, "host", "client")
	host, client := n.machines["host"], n.machines["client"]
	kernel := Linux{Own: host.Own[0]}
	n.must(netnstest.In(host.NsHandle, func() error { return kernel.Hold(shared, lifetime) }))
	again := func() error {
		eth0, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		for i, a := range host.Own {
			own := &netlink.Addr{Flags: unix.IFA_F_NODAD, IPNet: &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask([]int{24, 64}[i], a.BitLen())}}
			if err := netlink.AddrDel(eth0, own); err != nil {
				return err
			}
			if err := netlink.AddrAdd(eth0, own); err != nil {
				return err
			}
		}
		return nil
	}
	for _, change := range []func() error{func() error { return nil }, again} {
		n.must(netnstest.In(host.NsHandle, change))
		for i, to := range client.Own {
			n.must(netnstest.In(host.NsHandle, func() error {
				conn, err := net.Dial("udp", netip.AddrPortFrom(to, 9).String())
				if err != nil {
					return err
				}
				defer conn.Close()
				if from := conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr(); from != host.Own[i] {
					t.Errorf("connections to %s come from %s, want %s", to, from, host.Own[i])
				}
				return nil
			}))
		}
	}
}

func TestAddressesExpire(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, "host")
	host := n.machines["host"]
	kernel := Linux{Own: host.Own[0]}
	has := func(a netip.Addr) bool { return slices.Contains(n.holders(a), "host") }
	hold := func(addresses []netip.Addr) error { return kernel.Hold(addresses, lifetime) }
	for _, do := range []func([]netip.Addr) error{hold, hold, kernel.Announce, kernel.Release, kernel.Release, hold} {
		n.must(netnstest.In(host.NsHandle, func() error { return do(shared) }))
	}
	for _, a := range shared {
		if !has(a) {
			t.Errorf("%s is not there", a)
		}
	}
	for _, a := range shared {
		n.until("without "+a.String(), func() bool { return !has(a) })
	}
	n.must(netnstest.In(host.NsHandle, func() error {
		stray := []netip.Addr{netip.MustParseAddr("198.51.100.1")}
		if err := kernel.Hold(stray, lifetime); err == nil || !strings.Contains(err.Error(), "none of the interface's subnets (192.0.2.11/24, ") {
			t.Errorf("an address of another subnet: %v", err)
		}
		if err := (Linux{Own: stray[0]}).Hold(shared, lifetime); err == nil || !strings.Contains(err.Error(), "no interface has this host's own address 198.51.100.1") {
			t.Errorf("a host without its address: %v", err)
		}
		return nil
	}))
}
