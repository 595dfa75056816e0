// SPDX-License-Identifier: Apache-2.0

package underlay

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/vip"
	"github.com/muster-project/muster/internal/network/netdump"
	"github.com/muster-project/muster/templates"
)

// Uplink is the host's interface to the network of the machines. There the kernel answers ARP and
// ND requests for the addresses of the host's pods, and the host routes these to the pods' bridge.
type Uplink templates.Underlay

func (u Uplink) link() (netlink.Link, error) {
	link, _, err := vip.Linux{Own: u.Own}.Link()
	return link, err
}

// bridge returns the pods' bridge, or nil if there is none.
func bridge() (netlink.Link, error) {
	link, err := netlink.LinkByName(templates.PodBridge)
	var missing netlink.LinkNotFoundError
	if errors.As(err, &missing) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("find the pods' bridge %s: %w", templates.PodBridge, err)
	}
	return link, nil
}

// Serve makes an address of a pod reachable. It is no error if it is already.
func (u Uplink) Serve(a netip.Addr) error {
	uplink, err := u.link()
	if err != nil {
		return err
	}
	pods, err := bridge()
	if err == nil && pods == nil {
		err = fmt.Errorf("route %s to %s: there is no such link; muster-reconciler creates it", a, templates.PodBridge)
	}
	if err != nil {
		return err
	}
	// By default the kernel delays answers for others by up to 0.8 s (proxy_delay in arp(7)).
	if err := os.WriteFile(proxyDelay(familyOf(a), uplink.Attrs().Name), []byte("0"), 0o644); err != nil {
		return fmt.Errorf("set a kernel parameter: %w", err)
	}
	if err := netlink.RouteReplace(route(a, pods)); err != nil {
		return fmt.Errorf("route %s to %s: %w", a, templates.PodBridge, err)
	}
	if err := netlink.NeighSet(proxied(a, uplink)); err != nil {
		return fmt.Errorf("answer for %s on %s: %w", a, uplink.Attrs().Name, err)
	}
	return nil
}

func proxyDelay(f family, link string) string {
	return "/proc/sys/net/" + strings.ToLower(f.String()) + "/neigh/" + link + "/proxy_delay"
}

func route(a netip.Addr, bridge netlink.Link) *netlink.Route {
	return &netlink.Route{Dst: single(a), LinkIndex: bridge.Attrs().Index, Scope: netlink.SCOPE_LINK}
}

func proxied(a netip.Addr, uplink netlink.Link) *netlink.Neigh {
	return &netlink.Neigh{IP: a.AsSlice(), LinkIndex: uplink.Attrs().Index, Flags: netlink.NTF_PROXY}
}

func single(a netip.Addr) *net.IPNet {
	return &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(a.BitLen(), a.BitLen())}
}

// Release undoes Serve. It is no error if an address is not served.
func (u Uplink) Release(all ...netip.Addr) error {
	uplink, err := u.link()
	if err != nil {
		return err
	}
	pods, err := bridge()
	if err != nil {
		return err
	}
	var errs []error
	for _, a := range all {
		if err := netlink.NeighDel(proxied(a, uplink)); err != nil && !errors.Is(err, unix.ENOENT) {
			errs = append(errs, fmt.Errorf("answer no more for %s on %s: %w", a, uplink.Attrs().Name, err))
		}
		if pods == nil { // and its routes with it
			continue
		}
		if err := netlink.RouteDel(route(a, pods)); err != nil && !errors.Is(err, unix.ESRCH) {
			errs = append(errs, fmt.Errorf("delete the route of %s: %w", a, err))
		}
	}
	return errors.Join(errs...)
}

// ReleaseAll undoes all that Serve has done on this host.
func (u Uplink) ReleaseAll() error {
	uplink, err := u.link()
	if err != nil {
		return err
	}
	served, err := u.Served()
	if err != nil {
		return err
	}
	errs := []error{u.Release(slices.Collect(maps.Keys(served))...)}
	for _, f := range []family{ipv4, ipv6} {
		delay, err := os.ReadFile(proxyDelay(f, "default"))
		if err == nil {
			err = os.WriteFile(proxyDelay(f, uplink.Attrs().Name), delay, 0o644)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a host may have no IPv6
			errs = append(errs, fmt.Errorf("restore a kernel parameter: %w", err))
		}
	}
	return errors.Join(errs...)
}

// Served returns the addresses for which the host answers, or to which it has a route. They are
// true if it does both. Some may be in no range of the configuration any more.
func (u Uplink) Served() (map[netip.Addr]bool, error) {
	uplink, err := u.link()
	if err != nil {
		return nil, err
	}
	all, err := routed()
	if err != nil {
		return nil, err
	}
	for _, family := range []int{unix.AF_INET, unix.AF_INET6} {
		entries, err := netdump.Whole(func() ([]netlink.Neigh, error) { return netlink.NeighProxyList(uplink.Attrs().Index, family) })
		if err != nil {
			return nil, fmt.Errorf("list the addresses for which %s answers: %w", uplink.Attrs().Name, err)
		}
		for _, e := range entries {
			a, _ := netip.AddrFromSlice(e.IP) // the kernel's have 4 or 16 bytes
			if _, has := all[a.Unmap()]; has || u.Network.Has(a.Unmap()) {
				all[a.Unmap()] = has
			}
		}
	}
	return all, nil
}

// routed returns the single addresses that have a route to the pods' bridge, each with false. No
// other program adds such routes.
func routed() (map[netip.Addr]bool, error) {
	all := map[netip.Addr]bool{}
	pods, err := bridge()
	if err != nil || pods == nil {
		return all, err
	}
	routes, err := netdump.Whole(func() ([]netlink.Route, error) { return netlink.RouteList(pods, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list the routes to %s: %w", templates.PodBridge, err)
	}
	for _, r := range routes {
		if a, ok := alone(r.Dst); ok {
			all[a] = false
		}
	}
	return all, nil
}

// alone returns the address of a network that has only one. Those of the pod network are larger.
func alone(n *net.IPNet) (netip.Addr, bool) {
	if n == nil {
		return netip.Addr{}, false
	}
	ones, bits := n.Mask.Size()
	a, ok := netip.AddrFromSlice(n.IP)
	return a.Unmap(), ok && ones == bits
}
