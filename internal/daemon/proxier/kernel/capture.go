// SPDX-License-Identifier: Apache-2.0

package kernel

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// External addresses of Services are not addresses of this host: it does not
// answer ARP for them, and their other ports are elsewhere. Packets to a frontend
// on one of them carry markCapture, and a rule
//
//	fwmark 0x1000/0x1000 lookup 109
//
// sends those to a table in which only these addresses are local. With
// src_valid_mark (Tailscale, wg-quick), and in firewalls that filter by reverse
// path, the route back to the client is looked up with the same mark, and must be
// found in the tables after this one.
const (
	captureTable    = 109
	capturePriority = 50 // before policy rules of CNI plugins that match sources
)

func captureRule(family int) *netlink.Rule {
	mask := uint32(markCapture)
	r := netlink.NewRule()
	r.Family, r.Priority, r.Table, r.Mark, r.Mask, r.Protocol = family, capturePriority, captureTable, markCapture, &mask, routeProtocol
	return r
}

func captureRoute(external netip.Addr) *netlink.Route {
	r := localRoute(netip.PrefixFrom(external, external.BitLen()), netip.Addr{})
	r.Table = captureTable
	return r
}

// prepareRule adds the rule for both families.
func prepareRule() error {
	return forFamilies(func(family int) error {
		if err := netlink.RuleAdd(captureRule(family)); err != nil && !errors.Is(err, unix.EEXIST) {
			return fmt.Errorf("add rule fwmark %#x lookup %d: %w", markCapture, captureTable, err)
		}
		return nil
	})
}

// prepareCapture sets the routes to the external addresses in the packet filter,
// and deletes others.
func prepareCapture() error {
	external, err := readExternal()
	if err != nil {
		return err
	}
	routes, err := captureRoutes()
	if err != nil {
		return err
	}
	for _, r := range routes {
		if _, right := external[destination(r)]; right {
			delete(external, destination(r))
		} else if err := deleteCaptureRoute(&r); err != nil {
			return err
		}
	}
	return addCaptureRoutes(external)
}

// captureRoutes lists muster's routes in captureTable.
func captureRoutes() ([]netlink.Route, error) {
	filter := &netlink.Route{Table: captureTable, Protocol: routeProtocol}
	return listRoutes(netlink.FAMILY_ALL, filter, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_PROTOCOL)
}

// destination returns the single address of a route, or the zero Addr.
func destination(r netlink.Route) netip.Addr {
	if r.Dst == nil {
		return netip.Addr{}
	}
	if ones, bits := r.Dst.Mask.Size(); ones != bits {
		return netip.Addr{}
	}
	a, _ := netip.AddrFromSlice(r.Dst.IP)
	return a.Unmap()
}

func addCaptureRoutes(external map[netip.Addr]struct{}) error {
	for a := range external {
		if err := netlink.RouteReplace(captureRoute(a)); err != nil {
			return fmt.Errorf("add route local %s in table %d: %w", a, captureTable, err)
		}
	}
	return nil
}

func deleteCaptureRoute(r *netlink.Route) error {
	if err := netlink.RouteDel(r); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("delete route %s in table %d: %w", r.Dst, captureTable, err)
	}
	return nil
}

// followExternal updates the routes for a change of the sets. Call it before a
// change that adds addresses, and after one that removes them.
func followExternal(changes []proxier.SetChange, del bool) error {
	added := map[netip.Addr]struct{}{}
	for _, c := range changes {
		if c.Element.Set != proxier.SetExternal || c.Del != del {
			continue
		}
		if !del {
			added[c.Element.Prefix.Addr()] = struct{}{}
		} else if err := deleteCaptureRoute(captureRoute(c.Element.Prefix.Addr())); err != nil {
			return err
		}
	}
	return addCaptureRoutes(added)
}

// readExternal returns the addresses of SetExternal.
func readExternal() (map[netip.Addr]struct{}, error) {
	c, err := dialNFT()
	if err != nil {
		return nil, err
	}
	all := map[netip.Addr]struct{}{}
	for _, v4 := range []bool{true, false} {
		list, err := readSet(c, proxier.SetExternal, v4)
		if err != nil {
			return nil, err
		}
		for _, e := range list {
			all[e.Prefix.Addr()] = struct{}{}
		}
	}
	return all, nil
}

// deleteCapture removes the rule and the routes.
func deleteCapture() error {
	err := forFamilies(func(family int) error {
		if err := netlink.RuleDel(captureRule(family)); err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("delete rule fwmark %#x lookup %d: %w", markCapture, captureTable, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	routes, err := captureRoutes()
	if err != nil {
		return err
	}
	for _, r := range routes {
		if err := deleteCaptureRoute(&r); err != nil {
			return err
		}
	}
	return nil
}

// forFamilies omits IPv6 on a host without it.
func forFamilies(do func(family int) error) error {
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		err := do(family)
		if family == netlink.FAMILY_V6 && (errors.Is(err, unix.EAFNOSUPPORT) || errors.Is(err, unix.EOPNOTSUPP)) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}
