// SPDX-License-Identifier: Apache-2.0

// Package pathmtu has what is needed to find the size of the largest packet that reaches an address.
package pathmtu

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"
)

// Interface returns the MTU of the interface that has an address, in the network of the current
// thread. That of the loopback is 65536 bytes, of which 9000 are enough.
func Interface(local net.Addr) (int, error) {
	addr, ok := local.(*net.UDPAddr)
	if !ok {
		return 0, fmt.Errorf("invalid UDP address %s", local)
	}
	links, err := net.Interfaces()
	if err != nil {
		return 0, err
	}
	for _, l := range links {
		addrs, err := l.Addrs()
		if err != nil {
			return 0, err
		}
		for _, a := range addrs {
			if n, ok := a.(*net.IPNet); ok && n.IP.Equal(addr.IP) {
				return min(l.MTU, 9000), nil
			}
		}
	}
	return 0, fmt.Errorf("no interface has %s", addr.IP)
}

// Route returns the MTU that the kernel assumes for an address, in the network of the current thread. It sends no packet.
func Route(to netip.Addr) (mtu int, err error) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 9)))
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	level, option := unix.IPPROTO_IP, unix.IP_MTU
	if to.Is6() {
		level, option = unix.IPPROTO_IPV6, unix.IPV6_MTU
	}
	var read error
	err = raw.Control(func(fd uintptr) { mtu, read = unix.GetsockoptInt(int(fd), level, option) })
	return mtu, errors.Join(err, read)
}

// DontFragment sets the flag on every packet of a socket, whatever path MTU the kernel has cached
// (IP_PMTUDISC_PROBE of ip(7)).
func DontFragment(socket syscall.Conn, six bool) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	var set error
	err = raw.Control(func(fd uintptr) {
		if six {
			set = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_PROBE)
		} else {
			set = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_PROBE)
		}
	})
	return errors.Join(err, set)
}

// Headers returns the size of the headers of IP and UDP.
func Headers(six bool) int {
	if six {
		return 40 + 8
	}
	return 20 + 8
}
