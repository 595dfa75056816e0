// SPDX-License-Identifier: Apache-2.0

package reconciler

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/network/netdump"
	"github.com/muster-project/muster/templates"
)

// Linux is the kernel that this program runs on.
type Linux struct{}

var _ Kernel = Linux{}

func find(name string) (netlink.Link, error) {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return nil, fmt.Errorf("find link %s: %w", name, err)
	}
	return link, nil
}

// Link returns a link with its addresses.
func (Linux) Link(name string) (Link, error) {
	link, err := netlink.LinkByName(name)
	var missing netlink.LinkNotFoundError
	if errors.As(err, &missing) {
		return Link{}, nil
	}
	if err != nil {
		return Link{}, fmt.Errorf("find link %s: %w", name, err)
	}
	out := Link{Kind: link.Type(), Up: link.Attrs().Flags&net.FlagUp != 0}
	if index := link.Attrs().MasterIndex; index != 0 {
		if master, err := netlink.LinkByIndex(index); err == nil {
			out.Master = master.Attrs().Name
		}
	}
	addresses, err := netdump.Whole(func() ([]netlink.Addr, error) { return netlink.AddrList(link, netlink.FAMILY_ALL) })
	if err != nil {
		return Link{}, fmt.Errorf("list the addresses of %s: %w", name, err)
	}
	for _, a := range addresses {
		if p := prefix(a.IPNet); p.IsValid() && !p.Addr().IsLinkLocalUnicast() {
			out.Addresses = append(out.Addresses, p)
		}
	}
	return out, nil
}

// CreateBridge sets the MAC address explicitly. Otherwise the bridge would take
// that of one of its ports, and change it as pods come and go.
func (Linux) CreateBridge(name, mac string, mtu int) error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU = name, mtu
	if hardware, err := net.ParseMAC(mac); err == nil {
		attrs.HardwareAddr = hardware
	}
	if err := netlink.LinkAdd(&netlink.Bridge{LinkAttrs: attrs}); err != nil && !errors.Is(err, unix.EEXIST) {
		return err
	}
	link, err := find(name)
	if err != nil {
		return err
	}
	return errors.Join(netlink.LinkSetHardwareAddr(link, link.Attrs().HardwareAddr), netlink.LinkSetUp(link))
}

// DeleteLink deletes a link.
func (Linux) DeleteLink(name string) error {
	link, err := find(name)
	if err != nil {
		return err
	}
	return netlink.LinkDel(link)
}

// SetUp sets a link up.
func (Linux) SetUp(name string) error {
	link, err := find(name)
	if err != nil {
		return err
	}
	return netlink.LinkSetUp(link)
}

// Join makes a link a port of a bridge.
func (Linux) Join(name, bridge string) error {
	link, err := find(name)
	if err != nil {
		return err
	}
	master, err := find(bridge)
	if err != nil {
		return err
	}
	if err := netlink.LinkSetMaster(link, master); err != nil {
		return err
	}
	return netlink.LinkSetHairpin(link, true)
}

// AddAddress adds an address to a link; it is no error if the link has it.
func (Linux) AddAddress(name string, a netip.Prefix) error {
	link, err := find(name)
	if err != nil {
		return err
	}
	err = netlink.AddrAdd(link, &netlink.Addr{IPNet: ipNet(a)})
	if errors.Is(err, unix.EEXIST) {
		return nil
	}
	return err
}

// DeleteAddress removes an address from a link.
func (Linux) DeleteAddress(name string, a netip.Prefix) error {
	link, err := find(name)
	if err != nil {
		return err
	}
	return netlink.AddrDel(link, &netlink.Addr{IPNet: ipNet(a)})
}

// refusedMetric makes routes that refuse packets apply only without another one. It also tells
// muster's from an administrator's.
const refusedMetric = 4000

