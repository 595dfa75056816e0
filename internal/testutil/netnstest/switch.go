// SPDX-License-Identifier: Apache-2.0

package netnstest

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/testutil/needtest"
)

// In runs f in a network namespace. f starts no goroutine that uses the network, as that would be
// in another one.
func In(ns netns.NsHandle, f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // and never unlocked: the thread is not used again
		if err := netns.Set(ns); err != nil {
			done <- err
			return
		}
		done <- f()
	}()
	return <-done
}

// New returns a new network namespace, which exists until the test ends.
func New(t testing.TB) netns.NsHandle {
	t.Helper()
	needtest.Root(t)
	var ns netns.NsHandle
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // and never unlocked
		var err error
		ns, err = netns.New()
		done <- err
	}()
	if err := <-done; err != nil {
		t.Fatalf("create a network namespace as root: %v", err)
	}
	t.Cleanup(func() { _ = ns.Close() }) // with the last process of it the namespace ends
	return ns
}

// Switch connects machines.
type Switch struct{ bridge netns.NsHandle }

// Machine is a network namespace with the interface eth0 and an address of each IP family.
type Machine struct {
	netns.NsHandle
	Name string
	Own  []netip.Addr
}

// NewSwitch returns a switch with some machines, in the order of their names.
func NewSwitch(t testing.TB, names ...string) (Switch, []Machine) {
	t.Helper()
	s := Switch{New(t)}
	err := In(s.bridge, func() error {
		bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "switch"}}
		return errors.Join(netlink.LinkAdd(bridge), netlink.LinkSetUp(bridge))
	})
	var all []Machine
	for i, name := range names {
		m := Machine{New(t), name, []netip.Addr{netip.AddrFrom4([4]byte{192, 0, 2, byte(11 + i)}), netip.MustParseAddr(fmt.Sprintf("2001:db8::%d", 11+i))}}
		err = errors.Join(err, s.plug(m))
		all = append(all, m)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s, all
}

// plug connects a machine with the switch.
func (s Switch) plug(m Machine) error {
	err := In(s.bridge, func() error {
		bridge, err := netlink.LinkByName("switch")
		if err != nil {
			return err
		}
		port := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: m.Name, MasterIndex: bridge.Attrs().Index}, PeerName: "eth0", PeerNamespace: netlink.NsFd(m.NsHandle)}
		return errors.Join(netlink.LinkAdd(port), netlink.LinkSetUp(port))
	})
	return errors.Join(err, In(m.NsHandle, func() error {
		loopback, err := netlink.LinkByName("lo")
		if err != nil {
			return err
		}
		eth0, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		errs := []error{netlink.LinkSetUp(loopback), netlink.LinkSetUp(eth0)}
		for i, a := range m.Own {
			errs = append(errs, netlink.AddrAdd(eth0, &netlink.Addr{Flags: unix.IFA_F_NODAD,
				IPNet: &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask([]int{24, 64}[i], a.BitLen())}}))
		}
		return errors.Join(errs...)
	}))
}

// Cable cuts a machine off, or connects it again.
func (s Switch) Cable(name string, up bool) error {
	return In(s.bridge, func() error {
		port, err := netlink.LinkByName(name)
		if err != nil {
			return err
		}
		if up {
			return netlink.LinkSetUp(port)
		}
		return netlink.LinkSetDown(port)
	})
}
