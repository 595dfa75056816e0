// SPDX-License-Identifier: Apache-2.0

//go:build kernel

package kernel

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// silence is long for an answer, which takes about a millisecond. On a busy
// machine it may take longer all the same: what has to be answered is tried
// several times, and what the kernel mixes up is so each time.
const (
	silence = time.Second
	tries   = 5
)

// dialFrom connects from a port that other connections of the host may have
// too, and reads who answers.
func (h *host) dialFrom(port int, addr string) (s *session, err error) {
	share := func(_, _ string, c syscall.RawConn) error {
		var err error
		control := c.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) })
		if control != nil {
			return control
		}
		return err
	}
	d := net.Dialer{LocalAddr: &net.TCPAddr{Port: port}, Timeout: silence, Control: share}
	h.in(func() {
		var c net.Conn
		if c, err = d.Dial("tcp", addr); err == nil {
			s = newSession(c)
			s.limit = silence
		}
	})
	if err != nil {
		return nil, err
	}
	if _, err := s.hear(); err != nil {
		s.leave()
		return nil, err
	}
	return s, nil
}

// leave hangs up without a TIME_WAIT, which would keep the port.
func (s *session) leave() {
	s.Conn.(*net.TCPConn).SetLinger(0)
	s.Close()
}

// inTurn connects from one port to one address after the other, and returns
// the error of the first that does not answer.
func (h *host) inTurn(port int, addrs ...string) error {
	for i, addr := range addrs {
		s, err := h.dialFrom(port, addr)
		if err != nil {
			return fmt.Errorf("connection %d: %w", i+1, err)
		}
		s.leave()
	}
	return nil
}

// atOnce opens a connection to each address from one port, then talks on each.
func (h *host) atOnce(port int, addrs ...string) error {
	var open []*session
	for i, addr := range addrs {
		s, err := h.dialFrom(port, addr)
		if err != nil {
			return fmt.Errorf("connection %d: %w", i+1, err)
		}
		defer s.leave()
		open = append(open, s)
	}
	for i, s := range open {
		if err := s.echo("hello"); err != nil {
			return fmt.Errorf("connection %d, while the others are open: %w", i+1, err)
		}
	}
	return nil
}

// packets sends from one UDP socket to one address after the other. Each has
// to answer by itself.
func (h *host) packets(port int, addrs ...string) (err error) {
	h.in(func() {
		var p net.PacketConn
		if p, err = net.ListenPacket("udp", fmt.Sprint(":", port)); err != nil {
			return
		}
		defer p.Close()
		for i, addr := range addrs {
			if err = exchange(p, addr); err != nil {
				err = fmt.Errorf("packet %d: %w", i+1, err)
				return
			}
		}
	})
	return err
}

func exchange(p net.PacketConn, addr string) error {
	to := net.UDPAddrFromAddrPort(netip.MustParseAddrPort(addr))
	if _, err := p.WriteTo([]byte("hello\n"), to); err != nil {
		return err
	}
	p.SetReadDeadline(time.Now().Add(silence))
	_, from, err := p.ReadFrom(make([]byte, 1500))
	if err == nil && from.String() != addr {
		err = fmt.Errorf("%s answers what %s was asked", from, addr)
	}
	return err
}

// TestIPVSWithoutRules is no test of ours but a
// record of what the kernel does without any rule, and what the chain
// `answers` is for. When it fails, a kernel has learned to do better, and the
// chain may not be needed any more.
func TestIPVSWithoutRules(t *testing.T) {
	const one, two = "10.96.0.7:80", "10.96.0.8:80"
	ordinary := proxier.Options{Scheduler: "rr"}
	sticky := proxier.Options{Scheduler: "rr", Flags: proxier.FlagPersistent, Timeout: 100}
	for i, c := range []struct {
		name    string
		options proxier.Options
		do      func(h *host, port int) error
		lost    bool
	}{
		{"in turn", ordinary, func(h *host, port int) error { return h.inTurn(port, one, two, one) }, false},
		// A closed connection with persistence is not made anew but used again
		// where it lies, behind that of the other virtual server.
		{"in turn, persistent", sticky, func(h *host, port int) error { return h.inTurn(port, one, two, one) }, true},
		{"in turn, persistent, the same one", sticky, func(h *host, port int) error { return h.inTurn(port, one, one, one) }, false},
		{"at once", ordinary, func(h *host, port int) error { return h.atOnce(port, one, two) }, true},
		{"UDP", ordinary, func(h *host, port int) error { return h.packets(port, one, two, one) }, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			client := bareIPVS(t, c.options, one, two)
			err := c.do(client, 50000+tries*i)
			for n := 1; n < tries && err != nil && !c.lost; n++ {
				err = c.do(client, 50000+tries*i+n)
			}
			if (err != nil) != c.lost {
				t.Errorf("%v, want an answer lost: %t", err, c.lost)
			}
		})
	}
}

// bareIPVS is a host with virtual servers for one real server and nothing
// else. It returns a client of theirs.
func bareIPVS(t *testing.T, o proxier.Options, addrs ...string) *host {
	t.Helper()
	fresh(t) // has done nothing yet
	must(t, os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o644))
	client, a := newHost(t, "client"), newHost(t, "a")
	client.connect(t, podSide, clientIP)
	a.connect(t, podSide, netip.MustParseAddr("10.244.0.2"))
	a.serve(t, 8080)
	v, err := dialIPVS()
	must(t, err)
	defer v.close()
	for _, addr := range addrs {
		for _, proto := range []proxier.Protocol{proxier.TCP, proxier.UDP} {
			f := proxier.Frontend{Addr: netip.MustParseAddrPort(addr), Proto: proto}
			local := localRoute(netip.PrefixFrom(f.Addr.Addr(), 32), netip.Addr{})
			must(t, netlink.RouteReplace(local))
			t.Cleanup(func() { netlink.RouteDel(local) })
			must(t, v.apply([]proxier.ServerChange{
				{Verb: proxier.AddServer, Frontend: f, Options: o},
				{Verb: proxier.AddDest, Frontend: f, Dest: proxier.Dest{Addr: netip.MustParseAddrPort("10.244.0.2:8080"), Weight: 1}},
			}))
		}
	}
	return client
}

