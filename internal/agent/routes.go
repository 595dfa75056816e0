// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/protocol"
)

// facts returns the facts of package facts, with the routes, which are in no file, and
// with the delays to the other members of etcd, if there are any.
func (a *Agent) facts(ctx context.Context, members []protocol.Port) facts.Facts {
	f := facts.Gather(ctx, a.Host)
	f.Unconfirmed = a.trial().State != ""
	if len(members) > 0 {
		var err error
		if f.Delays, err = measureDelays(ctx, a.Host, members); err != nil {
			f.Problems = append(f.Problems, err.Error())
		}
	}
	all, err := routes()
	if f.Routes = all; err != nil {
		f.Problems = append(f.Problems, err.Error())
	}
	return f
}

// rejecting has the types of routes that drop or reject packets, with the names that
// `ip route` uses.
var rejecting = map[int]string{unix.RTN_BLACKHOLE: "blackhole", unix.RTN_UNREACHABLE: "unreachable", unix.RTN_PROHIBIT: "prohibit"}

// routes lists the host's routes of all tables, as a VPN may have its own. It leaves out
// default routes and the host's own addresses.
func routes() ([]facts.Route, error) {
	all, err := netlink.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{}, netlink.RT_FILTER_TABLE)
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	links, err := netlink.LinkList()
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	names := make(map[int]string)
	for _, l := range links {
		names[l.Attrs().Index] = l.Attrs().Name
	}
	var found []facts.Route
	for _, r := range all {
		if r.Dst == nil || r.Type != unix.RTN_UNICAST && rejecting[r.Type] == "" {
			continue
		}
		addr, ok := netip.AddrFromSlice(r.Dst.IP)
		ones, _ := r.Dst.Mask.Size()
		if addr = addr.Unmap(); !ok || ones == 0 || addr.IsLinkLocalUnicast() || addr.IsMulticast() {
			continue
		}
		route := facts.Route{To: netip.PrefixFrom(addr, ones), Device: cmp.Or(rejecting[r.Type], names[r.LinkIndex])}
		if r.Gw != nil {
			route.Via = r.Gw.String()
		}
		found = append(found, route)
	}
	slices.SortFunc(found, func(a, b facts.Route) int {
		return cmp.Or(a.To.Compare(b.To), cmp.Compare(a.Device, b.Device))
	})
	return slices.Compact(found), nil
}
