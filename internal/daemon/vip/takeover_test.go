// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/pki"
)

// maxOutage is for how long the address may be without an API server, on the clock of
// the test.
const maxOutage = 3 * time.Second

// calm is how long the addresses have to stay for a test to believe it. Adverts are
// signed and verified all the time, which is all that these tests take.
const calm = 10 * time.Second

// segment is a network segment in memory with the control planes.
type segment struct {
	t     *testing.T
	mu    sync.Mutex
	hosts []*segmentHost
	// addresses are those of the inventory: one per family.
	addresses []netip.Addr
	// learned are the neighbours' caches: which host has announced an address last.
	learned map[netip.Addr]*segmentHost
}

// segmentHost is a host with its kernel, its API server and its link.
type segmentHost struct {
	*segment
	Member
	id     *Identity
	end    func(cause error) // ends the Instance and waits for that
	log    bytes.Buffer
	inbox  chan datagram
	closed chan struct{}

	cut, deaf, down  bool          // without a link, without adverts, without an API server
	answersAfter     time.Duration // its API server
	shutsDown, drops bool          // its API server; its firewall what is forwarded
	forwards         netip.Addr
	until            map[netip.Addr]time.Time // when the kernel removes an address
}

type datagram struct {
	data []byte
	from netip.AddrPort
}

func newSegment(t *testing.T, names ...string) *segment {
	s := &segment{t: t, addresses: shared, learned: map[netip.Addr]*segmentHost{}}
	ca := newAuthority(t)
	for i, name := range names {
		h := &segmentHost{segment: s, Member: Member{name, members[i].Address}, id: ca.identity(t, pki.VIP(name)), until: map[netip.Addr]time.Time{}}
		s.hosts = append(s.hosts, h)
	}
	return s
}

// start runs an Instance on the host until the test ends.
func (h *segmentHost) start() {
	var resume bool
	h.change(func() { h.inbox, h.closed, resume = make(chan datagram, 100), make(chan struct{}), h.hasAll() })
	i := Instance{
		Host: h.Name, Addresses: h.addresses, Port: 7444, Local: netip.MustParseAddr("127.0.0.1"), Identity: h.id, Kernel: h, Health: h,
		Forwarder: h, Resume: resume,
		Logf: func(format string, args ...any) {
			h.mu.Lock()
			defer h.mu.Unlock()
			fmt.Fprintf(&h.log, format+"\n", args...)
		},
	}
	for _, other := range h.hosts {
		i.Members = append(i.Members, other.Member)
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- i.serve(ctx, h) }()
	wait := sync.OnceFunc(func() {
		if err := <-ended; err != nil {
			h.t.Errorf("%s: %v", h.Name, err)
		}
	})
	h.end = func(cause error) { cancel(cause); wait() }
}

func (h *segmentHost) stop() { h.end(nil) }

func (h *segmentHost) Forward(_ []netip.Addr, to netip.Addr) error {
	h.change(func() { h.forwards = to })
	return nil
}

func (h *segmentHost) Working() (err error) {
	h.change(func() {
		if h.drops {
			err = errors.New("dropped")
		}
	})
	return err
}

func (h *segmentHost) ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error) {
	select {
	case d := <-h.inbox:
		return copy(b, d.data), d.from, nil
	case <-h.closed:
		return 0, netip.AddrPort{}, net.ErrClosed
	}
}

func (h *segmentHost) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, other := range h.hosts {
		if other.Address != to.Addr() || h.cut || other.cut || other.deaf || other.inbox == nil {
			continue
		}
		select {
		case other.inbox <- datagram{slices.Clone(b), netip.AddrPortFrom(h.Address, to.Port())}:
		default: // its socket is full
		}
	}
	return len(b), nil
}

func (h *segmentHost) Close() error {
	close(h.closed)
	return nil
}

func (h *segmentHost) Hold(addresses []netip.Addr, lifetime time.Duration) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, a := range addresses {
		h.until[a] = time.Now().Add(lifetime)
	}
	return nil
}

func (h *segmentHost) Release(addresses []netip.Addr) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, a := range addresses {
		delete(h.until, a)
	}
	return nil
}

func (h *segmentHost) Announce(addresses []netip.Addr) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, a := range addresses {
		if !h.cut {
			h.learned[a] = h
		}
	}
	return nil
}

// Ready is Health from this host. From where nobody answers, nothing is returned.
func (h *segmentHost) Ready(ctx context.Context, at netip.Addr) error {
	h.mu.Lock()
	asked := h
	if !at.IsLoopback() && !h.has(at) {
		asked = h.learned[at]
	}
	reached := asked == h || asked != nil && !h.cut && !asked.cut && asked.has(at)
	ready, shutsDown := reached && !asked.down, reached && asked.shutsDown
	delay := h.answersAfter
	h.mu.Unlock()
	select {
	case <-time.After(delay):
	case <-ctx.Done():
	}
	switch {
	case !reached:
		<-ctx.Done()
		return ctx.Err()
	case shutsDown:
		return ErrShutsDown
	case !ready:
		return errors.New("connection refused")
	}
	return nil
}

func (h *segmentHost) has(a netip.Addr) bool { return time.Now().Before(h.until[a]) }

