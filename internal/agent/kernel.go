// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"github.com/vishvananda/netlink"

	"github.com/muster-project/muster/internal/network/netdump"
)

// Kernel is the state of a host that is not in files below host.Host.Root.
type Kernel interface {
	// Network lists links, addresses, routes and rules, one per line.
	Network(ctx context.Context) ([]string, error)
	// DeleteLink deletes a network interface. It returns nil if there is none.
	DeleteLink(name string) error
	// DeleteRoutes deletes the routes into the networks that have a gateway or refuse packets.
	DeleteRoutes(networks []netip.Prefix) error
	// Unmount detaches a mount point. It returns nil if path is not one.
	Unmount(path string) error
}

// Linux is the kernel that this program runs on.
type Linux struct{}

var _ Kernel = Linux{}

// Network reads the state over netlink.
func (Linux) Network(context.Context) ([]string, error) {
	links, err := netlink.LinkList()
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	names := make(map[int]string)
	var lines []string
	for _, l := range links {
		names[l.Attrs().Index] = l.Attrs().Name
		lines = append(lines, fmt.Sprintf("link %s %s", l.Attrs().Name, l.Type()))
	}
	addrs, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	for _, a := range addrs {
		lines = append(lines, fmt.Sprintf("address %s dev %s", a.IPNet, names[a.LinkIndex]))
	}
	routes, err := netlink.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{}, netlink.RT_FILTER_TABLE)
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	for _, r := range routes {
		lines = append(lines, fmt.Sprintf("route %s via %s dev %s table %d type %d src %s", r.Dst, ipText(r.Gw), names[r.LinkIndex], r.Table, r.Type, ipText(r.Src)))
	}
	rules, err := netlink.RuleList(netlink.FAMILY_ALL)
	if err != nil {
		return nil, fmt.Errorf("list rules: %w", err)
	}
	for _, r := range rules {
		lines = append(lines, fmt.Sprintf("rule %s", r))
	}
	return lines, nil
}

func ipText(ip net.IP) string {
	if ip == nil {
		return "-"
	}
	return ip.String()
}

// DeleteLink deletes a network interface by name. A bridge is deleted with the devices of its pods.
func (Linux) DeleteLink(name string) error {
	link, err := netlink.LinkByName(name)
	var missing netlink.LinkNotFoundError
	if errors.As(err, &missing) {
		return nil
	}
	if err == nil {
		err = deletePodPorts(link)
	}
	if err == nil {
		err = netlink.LinkDel(link)
	}
	if err != nil {
		return fmt.Errorf("delete link %s: %w", name, err)
	}
	return nil
}

// deletePodPorts deletes the ports of a bridge that lead into other network namespaces. They would end with
// these, but a TCP connection that is still closing keeps the namespace of a killed pod for over a minute.
func deletePodPorts(bridge netlink.Link) error {
	links, err := netdump.Whole(netlink.LinkList)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) { // the kernel is deleting the devices of other pods
		return fmt.Errorf("list its ports: %w", err)
	}
	for _, l := range links {
		port := l.Attrs()
		if l.Type() != "veth" || port.MasterIndex != bridge.Attrs().Index || port.NetNsID < 0 {
			continue
		}
		if err := netlink.LinkDel(l); err != nil && !errors.Is(err, syscall.ENODEV) {
			return fmt.Errorf("delete its port %s: %w", port.Name, err)
		}
	}
	return nil
}

// DeleteRoutes deletes routes of the main table.
func (Linux) DeleteRoutes(networks []netip.Prefix) error {
	routes, err := netlink.RouteList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return fmt.Errorf("list routes: %w", err)
	}
	var errs []error
	for _, r := range routes {
		if r.Dst == nil || r.Gw == nil && r.Type != syscall.RTN_UNREACHABLE || !within(networks, r.Dst.IP) {
			continue
		}
		if err := netlink.RouteDel(&r); err != nil {
			errs = append(errs, fmt.Errorf("delete route %s: %w", r.Dst, err))
		}
	}
	return errors.Join(errs...)
}

func within(networks []netip.Prefix, ip net.IP) bool {
	addr, ok := netip.AddrFromSlice(ip)
	return ok && slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(addr.Unmap()) })
}

// Unmount detaches lazily, as a process that is ending may still use a container's file
// system.
func (Linux) Unmount(path string) error {
	err := syscall.Unmount(path, syscall.MNT_DETACH)
	if err != nil && !errors.Is(err, syscall.EINVAL) && !errors.Is(err, syscall.ENOENT) {
		return fmt.Errorf("unmount %s: %w", path, err)
	}
	return nil
}
