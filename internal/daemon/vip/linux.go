// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ndp"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Linux puts addresses on the interface that has the host's own address.
//
// The kernel and other programs must not take them for the host's. IPv4 ones have
// the scope "host" and a mask of 32 bits: inet_select_addr (net/ipv4/devinet.c)
// chooses no such address for connections to other hosts, nor for masquerading.
// IPv6 ones are deprecated, which RFC 6724 chooses last. Both accept connections
// and are answered for by ARP and ND like any other.
type Linux struct {
	Own netip.Addr // the host's own address
}

// Hold adds the addresses, or renews them. The kernel removes them after lifetime, in whole seconds.
func (l Linux) Hold(addresses []netip.Addr, lifetime time.Duration) error {
	link, own, err := l.Link()
	if err != nil {
		return err
	}
	var errs []error
	for _, a := range addresses {
		if !inSubnet(a, own) {
			errs = append(errs, fmt.Errorf("add %s to %s: it is in none of the interface's subnets (%s), so clients could not reach it: correct api.vip in the inventory",
				a, link.Attrs().Name, prefixes(own)))
			continue
		}
		if err := netlink.AddrReplace(link, address(a, lifetime)); err != nil {
			errs = append(errs, fmt.Errorf("add %s to %s: %w", a, link.Attrs().Name, err))
		}
	}
	return errors.Join(errs...)
}

func address(a netip.Addr, lifetime time.Duration) *netlink.Addr {
	out := &netlink.Addr{
		IPNet:    &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(a.BitLen(), a.BitLen())},
		ValidLft: int(lifetime.Seconds()), PreferedLft: 0,
	}
	if a.Is4() {
		out.Scope = unix.RT_SCOPE_HOST
	} else {
		// Duplicate address detection would take a second, and would reject the
		// address while the previous host still has it.
		out.Flags = unix.IFA_F_NODAD
	}
	return out
}

// Holds reports whether the host has all of the addresses.
func (Linux) Holds(addresses []netip.Addr) (bool, error) {
	all, err := list()
	lacks := func(a netip.Addr) bool {
		return !slices.ContainsFunc(all, func(have netlink.Addr) bool { return addressOf(have) == a })
	}
	return err == nil && !slices.ContainsFunc(addresses, lacks), err
}

// Release removes the addresses from all interfaces. An address that no interface
// has is no error.
func (l Linux) Release(addresses []netip.Addr) error {
	all, err := list()
	if err != nil {
		return err
	}
	var errs []error
	for _, have := range all {
		for _, a := range addresses {
			if addressOf(have) != a {
				continue
			}
			link, err := netlink.LinkByIndex(have.LinkIndex)
			if err == nil {
				err = netlink.AddrDel(link, &have)
			}
			if err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) { // its lifetime was over
				errs = append(errs, fmt.Errorf("remove %s: %w", a, err))
			}
		}
	}
	return errors.Join(errs...)
}

// Announce enters this host's hardware address for the addresses in the neighbours'
// ARP and ND caches.
func (l Linux) Announce(addresses []netip.Addr) error {
	link, own, err := l.Link()
	if err != nil {
		return err
	}
	ifi, err := net.InterfaceByIndex(link.Attrs().Index)
	if err != nil {
		return err
	}
	var errs []error
	for _, a := range addresses {
		if a.Is4() {
			err = gratuitousARP(ifi, a)
		} else {
			err = unsolicitedAdvertisement(ifi, source(own, a), a)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("announce %s on %s: %w", a, ifi.Name, err))
		}
	}
	return errors.Join(errs...)
}

// gratuitousARP sends a request and a reply (RFC 5227, section 3): some devices
// learn only from one of them.
func gratuitousARP(ifi *net.Interface, a netip.Addr) error {
	client, err := arp.Dial(ifi)
	if err != nil {
		return err
	}
	defer client.Close()
	everyone := net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	for _, op := range []arp.Operation{arp.OperationRequest, arp.OperationReply} {
		p, err := arp.NewPacket(op, ifi.HardwareAddr, a, everyone, a)
		if err != nil {
			return err
		}
		if err := client.WriteTo(p, everyone); err != nil {
			return err
		}
	}
	return nil
}

// unsolicitedAdvertisement follows RFC 4861, section 7.2.6.
func unsolicitedAdvertisement(ifi *net.Interface, own, a netip.Addr) error {
	conn, _, err := ndp.Listen(ifi, ndp.Addr(own.String()))
	if err != nil {
		return err
	}
	defer conn.Close()
	return conn.WriteTo(&ndp.NeighborAdvertisement{
		Override: true, TargetAddress: a,
		Options: []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Target, Addr: ifi.HardwareAddr}},
	}, nil, netip.MustParseAddr("ff02::1"))
}

// Link returns the interface with the host's own address, and its subnets.
func (l Linux) Link() (netlink.Link, []netip.Prefix, error) {
	all, err := list()
	if err != nil {
		return nil, nil, err
	}
	for _, have := range all {
		if addressOf(have) != l.Own {
			continue
		}
		link, err := netlink.LinkByIndex(have.LinkIndex)
		if err != nil {
			return nil, nil, fmt.Errorf("find the interface of %s: %w", l.Own, err)
		}
		var own []netip.Prefix
		for _, a := range all {
			if bits, _ := a.Mask.Size(); a.LinkIndex == have.LinkIndex {
				own = append(own, netip.PrefixFrom(addressOf(a), bits))
			}
		}
		return link, own, nil
	}
	return nil, nil, fmt.Errorf("no interface has this host's own address %s: configure the interface, or correct the address in the inventory", l.Own)
}

func list() ([]netlink.Addr, error) {
	all, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) { // what is missing is seen a second later
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	return all, nil
}

func addressOf(a netlink.Addr) netip.Addr {
	addr, _ := netip.AddrFromSlice(a.IP) // an address of the kernel has 4 or 16 bytes
	return addr.Unmap()
}

func inSubnet(a netip.Addr, own []netip.Prefix) bool {
	for _, p := range own {
		if p.Addr() != a && p.Contains(a) {
			return true
		}
	}
	return false
}

// source is the address of the interface whose subnet has a.
func source(own []netip.Prefix, a netip.Addr) netip.Addr {
	for _, p := range own {
		if p.Addr() != a && p.Contains(a) {
			return p.Addr()
		}
	}
	return netip.IPv6Unspecified()
}

func prefixes(own []netip.Prefix) (text string) {
	for i, p := range own {
		if i > 0 {
			text += ", "
		}
		text += p.String()
	}
	return text
}
