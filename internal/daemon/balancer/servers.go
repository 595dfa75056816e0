// SPDX-License-Identifier: Apache-2.0

//go:build linux

package balancer

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// source is a list of servers.
type source int

const (
	fromConfiguration source = iota
	fromAPI                  // the latest EndpointSlice, which may have been read from the disk
	numSources
)

// former is for how long a server is kept that no source lists any more. After a
// power failure of all machines, the first API server that starts lists only itself;
// if it fails then, the others must still be known.
const former = 10 * time.Minute

// server is one API server.
type server struct {
	addr   netip.AddrPort
	listed [numSources]bool
	left   time.Time // since when no source lists it; zero if one does
	state  State
	reason string // of the state; empty if there is nothing to say
	since  time.Time
	seen   time.Time // of the last check
	ready  time.Time // of the last answer that it is ready
	failed time.Time // of the first answer since that it is not
	ending time.Time // of the last answer that it shuts down; zero once it is ready
	doubt  bool      // it has ended a connection since the last check
	relays map[*relay]struct{}
	checks checks
}

// checks are those of one server.
type checks struct {
	stop func()
	now  func() // asks at once instead of when it is time
}

// rank is lower for servers that are better for new connections.
func (s *server) rank() int {
	// A server that was not checked yet counts as ready: otherwise all clients of a
	// node that starts would connect to the server that answers first.
	rank := 2 * s.state.Order()
	if s.state == Unknown {
		rank = 0
	}
	if s.doubt {
		rank = max(rank, 2)
	}
	if !s.listed[fromAPI] {
		rank++ // it is shutting down, or has not listed itself yet
	}
	return rank
}

// servers are all API servers with the connections to them.
type servers struct {
	log     *slog.Logger
	check   func(addr netip.AddrPort, observe func(State, string)) checks
	changed chan struct{} // has a value after a change of the list or of a state

	mu       sync.Mutex
	all      map[netip.AddrPort]*server
	observed chan struct{} // closed after the next check of any server
}

// newServers returns an empty list. check begins to check a server and reports
// what it finds until it is stopped.
func newServers(log *slog.Logger, check func(netip.AddrPort, func(State, string)) checks) *servers {
	return &servers{
		log: log, check: check, changed: make(chan struct{}, 1),
		all: map[netip.AddrPort]*server{}, observed: make(chan struct{}),
	}
}

// list replaces what one source lists, and reports whether that changed. An empty
// list is what the last API server leaves when it shuts down, and changes nothing.
func (s *servers) list(by source, addrs []netip.AddrPort) (changed bool) {
	if len(addrs) == 0 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range addrs {
		s.get(a)
	}
	for _, one := range s.all {
		listed := slices.Contains(addrs, one.addr)
		changed = changed || listed != one.listed[by]
		one.listed[by] = listed
		switch {
		case one.listed != [numSources]bool{}:
			one.left = time.Time{}
		case one.left.IsZero():
			one.left = time.Now()
		}
	}
	if changed {
		s.notify()
	}
	return changed
}

// get returns the server of an address, which may be new.
func (s *servers) get(addr netip.AddrPort) *server {
	if one, ok := s.all[addr]; ok {
		return one
	}
	one := &server{addr: addr, state: Unknown, since: time.Now(), left: time.Now(), relays: map[*relay]struct{}{}}
	s.all[addr] = one
	one.checks = s.check(addr, func(state State, reason string) { s.observe(one, state, reason) })
	return one
}

// forget removes servers without connections that no source has listed for the
// duration of former.
func (s *servers) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for addr, one := range s.all {
		if !one.left.IsZero() && time.Since(one.left) > former && len(one.relays) == 0 {
			one.checks.stop()
			delete(s.all, addr)
			s.notify()
		}
	}
}

// next returns the best server among those that were not tried: of equal ones the
// one with the fewest connections. None is left out because of its state, since
// one that a check finds dead is better than no answer at all.
func (s *servers) next(tried []netip.AddrPort) (netip.AddrPort, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if one := s.best(tried); one != nil {
		return one.addr, true
	}
	return netip.AddrPort{}, false
}

// best returns nil if all were tried.
func (s *servers) best(tried []netip.AddrPort) *server {
	left := slices.DeleteFunc(slices.Collect(maps.Values(s.all)), func(one *server) bool { return slices.Contains(tried, one.addr) })
	if len(left) == 0 {
		return nil
	}
	rand.Shuffle(len(left), func(i, j int) { left[i], left[j] = left[j], left[i] })
	return slices.MinFunc(left, func(a, b *server) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(len(a.relays), len(b.relays)))
	})
}

// startTimeout is how long clients wait for a server that starts, or has ended and may
// start again: before its process ends, it waits for requests such as those that follow a
// log. One that needs longer has a fault, which its answers show better than none.
const startTimeout = time.Minute