const otherIP, byOther = "10.96.0.8", "10.96.0.8:80"

// other makes a second Service of the same endpoint, with affinity.
func (c *cluster) other(addr string, endpoint proxier.Endpoint) {
	c.Helper()
	s := newServed("other", netip.MustParseAddr(addr), 0, endpoint)
	s.Affinity = time.Hour
	s.Ports = append(s.Ports, proxier.Port{Name: "u", Proto: proxier.UDP, Port: 80})
	s.slice.Ports = append(s.slice.Ports, proxier.SlicePort{Name: "u", Proto: proxier.UDP, Port: 8080})
	c.inbox.Service(s.Service)
	c.inbox.Slice(s.slice)
}

// onePort has a client use one port for an address and another Service in
// every order. Each try has a port that nobody used before.
func (c *cluster) onePort(what string, from *host, port *int, addr, other, direct string, udp bool) {
	c.Helper()
	orders := []struct {
		name string
		do   func(*host, int) error
	}{
		{"in turn", func(h *host, port int) error { return h.inTurn(port, addr, other, addr) }},
		{"in turn, then the ClusterIP", func(h *host, port int) error { return h.inTurn(port, addr, other, direct) }},
		{"at once", func(h *host, port int) error { return h.atOnce(port, addr, other) }},
		{"UDP", func(h *host, port int) error { return h.packets(port, addr, other, addr) }},
	}
	if !udp {
		orders = orders[:3]
	}
	for _, order := range orders {
		*port++
		err := order.do(from, *port)
		for n := 1; n < tries && err != nil; n++ {
			*port++
			err = order.do(from, *port)
		}
		if err != nil {
			c.Errorf("%s: %s -> %s and %s, %s: %v", what, from.name, addr, other, order.name, err)
		}
	}
}

// The kernel of a client chooses its ports, and chooses one again for another
// Service of the same pods.
func TestReplySource(t *testing.T) {
	c := newCluster(t)
	c.defaultRoute()
	c.node.serve(t, 8080)
	podNode := pod(nodeIP.String(), "node") // on the node's own network
	port := 40000
	for _, s := range []struct {
		name   string
		change func(*proxier.Service)
	}{
		{"ordinary", balanced},
		{"affinity", func(s *proxier.Service) { balanced(s); s.Affinity = time.Hour }},
		// IPVS sees only the first packet of what is led to the ClusterIP, and
		// takes the connection for open until it forgets it.
		{"external Local", func(s *proxier.Service) { balanced(s); s.ExternalLocal = true }},
	} {
		for _, backend := range []proxier.Endpoint{podA, podRemote, podNode} {
			c.other(otherIP, backend)
			c.service(s.change, backend)
			what := fmt.Sprintf("%s, endpoint %s", s.name, backend.Addr)
			// A server on all addresses of the node answers UDP from the
			// nearest one, which was not asked.
			udp := backend.Addr != nodeIP
			if backend.Addr == podA.Addr {
				c.onePort(what, c.client, &port, byClusterIP, "10.244.0.2:8080", byClusterIP, udp) // the pod itself
			}
			for _, addr := range []string{byClusterIP, byNodePort, byExternal} {
				c.onePort(what, c.client, &port, addr, byOther, byClusterIP, udp)
				c.onePort(what, c.node, &port, addr, byOther, byClusterIP, udp)
				if s.name != "external Local" || backend.Node == "node" || addr == byClusterIP {
					c.onePort(what, c.outside, &port, addr, byOther, byClusterIP, udp)
				}
			}
		}
	}
}

func TestReplySourceIPv6(t *testing.T) {
	c := newCluster(t)
	must(t, os.WriteFile("/proc/sys/net/ipv6/conf/all/forwarding", []byte("1"), 0o644))
	side, a, client := netip.MustParseAddr("fd00:244::1"), netip.MustParseAddr("fd00:244::2"), netip.MustParseAddr("fd00:244::9")
	c.a.connectAgain(t, side, a)
	c.client.connectAgain(t, side, client)
	c.outside.connectAgain(t, netip.MustParseAddr("2001:db8:9::1"), netip.MustParseAddr("2001:db8:9::9"))
	const direct, other = "[fd00:96::7]:80", "[fd00:96::8]:80"
	backend, port := pod(a.String(), "node"), 41000
	for _, affinity := range []time.Duration{0, time.Hour} {
		c.other("fd00:96::8", backend)
		c.service(func(s *proxier.Service) {
			s.ClusterIPs, s.Affinity = []netip.Addr{netip.MustParseAddr("fd00:96::7")}, affinity
			s.BalancerIPs = []netip.Addr{netip.MustParseAddr("2001:db8:77::7")}
		}, backend)
		for _, from := range []*host{c.client, c.outside} {
			c.wants(from, "tcp", direct, "a") // finds its neighbours, which may take a second
			for _, addr := range []string{direct, "[2001:db8::1]:30080", "[2001:db8:77::7]:80"} {
				c.onePort(fmt.Sprint("affinity ", affinity), from, &port, addr, other, direct, true)
			}
		}
	}
}
