// SPDX-License-Identifier: Apache-2.0

package vip

import "time"

// Timers, as in RFC 9568, section 6.1. An election counts them in ticks of one
// Interval each, and not by a clock: time in which a host did not run, and could
// not hear the others, is no time in which they were silent.
const (
	// Interval is the Advertisement_Interval.
	Interval = 250 * time.Millisecond
	// downTicks are the Active_Down_Interval.
	downTicks = 5
	// skewTicks are the Skew_Time, for each host that comes before this one.
	skewTicks = 2
	// restartTicks replace downTicks for a host whose service restarts. That takes a tenth of
	// a second, and took eight seconds on a host whose API server had just started.
	restartTicks = 60
)

// An Advert is what a host sends to all others every Interval.
type Advert struct {
	// Ready is set while the host's API server accepts requests, or the one to which it forwards them.
	Ready bool
	// Active is set while the host has the address.
	Active bool
	// Restarts is set in the last advert of an active host before a restart of the service.
	Restarts bool `json:",omitzero"`
	// The claim of a host that is not active is the latest one that it heard of,
	// for hosts that have just started.
	claim
}

// A claim is the right by which an active host has the address. Every takeover
// makes a later term, so that a host which returns from a pause or from behind a
// broken link gives way to the one that replaced it. VRRP compares priorities
// instead, and moves the address a second time.
type claim struct {
	Term uint64
	// Minority marks a takeover by a host that heard fewer than half of them: it
	// may itself be behind the broken link. It does not make a later term.
	Minority bool
}

// An election decides for one host whether it has the address. It is the state
// machine of RFC 9568, section 6.4, with three differences: a host that has the
// address keeps it until another one with a ready API server takes it, no host
// preempts another, and where adverts may have been lost, a host takes the address
// only if no API server answers there.
type election struct {
	self  int     // position of this host
	hosts []other // all hosts, in the order in which they take over

	ready, active bool
	resumed       bool // it is active since before a restart, in which it has lost its claim
	claim         claim
	latest        uint64 // term that was heard last

	now    int  // ticks since the start
	heard  int  // tick at which another host was last known to have the address
	open   int  // tick since which this host may take it; 0 if it may not
	asking bool // a check of the address has not ended yet
}

// other is what a host knows of another one.
type other struct {
	Advert
	heard int // tick of the last advert; 0 is never
}

// orders are the actions that follow from an event.
type orders struct {
	advertise bool // send an advert to all others
	announce  bool // correct the neighbours' ARP and ND caches
	ask       bool // check whether an API server answers at the address
}

func newElection(hosts, self int) *election {
	return &election{self: self, hosts: make([]other, hosts), now: 1, heard: 1}
}

func (e *election) advert() Advert {
	if e.active {
		return Advert{Ready: e.ready, Active: true, claim: e.claim}
	}
	return Advert{Ready: e.ready, claim: claim{Term: e.latest}}
}

// tick is called every Interval.
func (e *election) tick() orders {
	e.now++
	// A later term than those heard at the start is that of a host which has replaced this one.
	e.resumed = e.resumed && e.now <= downTicks
	out := orders{advertise: true}
	vacancy := e.vacancy()
	if e.active || !e.ready || vacancy == taken {
		e.open = 0
		return out
	}
	if e.open == 0 {
		e.open = e.now
	}
	switch {
	case e.now-e.open < skewTicks*e.before():
	case vacancy == vacant:
		e.take(true)
		out.announce = true
	case !e.asking:
		e.asking, out.ask = true, true
	}
	return out
}

// answered receives the result of a check: whether an API server answers at the
// address.
func (e *election) answered(served bool) orders {
	e.asking = false
	switch {
	case served:
		e.heard = e.now
	case e.ready && !e.active && e.vacancy() == silent:
		e.take(2*e.present() >= len(e.hosts))
		return orders{advertise: true, announce: true}
	}
	return orders{}
}

// hear receives the advert of another host.
func (e *election) hear(from int, a Advert) orders {
	resigned := e.hosts[from].Active && !a.Active
	e.hosts[from] = other{a, e.now}
	e.latest = max(e.latest, a.Term)
	switch {
	case resigned:
		e.heard = e.now - downTicks
	case !a.Active:
		if e.resumed {
			e.claim.Term = max(e.claim.Term, a.Term)
		}
	case !e.active:
		e.heard = e.now
	case outranks(a.claim, from, e.claim, e.self):
		e.active, e.resumed, e.heard = false, false, e.now
	default:
		// Neighbours may have learned the other host's hardware address.
		return orders{advertise: true, announce: true}
	}
	return orders{}
}

// outranks reports whether the first of two active hosts keeps the address.
func outranks(a claim, host int, b claim, than int) bool {
	switch {
	case a.Term != b.Term:
		return a.Term > b.Term
	case a.Minority != b.Minority:
		return b.Minority
	}
	return host < than
}

// take makes this host the active one. later is whether its claim outranks those
// made before.
func (e *election) take(later bool) {
	if later {
		e.latest++
	}
	e.active, e.open = true, 0
	e.claim = claim{Term: e.latest, Minority: !later}
}

// A vacancy is whether the address can be taken, as far as adverts show.
type vacancy int

const (
	taken  vacancy = iota // an active host with a ready API server was heard
	silent                // no active host is heard, but the adverts of one may be lost
	vacant                // no host has the address, or only one whose API server is not ready
)

func (e *election) vacancy() vacancy {
	all, active := true, false
	for i := range e.hosts {
		switch {
		case i == e.self:
		case !e.hears(i):
			all = false
		case e.hosts[i].Active && e.hosts[i].Ready:
			return taken
		case e.hosts[i].Active:
			active = true
		}
	}
	switch {
	case all || active:
		return vacant
	case e.now-e.heard < downTicks:
		return taken
	}
	return silent
}

// hears reports whether another host has sent an advert within Active_Down_Interval, or
// is expected back from a restart.
func (e *election) hears(host int) bool {
	h, within := e.hosts[host], downTicks
	if h.Restarts {
		within = restartTicks
	}
	return h.heard > 0 && e.now-h.heard < within
}

// before counts the hosts that take over before this one. An active host whose
// API server is not ready is one of them: where etcd has just elected a leader,
// all API servers return at about the same time, and the address can stay.
//
// A host that receives no adverts may be one of several that firewalls separate. It
// then follows the order alone, and waits long enough for each host before it to
// check the address and take it.
func (e *election) before() int {
	if e.present() == 1 {
		return 2 * e.self
	}
	n := 0
	for i, h := range e.hosts {
		if i != e.self && e.hears(i) && (h.Active || h.Ready && i < e.self) {
			n++
		}
	}
	return n
}

// present counts the hosts that are heard, and this one.
func (e *election) present() int {
	n := 1
	for i := range e.hosts {
		if i != e.self && e.hears(i) {
			n++
		}
	}
	return n
}

// successor reports whether another host would take the address over.
func (e *election) successor() bool {
	for i, h := range e.hosts {
		if i != e.self && e.hears(i) && h.Ready {
			return true
		}
	}
	return false
}
