// SPDX-License-Identifier: Apache-2.0

//go:build kernel

package kernel

import (
	"bufio"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/proxier"
	"github.com/muster-project/muster/internal/daemon/proxier/healthcheck"
)

// from asks from one address and port.
func (h *host) from(own netip.AddrPort, network, addr string) (got answer, err error) {
	h.in(func() {
		d := net.Dialer{Timeout: patience, LocalAddr: net.TCPAddrFromAddrPort(own)}
		if network == "udp" {
			d.LocalAddr = net.UDPAddrFromAddrPort(own)
		}
		var c net.Conn
		if c, err = d.Dial(network, addr); err != nil {
			return
		}
		defer c.Close()
		if t, ok := c.(*net.TCPConn); ok {
			defer t.SetLinger(0) // else the port is taken for a minute
		}
		s := newSession(c)
		if network == "udp" {
			fmt.Fprintln(s, "hello")
		}
		got, err = s.hear()
	})
	return got, err
}

// A program of the node connects from a port that is a NodePort. The answers
// are its own, whoever gives them, and the Service goes on.
func TestConnectionsFromANodePort(t *testing.T) {
	c := newCluster(t)
	must(t, os.WriteFile("/proc/sys/net/ipv6/conf/all/forwarding", []byte("1"), 0o644))
	outside6 := netip.MustParseAddr("2001:db8:9::9")
	c.outside.connectAgain(t, netip.MustParseAddr("2001:db8:9::1"), outside6)
	c.outside.serve(t, 9090)
	c.node.serveAt(t, "192.0.2.1:9091")
	c.service(func(s *proxier.Service) { s.ClusterIPs = append(s.ClusterIPs, netip.MustParseAddr("fd00:96::7")) }, podA)
	own, own6 := netip.AddrPortFrom(nodeIP, 30080), netip.AddrPortFrom(nodeIP6, 30080)
	for _, network := range []string{"tcp", "udp"} {
		for _, to := range []struct {
			own      netip.AddrPort
			addr, by string
		}{
			{own, "198.51.100.9:9090", "outside"},
			{own, "192.0.2.1:9091", "node"},
			{own, "10.244.0.3:8080", "b"},
			{own, byClusterIP, "a"},
			{own6, "[2001:db8:9::9]:9090", "outside"},
		} {
			if got, err := c.node.from(to.own, network, to.addr); err != nil || got.by != to.by {
				t.Errorf("%s -> %s %s: %v, %v, want %s", to.own, network, to.addr, got, err, to.by)
			}
			c.wants(c.outside, network, byNodePort, "a")
		}
	}
}

// A router sends whatever is for an announced address. What no Service has
// there is refused, and not sent back to the router.
func TestAnnouncedAddressWithoutPort(t *testing.T) {
	c := newCluster(t)
	must(t, os.WriteFile("/proc/sys/net/ipv4/icmp_ratelimit", []byte("0"), 0o644))
	c.defaultRoute() // `outside` is the router
	c.service(balanced, podA)
	for _, network := range []string{"tcp", "udp"} {
		c.wants(c.outside, network, byExternal, "a")
		c.refused(c.outside, network, external+":81")
	}
}

// No Service gets an address of a node or an API server (CVE-2020-8554).
func TestAddressesOfHostsStayTheirs(t *testing.T) {
	c := newCluster(t)
	other, api := netip.MustParseAddr("203.0.113.77"), netip.MustParseAddr("203.0.113.78")
	c.remote.connectAgain(t, nodeTo, other, api)
	c.node.serveAt(t, "192.0.2.1:80")
	c.remote.serve(t, 80)
	c.inbox.Host("node other", []netip.Addr{other})
	c.inbox.Slice(proxier.Slice{
		Name: proxier.Name{Namespace: "default", Name: "kubernetes"}, Service: proxier.Name{Namespace: "default", Name: "kubernetes"},
		Endpoints: []proxier.Endpoint{{Addr: api, Ready: true}},
	})
	c.service(func(s *proxier.Service) {
		s.ExternalIPs, s.BalancerIPs = []netip.Addr{nodeIP, other}, []netip.Addr{api}
	}, podA)
	for _, from := range []*host{c.client, c.node, c.outside} {
		c.wants(from, "tcp", "192.0.2.1:80", "node")
		c.wants(from, "tcp", "203.0.113.77:80", "remote")
		c.wants(from, "tcp", "203.0.113.78:80", "remote")
		c.wants(from, "tcp", byNodePort, "a")
	}
}

// Load balancers probe a node's address or their own.
func TestHealthChecksOnEveryAddress(t *testing.T) {
	c := newCluster(t)
	c.defaultRoute()
	const port = 31999
	servers := &healthcheck.Servers{}
	go servers.Run(t.Context())
	servers.Sync([]netip.Addr{netip.IPv4Unspecified()}, map[uint16]healthcheck.Check{port: {Local: 1}})
	c.service(func(s *proxier.Service) { balanced(s); s.ExternalLocal, s.HealthPort = true, port }, podA)
	for _, from := range []*host{c.outside, c.client, c.node} {
		for _, addr := range []string{nodeIP.String(), podSide.String(), external} {
			if line, err := from.get(fmt.Sprintf("%s:%d", addr, port)); err != nil || !strings.Contains(line, " 200 ") {
				t.Errorf("%s -> %s:%d: %q, %v, want 200", from.name, addr, port, line, err)
			}
		}
	}
}

// get asks for / and returns the first line of the answer.
func (h *host) get(addr string) (line string, err error) {
	h.in(func() {
		var c net.Conn
		if c, err = net.DialTimeout("tcp", addr, patience); err != nil {
			return
		}
		defer c.Close()
		c.SetDeadline(time.Now().Add(patience))
		fmt.Fprint(c, "GET / HTTP/1.0\r\n\r\n")
		line, err = bufio.NewReader(c).ReadString('\n')
	})
	return line, err
}
