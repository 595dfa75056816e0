// SPDX-License-Identifier: Apache-2.0

package underlay

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// podLink is a pod's interface, in its network namespace.
type podLink struct {
	*netlink.Handle
	link netlink.Link
}

func enter(namespace, name string) (podLink, error) {
	ns, err := netns.GetFromPath(namespace)
	if err != nil {
		return podLink{}, fmt.Errorf("open the pod's network namespace: %w", &fs.PathError{Op: "open", Path: namespace, Err: err})
	}
	defer ns.Close()
	handle, err := netlink.NewHandleAt(ns, unix.NETLINK_ROUTE)
	if err != nil {
		return podLink{}, fmt.Errorf("enter the network namespace %s: %w", namespace, err)
	}
	link, err := handle.LinkByName(name)
	if err != nil {
		handle.Close()
		return podLink{}, fmt.Errorf("find the pod's interface %s: %w", name, err)
	}
	return podLink{handle, link}, nil
}

// replace replaces an address of the pod by one that has no network: all packets go to the
// gateway, which is the host.
func (p podLink) replace(old net.IPNet, gateway net.IP, a netip.Addr) error {
	address := &netlink.Addr{IPNet: single(a)}
	if a.Is6() {
		address.Flags = unix.IFA_F_NODAD // only the host is on the other end
	}
	host, ok := netip.AddrFromSlice(gateway)
	if !ok {
		return errors.New("it has no gateway")
	}
	index, source := p.link.Attrs().Index, net.IP(a.AsSlice())
	toHost := &netlink.Route{LinkIndex: index, Dst: single(host.Unmap()), Scope: netlink.SCOPE_LINK, Src: source}
	toAll := &netlink.Route{LinkIndex: index, Dst: &net.IPNet{IP: make(net.IP, len(source)), Mask: make(net.IPMask, len(source))}, Gw: gateway, Src: source}
	if err := p.AddrAdd(p.link, address); err != nil && !errors.Is(err, unix.EEXIST) {
		return err
	}
	if err := p.RouteReplace(toHost); err != nil {
		return fmt.Errorf("route to the host: %w", err)
	}
	if err := p.RouteReplace(toAll); err != nil {
		return fmt.Errorf("default route: %w", err)
	}
	return p.AddrDel(p.link, &netlink.Addr{IPNet: &old})
}

// disconnect deletes the pod's link. It is no error if that or the namespace does not exist.
func disconnect(namespace, name string) error {
	if namespace == "" {
		return nil
	}
	p, err := enter(namespace, name)
	var missing netlink.LinkNotFoundError
	if errors.Is(err, fs.ErrNotExist) || errors.As(err, &missing) {
		return nil
	}
	if err != nil {
		return err
	}
	defer p.Close()
	return p.LinkDel(p.link)
}