// awaitStart waits while the best server starts or is about to. The end of ctx ends that
// too.
func (s *servers) awaitStart(ctx context.Context) {
	for begun := time.Now(); time.Since(begun) < startTimeout; {
		s.mu.Lock()
		one, observed := s.best(nil), s.observed
		wait := one != nil && one.starts(begun)
		if wait {
			one.checks.now()
		}
		s.mu.Unlock()
		if !wait {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-observed:
		}
	}
}

// starts reports whether the server may soon answer a client that came at a time.
func (s *server) starts(came time.Time) bool {
	switch s.state {
	case Starting:
		return time.Since(s.since) < startTimeout
	case Dead:
		ended := !s.ready.IsZero() && time.Since(s.since) < startTimeout
		return ended || !s.seen.After(came) // it may have begun since the last check
	}
	return false
}

// observe takes the result of a check, and closes the server's connections if it
// failed and their clients can go elsewhere.
func (s *servers) observe(one *server, state State, reason string) {
	s.mu.Lock()
	before := one.state
	one.note(state, reason, time.Now())
	close(s.observed)
	s.observed = make(chan struct{})
	if state != before {
		s.notify()
		if before != Unknown {
			s.askOthers(one)
		}
	}
	var closed []*relay
	if s.replaceable(one) {
		closed = slices.Collect(maps.Keys(one.relays))
		clear(one.relays)
	}
	s.mu.Unlock()
	for _, r := range closed {
		r.close()
	}
	if state != before || len(closed) > 0 {
		s.log.Info("API server is "+string(state), "server", one.addr, "reason", reason, "closed", len(closed))
	}
}

func (s *server) note(state State, reason string, now time.Time) {
	if s.state != state {
		s.since = now
	}
	if state == Ready {
		s.ready, s.failed, s.ending = now, time.Time{}, time.Time{}
	} else if s.failed.IsZero() {
		s.failed = now
	}
	if reason == shutsDown {
		s.ending = now
	}
	s.state, s.reason, s.seen, s.doubt = state, reason, now, false
}

// refused notes that a server's machine answers and its process does not listen, which a
// check would find too, but later.
func (s *servers) refused(addr netip.AddrPort) {
	s.mu.Lock()
	one := s.get(addr)
	s.mu.Unlock()
	s.observe(one, Dead, syscall.ECONNREFUSED.Error())
}

// doubt passes over a server until the next check, which is made at once: while the
// kernel ends a killed process, it still accepts connections for it.
func (s *servers) doubt(addr netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	one := s.get(addr)
	one.doubt = true
	one.checks.now()
}

// askOthers checks the other servers at once. While etcd elects a leader no server is
// ready, and what others said two seconds ago would send the clients of one to the
// next, with requests that only have to wait. When that is over, it is over for all.
func (s *servers) askOthers(one *server) {
	for _, other := range s.all {
		if other != one {
			other.checks.now()
		}
	}
}

// drainTime is how long the connections of a server stay after it has reported that it shuts
// down. It closes its port first, and then completes their requests.
const drainTime = 15 * time.Second

// etcdResultAge is how long an API server repeats the result of its check of etcd: half of --etcd-readycheck-timeout
// (newETCD3Check in k8s.io/apiserver/pkg/storage/storagebackend/factory), with a margin.
const etcdResultAge = 3 * time.Second

// mayBeCached reports whether all failed checks of a server may stem from one slow answer of etcd.
func (s *server) mayBeCached() bool {
	return strings.Contains(s.reason, "etcd") && s.seen.Sub(s.failed) < etcdResultAge
}

// replaceable reports whether a server failed and another one is ready: for one that
// is reached, another that said so since.
func (s *servers) replaceable(one *server) bool {
	if time.Since(one.ending) < drainTime {
		return false
	}
	refuses := one.state == Starting || one.state == Unready && !one.mayBeCached()
	for _, other := range s.all {
		if other.state == Ready && (one.state == Dead || refuses && other.ready.After(one.failed)) {
			return true
		}
	}
	return false
}

func (s *servers) add(addr netip.AddrPort, r *relay) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.get(addr).relays[r] = struct{}{}
}

func (s *servers) remove(addr netip.AddrPort, r *relay) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.get(addr).relays, r)
}

// each calls f for all relays, without the lock.
func (s *servers) each(f func(*relay)) {
	s.mu.Lock()
	var all []*relay
	for _, one := range s.all {
		all = slices.AppendSeq(all, maps.Keys(one.relays))
	}
	s.mu.Unlock()
	for _, r := range all {
		f(r)
	}
}

func (s *servers) pauseAll() { s.each((*relay).pause) }
func (s *servers) closeAll() { s.each((*relay).close) }

// paused are the relays whose connections can go on in another process.
func (s *servers) paused() []*relay {
	var all []*relay
	s.each(func(r *relay) {
		if r.paused.Load() {
			all = append(all, r)
		}
	})
	return all
}

// notify signals a change. A signal that was not received yet covers later changes.
func (s *servers) notify() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}
