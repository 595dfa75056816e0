// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// gateway is the node's end of every cable.
func gateway() netip.Addr { return netip.AddrFrom4([4]byte{169, 254, 0, 1}) }

// sources are the addresses from which the client connects. They are in podRange.
func sources() netip.Prefix { return netip.MustParsePrefix("10.254.0.0/16") }

// site is the network of one contender: a node, and two hosts on cables to it.
// One has the endpoints of the first Service, the other the client. Each is a
// network namespace, and lasts as long as this process.
type site struct {
	who      contender
	node     netns.NsHandle
	client   netns.NsHandle
	routes   *netlink.Handle // of the client
	source   netip.Addr      // of the client's next connections
	listener int             // of the endpoints
}

func newSite(who contender) (*site, error) {
	s := &site{who: who, source: sources().Addr()}
	var pods netns.NsHandle
	for _, ns := range []*netns.NsHandle{&s.node, &s.client, &pods} {
		err := onThread(func() (err error) {
			*ns, err = netns.New()
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("make a network namespace: %w", err)
		}
	}
	if err := inside(s.node, nodeLinks); err != nil {
		return nil, fmt.Errorf("give the node its address: %w", err)
	}
	if err := inside(s.node, func() error { return plug("pods", pods, initial(0)...) }); err != nil {
		return nil, fmt.Errorf("plug in the endpoints: %w", err)
	}
	if err := inside(s.node, s.plugClient); err != nil {
		return nil, fmt.Errorf("plug in the client: %w", err)
	}
	if err := inside(pods, s.listen); err != nil {
		return nil, fmt.Errorf("listen at the endpoints: %w", err)
	}
	return s, nil
}

// onThread runs f on a thread that ends afterwards, so f may change its namespace and priority.
func onThread(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		done <- f()
	}()
	return <-done
}

// inside runs f in a network namespace. Sockets and child processes that f creates stay there.
func inside(ns netns.NsHandle, f func() error) error {
	return onThread(func() error {
		if err := netns.Set(ns); err != nil {
			return err
		}
		return f()
	})
}

// target is where the client connects.
func (s *site) target() netip.AddrPort {
	if s.who == direct {
		return netip.AddrPortFrom(podAddr(0, 0, 0), endpointPort)
	}
	return netip.AddrPortFrom(vip(0), servicePort)
}

// listen opens the endpoints' port. Its connections end with a reset: connection tracking
// and IPVS forget them after 10 seconds instead of 120, and no socket stays in TIME_WAIT.
func (s *site) listen() (err error) {
	if s.listener, err = unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0); err != nil {
		return err
	}
	return errors.Join(
		unix.SetsockoptLinger(s.listener, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}),
		unix.Bind(s.listener, &unix.SockaddrInet4{Port: endpointPort}),
		unix.Listen(s.listener, unix.SOMAXCONN))
}

// plugClient connects the client to this namespace, and gives it all of sources.
func (s *site) plugClient() (err error) {
	if err := plug("client", s.client, clientAddr()); err != nil {
		return err
	}
	if s.routes, err = netlink.NewHandleAt(s.client, unix.NETLINK_ROUTE); err != nil {
		return err
	}
	const loopback = 1 // LOOPBACK_IFINDEX
	all := &net.IPNet{IP: sources().Addr().AsSlice(), Mask: net.CIDRMask(sources().Bits(), 32)}
	return errors.Join(
		netlink.RouteAdd(&netlink.Route{Dst: all, Gw: clientAddr().AsSlice()}),
		s.routes.RouteAdd(&netlink.Route{Dst: all, LinkIndex: loopback, Table: unix.RT_TABLE_LOCAL, Type: unix.RTN_LOCAL, Scope: netlink.SCOPE_HOST}))
}

// nextSource gives the client another address. With only one, its ports would repeat within
// seconds, and new connections would meet the entries of old ones.
func (s *site) nextSource() error {
	s.source = s.source.Next()
	return s.routes.RouteReplace(&netlink.Route{Gw: gateway().AsSlice(), Src: s.source.AsSlice()})
}

// nodeLinks gives this namespace a link with the node's address.
func nodeLinks() error {
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	// A bridge without ports serves as a dummy device, which not all kernels have.
	uplink := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "uplink"}}
	err = errors.Join(netlink.LinkSetUp(lo), netlink.LinkAdd(uplink))
	if err != nil {
		return err
	}
	subnet := &netlink.Addr{IPNet: &net.IPNet{IP: nodeAddr().AsSlice(), Mask: net.CIDRMask(24, 32)}}
	router := net.IPv4(192, 0, 2, 1)
	if err := errors.Join(netlink.AddrAdd(uplink, subnet), netlink.LinkSetUp(uplink)); err != nil {
		return err
	}
	if err := netlink.RouteAdd(&netlink.Route{LinkIndex: uplink.Index, Gw: router}); err != nil {
		return err
	}
	// Nodes forward; not every contender sees to it.
	return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o600)
}

// plug gives a namespace addresses, and a cable to this one.
func plug(name string, ns netns.NsHandle, addrs ...netip.Addr) error {
	cable := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: name}, PeerName: "eth0", PeerNamespace: netlink.NsFd(ns)}
	if err := netlink.LinkAdd(cable); err != nil {
		return err
	}
	if err := errors.Join(netlink.AddrAdd(cable, whole(gateway())), netlink.LinkSetUp(cable)); err != nil {
		return err
	}
	there, err := netlink.NewHandleAt(ns, unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer there.Close()
	eth, err := there.LinkByName("eth0")
	if err != nil {
		return err
	}
	lo, err := there.LinkByName("lo")
	if err != nil {
		return err
	}
	index := eth.Attrs().Index
	faults := []error{there.LinkSetUp(lo), there.LinkSetUp(eth)}
	for _, a := range addrs {
		faults = append(faults, there.AddrAdd(eth, whole(a)),
			netlink.RouteAdd(&netlink.Route{LinkIndex: cable.Index, Dst: whole(a).IPNet, Scope: netlink.SCOPE_LINK}))
	}
	faults = append(faults,
		there.RouteAdd(&netlink.Route{LinkIndex: index, Dst: whole(gateway()).IPNet, Scope: netlink.SCOPE_LINK}),
		there.RouteAdd(&netlink.Route{LinkIndex: index, Gw: gateway().AsSlice()}))
	return errors.Join(faults...)
}

func whole(a netip.Addr) *netlink.Addr {
	return &netlink.Addr{IPNet: &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(a.BitLen(), a.BitLen())}}
}
