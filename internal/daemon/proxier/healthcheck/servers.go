// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// Check is the content of the answers of one port.
type Check struct {
	Service proxier.Name
	Local   int // endpoints on this node that take new connections
}

// Fault reports a port that cannot be bound.
type Fault struct {
	Port  uint16
	Check Check
	Err   error // joins those of single addresses
}

// Periods of [Servers].
const (
	defaultRetry      = 10 * time.Second
	readHeaderTimeout = 10 * time.Second
	idleTimeout       = 2 * time.Minute // longer than the period of any load balancer's probe
)

// Servers has one HTTP server per port and address. It is safe for concurrent
// use; the zero value has no server.
type Servers struct {
	Healthy func() bool // whether the proxier works; nil is always
	Fault   func(Fault) // called once for each reason why a port cannot be bound; may be nil

	// Retry is the interval of attempts to bind a port; 0 is 10 seconds.
	Retry time.Duration

	mu     sync.Mutex
	closed bool
	addrs  []netip.Addr
	checks map[uint16]Check
	open   map[netip.AddrPort]opened
	told   map[uint16]string
}

// opened is a server of one port on one address.
type opened struct {
	server   *http.Server
	listener net.Listener
}

// close releases the port at once, even if the server has not started to serve.
func (o opened) close() {
	o.server.Close()
	o.listener.Close()
}

// Sync sets the checks, each on all addresses. Servers that exist already are not
// interrupted. [Servers.Run] tries again to bind ports for which that failed.
func (s *Servers) Sync(addrs []netip.Addr, checks map[uint16]Check) {
	s.mu.Lock()
	s.addrs, s.checks = slices.Clone(addrs), maps.Clone(checks)
	faults := s.bind()
	s.mu.Unlock()
	s.tell(faults)
}

// Run repeats failed attempts to bind ports until ctx ends, and then closes all
// servers.
func (s *Servers) Run(ctx context.Context) {
	ticks := time.NewTicker(cmp.Or(s.Retry, defaultRetry))
	defer ticks.Stop()
	for {
		select {
		case <-ctx.Done():
			s.close()
			return
		case <-ticks.C:
			s.retry()
		}
	}
}

func (s *Servers) retry() {
	s.mu.Lock()
	faults := s.bind()
	s.mu.Unlock()
	s.tell(faults)
}

func (s *Servers) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed, s.checks = true, nil
	s.bind()
}

// bind closes servers that are no longer wanted, and then opens missing ones: a
// port may move from one Service to another.
func (s *Servers) bind() []Fault {
	for at, o := range s.open {
		if _, wanted := s.checks[at.Port()]; !wanted || !slices.Contains(s.addrs, at.Addr()) {
			o.close()
			delete(s.open, at)
		}
	}
	if s.closed {
		return nil
	}
	var faults []Fault
	for _, port := range slices.Sorted(maps.Keys(s.checks)) {
		if err := s.listen(port); err != nil {
			faults = append(faults, Fault{port, s.checks[port], err})
		}
	}
	return s.newFaults(faults)
}

// listen opens the missing servers of one port. It continues after an address
// that cannot be bound.
func (s *Servers) listen(port uint16) error {
	var faults []error
	for _, addr := range s.addrs {
		at := netip.AddrPortFrom(addr, port)
		if _, done := s.open[at]; done {
			continue
		}
		network := "tcp6"
		if addr.Is4() {
			network = "tcp4"
		}
		config := net.ListenConfig{Control: anyAddress}
		listener, err := config.Listen(context.Background(), network, at.String())
		if err != nil {
			faults = append(faults, err)
			continue
		}
		o := opened{&http.Server{Handler: s.handler(port), ReadHeaderTimeout: readHeaderTimeout, IdleTimeout: idleTimeout}, listener}
		if s.open == nil {
			s.open = map[netip.AddrPort]opened{}
		}
		s.open[at] = o
		go s.serve(at, o)
	}
	return errors.Join(faults...)
}

// anyAddress lets a socket answer from an address that the host does not have: a
// load balancer may probe its own address, whose packets the proxier redirects
// here. Without the capability for that, it answers from the host's addresses.
func anyAddress(network, _ string, c syscall.RawConn) error {
	level, option := unix.SOL_IP, unix.IP_TRANSPARENT
	if network == "tcp6" {
		level, option = unix.SOL_IPV6, unix.IPV6_TRANSPARENT
	}
	var err error
	if control := c.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), level, option, 1) }); control != nil {
		return control
	}
	if errors.Is(err, unix.EPERM) {
		return nil
	}
	return err
}

// serve answers until the server is closed. If it ends otherwise, the next
// attempt opens it again.
func (s *Servers) serve(at netip.AddrPort, o opened) {
	if err := o.server.Serve(o.listener); errors.Is(err, http.ErrServerClosed) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open[at] == o {
		delete(s.open, at)
	}
}

// newFaults returns the faults that were not reported yet, and forgets those that
// have ended.
func (s *Servers) newFaults(faults []Fault) []Fault {
	told := map[uint16]string{}
	var fresh []Fault
	for _, f := range faults {
		reason := fmt.Sprint(f.Check.Service, f.Err)
		if s.told[f.Port] != reason {
			fresh = append(fresh, f)
		}
		told[f.Port] = reason
	}
	s.told = told
	return fresh
}

func (s *Servers) tell(faults []Fault) {
	if s.Fault == nil {
		return
	}
	for _, f := range faults {
		s.Fault(f)
	}
}

// check returns the current check of the port.
func (s *Servers) check(port uint16) (Check, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, ok := s.checks[port]
	return c, ok
}
