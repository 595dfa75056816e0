// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/poll"
)

// A Member is a control plane that may have the addresses.
type Member struct {
	Name    string
	Address netip.Addr // where the others send their adverts
}

// Kernel changes the host's addresses.
type Kernel interface {
	// Hold adds the addresses, or renews them. The kernel removes them after lifetime.
	Hold(addresses []netip.Addr, lifetime time.Duration) error
	// Release removes the addresses. An address that no interface has is no error.
	Release([]netip.Addr) error
	// Announce corrects the neighbours' ARP and ND caches.
	Announce([]netip.Addr) error
}

// Health checks API servers.
type Health interface {
	// Ready returns an error unless the API server at the address is ready.
	Ready(ctx context.Context, at netip.Addr) error
}

// connection is the part of *net.UDPConn that an Instance uses.
type connection interface {
	ReadFromUDPAddrPort(b []byte) (n int, from netip.AddrPort, err error)
	WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error)
	Close() error
}

// An Instance is one host's part in keeping the addresses on one host.
type Instance struct {
	Host      string       // name of this host
	Members   []Member     // all control planes, this one among them
	Addresses []netip.Addr // at most one per family
	Port      uint16       // UDP, for adverts
	Local     netip.Addr   // where this host's API server is checked
	Identity  *Identity
	Kernel    Kernel
	Health    Health
	Forwarder Forwarder
	// Resume is set if the kernel has the addresses from before a restart of the service.
	Resume bool
	Logf   func(format string, args ...any)
}

const (
	renewInterval = time.Second
	// lifetime is for how long the kernel keeps an address that is not renewed: it
	// outlives neither a program that hangs nor one that was killed.
	lifetime = 3 * time.Second
	// eagerly is how often a new active host announces the addresses every
	// renewInterval: switches may drop packets while a link comes up. Later it
	// does so once a minute, for devices that forget.
	eagerly = 10
	rarely  = 60
	// unableFor is for how long a host leaves the addresses to others after its
	// kernel has refused them.
	unableFor = 10 * time.Second
	// farewell is for how long a host that is stopped waits for a successor.
	farewell = 2 * time.Second
)

// ErrRestart is the cause of the end of Run's context that leaves the addresses on the host, for an
// Instance with Resume. The other hosts wait 15 seconds for it to start.
var ErrRestart = errors.New("the service restarts")

// running is an Instance between start and end. One goroutine uses it.
type running struct {
	*Instance
	*election
	conn       connection
	own        condition // of the API server of this host
	forwarding forwarding
	answers    chan bool
	renewed    time.Time
	renewal    int                  // renewals since this host became active
	unable     time.Time            // when the kernel refused the addresses last
	faults     map[string]time.Time // time of the last logged error, by action
	failing    map[string]bool      // actions with a logged error that have not succeeded since
}

// Run keeps the addresses on one host until ctx ends, and then hands them over.
func (i *Instance) Run(ctx context.Context) error {
	self := slices.IndexFunc(i.Members, func(h Member) bool { return h.Name == i.Host })
	if self < 0 {
		return fmt.Errorf("host %q is not one of the %d control planes of the configuration", i.Host, len(i.Members))
	}
	at := netip.AddrPortFrom(i.Members[self].Address, i.Port)
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	if err != nil {
		return fmt.Errorf("receive adverts: %w", err)
	}
	return i.serve(ctx, conn)
}

