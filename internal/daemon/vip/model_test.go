// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"math/rand/v2"
	"testing"
)

// Times of the model, in steps of 10 ms.
const (
	tickSteps   = 25
	maxDelay    = 5  // of a message in a network without faults
	askSteps    = 50 // a question without an answer
	settleSteps = 500
	socketSteps = 200 // what a frozen host still receives
)

// model is hosts in a network that loses, delays and cuts, with one clock each.
type model struct {
	t      testing.TB
	random *rand.Rand
	now    int
	calm   int // step since which nothing is lost, cut, frozen or changed; 0 is never
	hosts  []*modelHost
	mail   []message
	cut    map[[2]int]bool // from, to
	double int             // steps for which more than one host has been active in a calm network
}

type modelHost struct {
	*election
	next     int // step of its next tick
	frozen   bool
	asked    int // step at which its question ends; 0 is none
	lastTick int
}

type message struct {
	at, from, to int
	advert       Advert
}

func newModel(t testing.TB, seed uint64) *model {
	m := &model{t: t, random: rand.New(rand.NewPCG(seed, 1)), cut: map[[2]int]bool{}}
	n := 1 + m.random.IntN(5)
	for i := range n {
		h := &modelHost{election: newElection(n, i), next: 1 + m.random.IntN(tickSteps)}
		h.ready = m.random.IntN(3) > 0
		m.hosts = append(m.hosts, h)
	}
	return m
}

// fault changes something at random.
func (m *model) fault() {
	i, j := m.random.IntN(len(m.hosts)), m.random.IntN(len(m.hosts))
	switch m.random.IntN(5) {
	case 0:
		m.hosts[i].ready = !m.hosts[i].ready
	case 1:
		m.hosts[i].frozen = !m.hosts[i].frozen
	case 2: // one direction, as firewalls do
		m.cut[[2]int{i, j}] = !m.cut[[2]int{i, j}]
	case 3: // a host's link
		for k := range m.hosts {
			m.cut[[2]int{i, k}], m.cut[[2]int{k, i}] = true, true
		}
	case 4: // the process starts again
		m.hosts[i].election = newElection(len(m.hosts), i)
		m.hosts[i].ready, m.hosts[i].asked = m.random.IntN(2) > 0, 0
	}
}

func (m *model) heal() {
	clear(m.cut)
	for _, h := range m.hosts {
		h.frozen = false
	}
	m.calm, m.double = m.now, 0
}

func (m *model) reachable(i, j int) bool {
	return i == j || !m.hosts[j].frozen && !m.cut[[2]int{i, j}] && !m.cut[[2]int{j, i}]
}

func (m *model) follow(i int, o orders) {
	h := m.hosts[i]
	if o.ask {
		h.asked = m.now + 1 + m.random.IntN(askSteps)
	}
	for j := range m.hosts {
		if !o.advertise || j == i || m.calm == 0 && (m.cut[[2]int{i, j}] || m.random.IntN(4) == 0) {
			continue
		}
		delay := 1 + m.random.IntN(maxDelay)
		if m.calm == 0 && m.random.IntN(4) == 0 {
			delay += m.random.IntN(4 * tickSteps)
		}
		m.mail = append(m.mail, message{m.now + delay, i, j, h.advert()})
	}
}

// step lets 10 ms pass.
func (m *model) step() {
	m.now++
	mail := m.mail
	m.mail = nil
	for _, x := range mail {
		switch frozen := m.hosts[x.to].frozen; {
		case frozen && m.now-x.at > socketSteps: // the socket is full
		case frozen || x.at > m.now:
			m.mail = append(m.mail, x)
		default:
			m.follow(x.to, m.hosts[x.to].hear(x.from, x.advert))
		}
	}
	for i, h := range m.hosts {
		if h.frozen {
			continue
		}
		if h.asked > 0 && m.now >= h.asked {
			h.asked = 0
			m.follow(i, h.answered(m.served(i)))
		}
		if m.now >= h.next {
			late := m.now-h.lastTick > downTicks*tickSteps // see Instance
			h.next, h.lastTick = m.now+tickSteps, m.now
			if !late {
				m.follow(i, h.tick())
			}
		}
	}
	m.check()
}

// served reports whether an API server answers a host at the address.
func (m *model) served(from int) bool {
	for i, h := range m.hosts {
		if h.active && h.ready && m.reachable(from, i) {
			return true
		}
	}
	return false
}

func (m *model) active() (all []int) {
	for i, h := range m.hosts {
		if h.active {
			all = append(all, i)
		}
	}
	return all
}

// check wants no two hosts active for longer than an interval and the delay of
// a message, once they hear each other.
func (m *model) check() {
	if m.calm == 0 || len(m.active()) < 2 {
		m.double = 0
		return
	}
	if m.double++; m.double > tickSteps+2*maxDelay {
		m.t.Fatalf("step %d: hosts %v are active and hear each other since %d", m.now, m.active(), m.calm)
	}
}

// settled wants the address on one host with a ready API server, if there is one.
func (m *model) settled() {
	ready := 0
	for _, h := range m.hosts {
		if h.ready {
			ready++
		}
	}
	active := m.active()
	if len(active) > 1 || ready > 0 && (len(active) == 0 || !m.hosts[active[0]].ready) {
		m.t.Fatalf("step %d: %d of %d hosts are ready, active are %v", m.now, ready, len(m.hosts), active)
	}
}

// run alternates faults and calm, and wants that calm changes nothing more once
// it has settled.
func (m *model) run(rounds int) {
	for range rounds {
		m.calm = 0
		for range 1 + m.random.IntN(2000) {
			if m.random.IntN(100) == 0 {
				m.fault()
			}
			m.step()
		}
		m.heal()
		for range settleSteps {
			m.step()
		}
		m.settled()
		before := m.active()
		for range settleSteps {
			m.step()
			if now := m.active(); len(now) != len(before) || len(now) == 1 && now[0] != before[0] {
				m.t.Fatalf("step %d: the address moved from %v to %v in a calm network", m.now, before, now)
			}
		}
	}
}

func TestElectionsInAFaultyNetwork(t *testing.T) {
	for seed := range uint64(300) {
		newModel(t, seed).run(5)
	}
}

func FuzzElections(f *testing.F) {
	f.Add(uint64(1))
	f.Fuzz(func(t *testing.T, seed uint64) { newModel(t, seed).run(3) })
}
