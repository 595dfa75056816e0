// SPDX-License-Identifier: Apache-2.0

package underlay

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/network/netdump"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/templates"
)

// probeTimeout is how long others have to answer for an address. On one network segment that takes
// about a millisecond.
const probeTimeout = 200 * time.Millisecond

// Unused returns an error if a machine or another pod of this host answers for an address. That may
// be the pod's former host, which was taken for dead, or a machine that has nothing to do with the
// cluster. The host forgets the hardware addresses of former pods with these addresses.
func (u Uplink) Unused(ctx context.Context, all []netip.Addr) error {
	uplink, err := u.link()
	if err != nil {
		return err
	}
	links := []netlink.Link{uplink}
	if pods, err := bridge(); err != nil {
		return err
	} else if pods != nil {
		links = append(links, pods)
	}
	for _, link := range links {
		forget(link, all)
		for _, a := range all {
			if err := netlink.NeighSet(question(link, a)); err != nil {
				return fmt.Errorf("find out whether %s is in use: %w", a, err)
			}
		}
	}
	if !poll.Sleep(ctx, probeTimeout) {
		return context.Cause(ctx)
	}
	var errs []error
	for _, link := range links {
		errs = append(errs, answered(link, all))
		forget(link, all)
	}
	return errors.Join(errs...)
}

// question has the kernel find the hardware address of a neighbour.
func question(link netlink.Link, a netip.Addr) *netlink.Neigh {
	return &netlink.Neigh{IP: a.AsSlice(), LinkIndex: link.Attrs().Index, Flags: netlink.NTF_USE}
}

func forget(link netlink.Link, all []netip.Addr) {
	for _, a := range all {
		_ = netlink.NeighDel(question(link, a)) // in most cases there is no entry
	}
}

func answered(link netlink.Link, all []netip.Addr) error {
	var errs []error
	for _, a := range all {
		family := unix.AF_INET
		if a.Is6() {
			family = unix.AF_INET6
		}
		entries, err := netdump.Whole(func() ([]netlink.Neigh, error) { return netlink.NeighList(link.Attrs().Index, family) })
		errs = append(errs, err)
		for _, e := range entries {
			if used, _ := netip.AddrFromSlice(e.IP); used.Unmap() != a || e.State&(netlink.NUD_REACHABLE|netlink.NUD_STALE|netlink.NUD_DELAY) == 0 {
				continue
			}
			if link.Attrs().Name == templates.PodBridge {
				errs = append(errs, fmt.Errorf("%s is used by another pod of this host, which has to end first", a))
				continue
			}
			errs = append(errs, fmt.Errorf("%s is in use by the machine with the MAC address %s: stop the pod there, or turn the machine off; "+
				"if the machine is not part of this cluster, remove the address from network.underlay.addresses in the inventory", a, e.HardwareAddr))
		}
	}
	return errors.Join(errs...)
}