// serve is Run with a connection for adverts, which it closes.
func (i *Instance) serve(ctx context.Context, conn connection) error {
	i.Members = slices.SortedFunc(slices.Values(i.Members), func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	self := slices.IndexFunc(i.Members, func(h Member) bool { return h.Name == i.Host })
	r := &running{
		Instance: i, election: newElection(len(i.Members), self), conn: conn,
		answers: make(chan bool, 1), faults: map[string]time.Time{}, failing: map[string]bool{},
	}
	if i.Resume {
		r.active, r.ready, r.resumed, r.own = true, true, true, serves
	}
	work, stop := context.WithCancel(context.WithoutCancel(ctx))
	packets, verdicts := make(chan received), make(chan condition)
	ended := make(chan struct{})
	go func() { defer close(ended); r.receive(work, packets) }()
	go r.poll(work, verdicts)
	r.loop(ctx, packets, verdicts)
	stop()
	err := errors.Join(r.end(context.Cause(ctx)), conn.Close())
	<-ended
	return err
}

// end gives the addresses up, or renews them for a restart.
func (r *running) end(cause error) error {
	if errors.Is(cause, ErrRestart) && r.active && r.ready {
		last := r.advert()
		last.Restarts = true
		r.send(last)
		return r.Kernel.Hold(r.Addresses, restartTicks*Interval)
	}
	err := r.Kernel.Release(r.Addresses)
	r.active = false
	r.send(r.advert()) // so that the others need not wait for the Active_Down_Interval
	return err
}

// loop returns when ctx has ended and the addresses are another host's, or no
// other host is there to take them.
func (r *running) loop(ctx context.Context, packets <-chan received, verdicts <-chan condition) {
	ticks := time.NewTicker(Interval)
	defer ticks.Stop()
	last, done := time.Now(), ctx.Done()
	var leave <-chan time.Time
	for done != nil || r.active && r.successor() {
		was := r.active
		var todo orders
		select {
		case <-ticks.C:
			// After a pause others may have the addresses: hear them first.
			if now := time.Now(); now.Sub(last) < downTicks*Interval {
				r.forward()
				todo = r.tick()
				last = now
			} else {
				last = now
				continue
			}
		case p := <-packets:
			todo = r.open(p)
		case r.own = <-verdicts:
			if done == nil || time.Since(r.unable) < unableFor {
				r.own = fails
			}
			r.forward()
		case served := <-r.answers:
			todo = r.answer(served)
		case <-done:
			if errors.Is(context.Cause(ctx), ErrRestart) && r.ready {
				return
			}
			done, r.own, r.ready, todo.advertise = nil, fails, false, true
			leave = time.After(farewell)
		case <-leave:
			return
		}
		r.follow(was, todo)
	}
}

// follow carries out the orders that an event has led to.
func (r *running) follow(was bool, todo orders) {
	switch {
	case r.active && !was:
		r.Logf("this host takes %v (term %d): %s", r.Addresses, r.claim.Term, r.reason())
		r.renewal, r.renewed = 0, time.Time{}
	case was && !r.active:
		r.Logf("another host has %v now (term %d)", r.Addresses, r.latest)
		r.note("remove the address", r.Kernel.Release(r.Addresses))
		r.forward()
	}
	// Only with an advert: a rival that hears it announces the addresses again.
	if todo.advertise && r.active && time.Since(r.renewed) >= renewInterval {
		todo.announce = r.hold() || todo.announce
	}
	if todo.announce {
		r.note("announce the address", r.Kernel.Announce(r.Addresses))
	}
	if todo.advertise {
		r.send(r.advert())
	}
	if todo.ask {
		go r.askAddress()
	}
}

// reason returns why no other host keeps the addresses, as far as adverts show.
func (r *running) reason() string {
	for i, h := range r.hosts {
		switch {
		case i == r.self || !h.Active:
		case r.hears(i):
			return fmt.Sprintf("the API server of %s is not ready", r.Members[i].Name)
		default:
			return fmt.Sprintf("no advert of %s arrives", r.Members[i].Name)
		}
	}
	return "no other host has it"
}

// hold adds or renews the addresses, and reports whether to announce them.
func (r *running) hold() (announce bool) {
	err := r.Kernel.Hold(r.Addresses, lifetime)
	r.note("hold the address", err)
	if err != nil {
		r.unable, r.own, r.ready = time.Now(), fails, false
	}
	announce = r.renewal < eagerly || r.renewal%rarely == 0
	r.renewed = time.Now()
	r.renewal++
	return announce
}

// note logs the error of an action, at most once a minute for each action, and logs
// when the action succeeds again.
func (r *running) note(doing string, err error) {
	switch {
	case err != nil && time.Since(r.faults[doing]) >= time.Minute:
		r.Logf("%s: %v", doing, err)
		r.faults[doing], r.failing[doing] = time.Now(), true
	case err == nil && r.failing[doing]:
		r.Logf("%s: works again", doing)
		delete(r.failing, doing)
	}
}

func (r *running) send(a Advert) {
	data, err := r.Identity.sign(a, time.Now())
	r.note("sign an advert", err)
	if err != nil {
		return
	}
	for i, h := range r.Members {
		if i != r.self {
			_, err := r.conn.WriteToUDPAddrPort(data, netip.AddrPortFrom(h.Address, r.Port))
			r.note("send adverts to "+h.Name, err)
		}
	}
}

// received is a packet and the host at whose address it came from.
type received struct {
	host int
	data []byte
}

// receive passes packets on until the connection is closed.
func (r *running) receive(ctx context.Context, packets chan<- received) {
	buffer := make([]byte, maxPacket+1)
	for {
		n, from, err := r.conn.ReadFromUDPAddrPort(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		host := slices.IndexFunc(r.Members, func(h Member) bool { return h.Address == from.Addr().Unmap() })
		if err != nil {
			if !poll.Sleep(ctx, Interval) { // whatever it is, it may last
				return
			}
			continue
		}
		if host < 0 || n > maxPacket {
			continue
		}
		select {
		case packets <- received{host, slices.Clone(buffer[:n])}:
		case <-ctx.Done():
			return
		}
	}
}

func (r *running) open(p received) orders {
	name := r.Members[p.host].Name
	advert, err := r.Identity.verify(p.data, name, time.Now())
	r.note("verify adverts of "+name, err)
	if err != nil || p.host == r.self {
		return orders{}
	}
	return r.hear(p.host, advert)
}

// poll checks this host's API server until ctx ends.
func (r *running) poll(ctx context.Context, verdicts chan<- condition) {
	ticks := time.NewTicker(pollInterval)
	defer ticks.Stop()
	o := observer{health: health{ready: r.Resume, known: r.Resume}}
	for {
		begun := time.Now()
		asking, cancel := context.WithTimeout(ctx, pollTimeout)
		err := r.Health.Ready(asking, r.Local)
		cancel()
		select {
		case verdicts <- o.add(err, begun):
		case <-ctx.Done():
			return
		}
		select {
		case <-ticks.C:
		case <-ctx.Done():
			return
		}
	}
}

// askAddress checks whether an API server answers at one of the addresses.
func (r *running) askAddress() {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	answers := make(chan bool, len(r.Addresses))
	for _, a := range r.Addresses {
		go func() { answers <- r.Health.Ready(ctx, a) == nil }()
	}
	served := false
	for range r.Addresses {
		served = <-answers || served
	}
	r.answers <- served
}

func (r *running) answer(served bool) orders {
	if served {
		r.note("hear the active host", fmt.Errorf(
			"an API server answers at %v, but no advert of its host arrives: let UDP port %d pass between the control planes", r.Addresses, r.Port))
	}
	return r.answered(served)
}
