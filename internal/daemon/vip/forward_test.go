// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"io"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/testutil/netnstest"
)

// restartAPIServer shuts the API server of a host down, and leaves it down.
func (h *segmentHost) restartAPIServer() {
	h.change(func() { h.shutsDown = true })
	time.Sleep(5 * time.Second) // --shutdown-delay-duration
	h.change(func() { h.shutsDown, h.down = false, true })
}

func (h *segmentHost) forwardsTo(other *segmentHost) (does bool) {
	h.change(func() { does = other == nil && !h.forwards.IsValid() || other != nil && h.forwards == other.Address })
	return does
}

// started starts all hosts, and returns the active one and the others in their order.
func (s *segment) started() (active *segmentHost, others []*segmentHost) {
	for _, h := range s.hosts {
		h.start()
	}
	active = s.settled()
	for _, h := range s.hosts {
		if h != active {
			others = append(others, h)
		}
	}
	return active, others
}

func TestAddressStaysWhileAPIServerRestarts(t *testing.T) {
	inSegment(t, []string{"a", "b", "c"}, func(t *testing.T, s *segment) {
		s.addresses = shared[:1]
		active, others := s.started()
		active.restartAPIServer()
		if !active.forwardsTo(others[0]) {
			t.Fatal("no connection is forwarded when the API server stops listening")
		}
		s.change(func() { others[0].down = true })
		s.within(maxOutage, "connections go to the last API server", func() bool { return active.forwardsTo(others[1]) })
		time.Sleep(time.Minute)
		s.change(func() { active.down = false })
		if s.settled() != active || !active.forwardsTo(nil) {
			t.Error("the host does not serve its own address again")
		}
	})
}

func TestAddressMovesIfForwardingDoesNotHelp(t *testing.T) {
	for name, test := range map[string]struct {
		addresses []netip.Addr
		drops     bool
		within    time.Duration
	}{
		"the API server does not return": {shared[:1], false, restartTimeout + maxOutage},
		"a firewall drops the packets":   {shared[:1], true, 0},
		"an address of another family":   {shared, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inSegment(t, []string{"a", "b", "c"}, func(t *testing.T, s *segment) {
				s.addresses = test.addresses
				active, _ := s.started()
				s.change(func() { active.drops = test.drops })
				active.restartAPIServer()
				s.within(test.within, "another host answers", func() bool { return s.served() != nil })
				if s.settled() == active || !active.forwardsTo(nil) {
					t.Error("the host still has the address, or forwards")
				}
			})
		})
	}
}

func TestAddressStaysInOverload(t *testing.T) {
	inSegment(t, []string{"a", "b", "c"}, func(t *testing.T, s *segment) {
		s.addresses = shared[:1]
		active, others := s.started()
		overload := func() {
			s.change(func() { active.down, active.answersAfter = true, 5*time.Second })
			s.within(2*pollTimeout, "new connections are forwarded", func() bool { return active.forwardsTo(others[0]) })
		}
		overload()
		s.change(func() { active.down, active.answersAfter = false, 0 })
		time.Sleep(calm)
		if s.settled() != active || !active.forwardsTo(nil) {
			t.Error("the host does not serve its own address again")
		}
		time.Sleep(settled * pollInterval)
		overload()
		s.within(overloadTimeout+pollTimeout, "another host answers", func() bool { return s.served() == others[0] })
	})
}

func TestAddressStaysWhileServiceRestarts(t *testing.T) {
	inSegment(t, []string{"a", "b", "c"}, func(t *testing.T, s *segment) {
		active, others := s.started()
		active.end(ErrRestart)
		// The host is busy: the service starts late, and its API server fails the checks of the others.
		s.change(func() { active.down = true })
		time.Sleep(10 * time.Second)
		s.change(func() { active.down = false })
		if s.served() != active {
			t.Error("the addresses have not stayed for the service")
		}
		active.start()
		if s.settled() != active {
			t.Error("the addresses have moved")
		}
		// It has its term again, so that a host which was cut off gives way.
		s.change(func() { others[0].cut = true })
		time.Sleep(calm)
		s.change(func() { others[0].cut = false })
		if s.settled() != active {
			t.Error("the addresses have moved to a host that was cut off")
		}
		active.end(ErrRestart)
		s.within(restartTicks*Interval+maxOutage, "another host answers, as the service does not start", func() bool {
			return s.served() != nil && s.served() != active
		})
		s.settled()
	})
}

// A real kernel forwards new connections, leaves the others alone, and shows when it drops them.
func TestNAT(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		shared, to netip.Addr
		forwarding string
	}{
		{shared[0], members[1].Address, "ipv4/ip_forward"},
		{shared[1], netip.MustParseAddr("2001:db8::12"), "ipv6/conf/all/forwarding"},
	} {
		n, nat, addresses := newNetwork(t, "a", "b", "client"), NAT{Port: namePort}, []netip.Addr{test.shared}
		on := func(name string, f func() error) error { return netnstest.In(n.machines[name].NsHandle, f) }
		n.greet("a")
		n.greet("b")
		answers := func(from, want string) {
			t.Helper()
			n.until(want+" answers "+from, func() bool {
				n.must(on("a", func() error { return Linux{Own: members[0].Address}.Hold(addresses, lifetime) }))
				return n.ask(from, test.shared) == want
			})
		}
		forwarding := func(value string) {
			n.must(on("a", func() error { return os.WriteFile("/proc/sys/net/"+test.forwarding, []byte(value), 0o644) }))
		}
		forwarding("1")
		answers("client", "a")
		var before net.Conn
		n.must(on("client", func() (err error) {
			before, err = net.Dial("tcp", netip.AddrPortFrom(test.shared, namePort).String())
			return err
		}))
		defer before.Close()

		n.must(on("a", func() error { return nat.Forward(addresses, test.to) }))
		for _, from := range []string{"client", "a", "b"} {
			answers(from, "b")
		}
		n.must(on("a", nat.Working))
		_, err := io.WriteString(before, " still")
		n.must(err)
		got := make([]byte, len("a still"))
		if _, err := io.ReadFull(before, got); err != nil || string(got) != "a still" {
			t.Errorf("the connection from before: %q, %v", got, err)
		}

		forwarding("0")
		n.until("noticed that nothing is forwarded", func() bool { return n.ask("client", test.shared) == "" && on("a", nat.Working) != nil })
		n.must(on("a", func() error { return nat.Forward(addresses, netip.Addr{}) }))
		answers("client", "a")
		n.must(on("a", nat.Remove))
	}
}

// greet has a machine answer each connection with its name, and then with what it receives.
func (n *network) greet(name string) {
	var l net.Listener
	n.must(netnstest.In(n.machines[name].NsHandle, func() (err error) {
		l, err = net.ListenTCP("tcp", &net.TCPAddr{Port: namePort})
		return err
	}))
	n.t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = io.WriteString(conn, name) // the client sees what is missing
				_, _ = io.Copy(conn, conn)
			}()
		}
	}()
}