func (h *segmentHost) hasAll() bool {
	return !slices.ContainsFunc(h.addresses, func(a netip.Addr) bool { return !h.has(a) })
}

// change is a fault, or its end.
func (s *segment) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// holders returns the hosts with the addresses.
func (s *segment) holders() []*segmentHost {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.hosts), func(h *segmentHost) bool { return !h.hasAll() })
}

// served returns the host whose API server answers clients at the addresses, or nil.
func (s *segment) served() *segmentHost {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.learned[s.addresses[0]]
	if h == nil || s.learned[s.addresses[len(s.addresses)-1]] != h || h.cut || h.down || !h.hasAll() {
		return nil
	}
	return h
}

// within waits for a condition.
func (s *segment) within(limit time.Duration, what string, condition func() bool) {
	s.t.Helper()
	for begun := time.Now(); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Since(begun) > limit {
			s.t.Fatalf("not within %s: %s", limit, what)
		}
	}
}

// settled returns the host that has the addresses alone, and still has them later.
func (s *segment) settled() *segmentHost {
	s.t.Helper()
	one := func() bool { return len(s.holders()) == 1 && s.served() == s.holders()[0] }
	s.within(time.Minute, "one host has the addresses and answers there", one)
	h := s.served()
	time.Sleep(calm)
	if s.served() != h || !one() {
		s.t.Fatalf("the addresses left %s without a reason", h.Name)
	}
	return h
}

// inSegment runs a test with control planes on a clock of its own.
func inSegment(t *testing.T, names []string, f func(t *testing.T, s *segment)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newSegment(t, names...)
		defer func() {
			for _, h := range s.hosts {
				if h.end != nil {
					h.stop()
				}
				if t.Failed() {
					t.Logf("%s:\n%s", h.Name, h.log.String())
				}
			}
		}()
		f(t, s)
	})
}

func TestTakeover(t *testing.T) {
	for name, test := range map[string]struct{ fault, end func(h *segmentHost) }{
		"the API server fails": {
			func(h *segmentHost) { h.change(func() { h.down = true }) },
			func(h *segmentHost) { h.change(func() { h.down = false }) },
		},
		"the link is cut": {
			func(h *segmentHost) { h.change(func() { h.cut = true }) },
			func(h *segmentHost) { h.change(func() { h.cut = false }) },
		},
		"the service is stopped": {func(h *segmentHost) { h.stop() }, func(h *segmentHost) { h.start() }},
	} {
		t.Run(name, func(t *testing.T) {
			inSegment(t, []string{"a", "b", "c"}, func(_ *testing.T, s *segment) {
				for _, h := range s.hosts {
					h.start()
				}
				before := s.settled()
				test.fault(before)
				s.within(maxOutage, "another host than "+before.Name+" answers", func() bool { return s.served() != nil && s.served() != before })
				next := s.served()
				test.end(before)
				if after := s.settled(); after != next {
					t.Errorf("the addresses moved on from %s to %s", next.Name, after.Name)
				}
			})
		})
	}
}

// A host that is cut off may take the addresses, too, and gives them back.
func TestTakeoverByIsolatedHost(t *testing.T) {
	inSegment(t, []string{"a", "b", "c"}, func(t *testing.T, s *segment) {
		for _, h := range s.hosts {
			h.start()
		}
		active := s.settled()
		other := s.hosts[slices.IndexFunc(s.hosts, func(h *segmentHost) bool { return h != active })]
		s.change(func() { other.cut = true })
		s.within(time.Minute, "both sides have the addresses", func() bool { return len(s.holders()) == 2 })
		if s.served() != active {
			t.Errorf("clients lost %s", active.Name)
		}
		s.change(func() { other.cut = false })
		if after := s.settled(); after != active {
			t.Errorf("the addresses moved to %s", after.Name)
		}
	})
}

// A firewall drops the adverts.
func TestTakeoverWithoutAdverts(t *testing.T) {
	inSegment(t, []string{"a", "b"}, func(t *testing.T, s *segment) {
		a, b := s.hosts[0], s.hosts[1]
		a.deaf, b.deaf = true, true
		a.start()
		s.settled()
		b.start()
		if s.settled() != a {
			t.Error("the addresses left a host that serves")
		}
		s.change(func() {
			if !strings.Contains(b.log.String(), "let UDP port 7444 pass") {
				t.Errorf("no hint at the firewall in the log:\n%s", b.log.String())
			}
			a.cut = true
		})
		s.within(maxOutage, "b answers", func() bool { return s.served() == b })
	})
}

// An edit of the inventory restarts the service on one host after the other.
func TestTakeoverChangedAddresses(t *testing.T) {
	inSegment(t, []string{"a", "b", "c"}, func(t *testing.T, s *segment) {
		for _, h := range s.hosts {
			h.start()
		}
		s.settled()
		s.change(func() { s.addresses = []netip.Addr{netip.MustParseAddr("192.0.2.20")} })
		for _, h := range s.hosts {
			h.stop()
			h.start()
			time.Sleep(calm)
		}
		s.settled()
		for _, h := range s.hosts {
			if h.has(shared[0]) || h.has(shared[1]) {
				t.Errorf("%s still has %v", h.Name, shared)
			}
		}
	})
}
