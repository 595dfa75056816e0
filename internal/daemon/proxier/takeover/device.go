// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/network/netdump"
)

// findDevice reads kube-ipvs0 and which sockets are bound to its addresses.
func findDevice(r *Remains) error {
	link, err := deviceLink()
	if err != nil || link == nil {
		return err
	}
	r.Device = true
	if r.Addresses, err = addressesOf(link); err != nil {
		return err
	}
	if len(r.Addresses) == 0 {
		return nil
	}
	bound, err := boundAddresses()
	if err != nil {
		return err
	}
	for _, a := range r.Addresses {
		if _, ok := bound[a]; ok {
			r.Bound = append(r.Bound, a)
		}
	}
	return nil
}

// deviceLink returns kube-ipvs0, nil if it does not exist.
func deviceLink() (netlink.Link, error) {
	link, err := netlink.LinkByName(device)
	var missing netlink.LinkNotFoundError
	if errors.As(err, &missing) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("find %s: %w", device, err)
	}
	return link, nil
}

// addressesOf lists the addresses of a link, or of the host if link is nil,
// without those that the kernel assigns to each link itself.
func addressesOf(link netlink.Link) ([]netip.Addr, error) {
	list, err := netdump.Whole(func() ([]netlink.Addr, error) { return netlink.AddrList(link, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	var addrs []netip.Addr
	for _, a := range list {
		if addr, ok := netip.AddrFromSlice(a.IP); ok && !addr.Unmap().IsLinkLocalUnicast() {
			addrs = append(addrs, addr.Unmap())
		}
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return addrs, nil
}

// boundAddresses returns the local addresses of this host's TCP connections. In
// ipvs mode the host's own connections to a Service have the Service's address as
// their source.
func boundAddresses() (map[netip.Addr]struct{}, error) {
	bound := map[netip.Addr]struct{}{}
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		sockets, err := netlink.SocketDiagTCP(family)
		if errors.Is(err, unix.ENOENT) {
			return nil, nil // a kernel without inet_diag
		}
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
			return nil, fmt.Errorf("list TCP sockets: %w", err)
		}
		for _, s := range sockets {
			addr, ok := netip.AddrFromSlice(s.ID.Source)
			if ok && s.State == tcpEstablished {
				bound[addr.Unmap()] = struct{}{}
			}
		}
	}
	return bound, nil
}

// tcpEstablished is the kernel's TCP_ESTABLISHED.
const tcpEstablished = 1

// clearDevice removes the addresses of kube-ipvs0 except those to keep. If none
// is left, it deletes the device unless keepDevice is set.
func clearDevice(keep func(netip.Addr) bool, keepDevice bool) error {
	link, err := deviceLink()
	if err != nil || link == nil {
		return err
	}
	addrs, err := addressesOf(link)
	if err != nil {
		return err
	}
	if !keepDevice && !slices.ContainsFunc(addrs, keep) {
		// This deletes all addresses at once, which matters if there are
		// thousands.
		if err := netlink.LinkDel(link); err != nil && !errors.Is(err, unix.ENODEV) {
			return fmt.Errorf("delete %s: %w", device, err)
		}
		return nil
	}
	for _, a := range addrs {
		if keep(a) {
			continue
		}
		addr := &netlink.Addr{IPNet: netlink.NewIPNet(a.AsSlice())}
		if err := netlink.AddrDel(link, addr); err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
			return fmt.Errorf("remove %s from %s: %w", a, device, err)
		}
	}
	return nil
}