// Routes lists routes of the main table into the networks.
func (Linux) Routes(networks []netip.Prefix) ([]Route, error) {
	routes, err := netdump.Whole(func() ([]netlink.Route, error) { return netlink.RouteList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	names := map[int]string{}
	var all []Route
	for _, r := range routes {
		to := prefix(r.Dst)
		if !to.IsValid() || !inside(networks, to.Addr()) {
			continue
		}
		if r.Type == unix.RTN_UNREACHABLE && r.Priority == refusedMetric {
			all = append(all, Route{To: to, Refused: true})
		}
		if r.Type != unix.RTN_UNICAST {
			continue
		}
		if _, known := names[r.LinkIndex]; !known && r.LinkIndex != 0 {
			link, err := netlink.LinkByIndex(r.LinkIndex)
			if err != nil {
				continue // the link was just deleted, and the route with it
			}
			names[r.LinkIndex] = link.Attrs().Name
		}
		via, _ := netip.AddrFromSlice(r.Gw)
		all = append(all, Route{To: to, Via: via.Unmap(), Link: names[r.LinkIndex]})
	}
	return all, nil
}

// SetRoute sets a route with the attributes that flannel and the kernel use.
func (Linux) SetRoute(r Route) error {
	route := netlink.Route{Dst: ipNet(r.To)}
	if r.Link != "" {
		link, err := find(r.Link)
		if err != nil {
			return err
		}
		route.LinkIndex = link.Attrs().Index
	}
	switch {
	case r.Refused:
		route.Type, route.Priority = unix.RTN_UNREACHABLE, refusedMetric
	case !r.Via.IsValid():
		route.Scope, route.Protocol = netlink.SCOPE_LINK, unix.RTPROT_KERNEL
		if r.To.Addr().Is4() && r.Link == templates.PodBridge {
			route.Src = r.To.Addr().Next().AsSlice()
		}
	case r.Link != "":
		route.SetFlag(netlink.FLAG_ONLINK) // no link has the gateway's network
		fallthrough
	default:
		route.Gw = r.Via.AsSlice()
	}
	return netlink.RouteReplace(&route)
}

// DeleteRoute deletes a route; one that is not there is no error.
func (Linux) DeleteRoute(r Route) error {
	route := netlink.Route{Dst: ipNet(r.To), Gw: r.Via.AsSlice()}
	if r.Refused {
		route.Type, route.Priority = unix.RTN_UNREACHABLE, refusedMetric
	}
	err := netlink.RouteDel(&route)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	return err
}

// Direct decides as flannel does (pkg/ip/iface.go, DirectRouting).
func (Linux) Direct(a netip.Addr) (bool, error) {
	routes, err := netlink.RouteGet(a.AsSlice())
	return err == nil && len(routes) == 1 && routes[0].Gw == nil, err
}

// Neighbours lists the permanent entries of a link.
func (Linux) Neighbours(name string) ([]Neighbour, error) {
	link, err := find(name)
	if err != nil {
		return nil, err
	}
	var all []Neighbour
	for _, family := range []int{unix.AF_INET, unix.AF_INET6, unix.AF_BRIDGE} {
		entries, err := netdump.Whole(func() ([]netlink.Neigh, error) { return netlink.NeighList(link.Attrs().Index, family) })
		if err != nil {
			return nil, fmt.Errorf("list the neighbours of %s: %w", name, err)
		}
		for _, e := range entries {
			addr, ok := netip.AddrFromSlice(e.IP)
			if !ok || e.State&netlink.NUD_PERMANENT == 0 {
				continue
			}
			all = append(all, Neighbour{name, addr.Unmap(), strings.ToLower(e.HardwareAddr.String()), family == unix.AF_BRIDGE})
		}
	}
	return all, nil
}

// SetNeighbour sets entries as flannel does (pkg/backend/vxlan/device.go).
func (Linux) SetNeighbour(n Neighbour) error {
	link, err := find(n.Link)
	if err != nil {
		return err
	}
	mac, err := net.ParseMAC(n.MAC)
	if err != nil {
		return err
	}
	entry := netlink.Neigh{LinkIndex: link.Attrs().Index, State: netlink.NUD_PERMANENT, IP: n.Addr.AsSlice(), HardwareAddr: mac}
	if n.Tunnel {
		entry.Family, entry.Flags = unix.AF_BRIDGE, netlink.NTF_SELF
	} else {
		entry.Type = unix.RTN_UNICAST
	}
	return netlink.NeighSet(&entry)
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

// prefix converts a destination. That of a default route may be nil; then the
// result is invalid.
func prefix(n *net.IPNet) netip.Prefix {
	if n == nil {
		return netip.Prefix{}
	}
	addr, ok := netip.AddrFromSlice(n.IP)
	ones, _ := n.Mask.Size()
	if !ok {
		return netip.Prefix{}
	}
	return netip.PrefixFrom(addr.Unmap(), ones)
}

func inside(networks []netip.Prefix, a netip.Addr) bool {
	for _, n := range networks {
		if n.Contains(a) {
			return true
		}
	}
	return false
}
