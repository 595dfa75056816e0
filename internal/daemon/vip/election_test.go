// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"fmt"
	"testing"
)

// event is one thing that happens to an election, and what must follow.
type event struct {
	do     func(e *election) orders
	want   orders
	active bool
}

func ticks(n int) func(*election) orders {
	return func(e *election) (last orders) {
		for range n {
			last = e.tick()
		}
		return last
	}
}

func hears(from int, a Advert) func(*election) orders {
	return func(e *election) orders { return e.hear(from, a) }
}

func answers(served bool) func(*election) orders {
	return func(e *election) orders { return e.answered(served) }
}

func ready(is bool) func(*election) orders {
	return func(e *election) orders { e.ready = is; return orders{} }
}

func resumes(e *election) orders {
	e.active, e.ready, e.resumed = true, true, true
	return orders{}
}

func TestElection(t *testing.T) {
	none, send, took, ask := orders{}, orders{advertise: true}, orders{advertise: true, announce: true}, orders{advertise: true, ask: true}
	backup, unready := Advert{Ready: true}, Advert{}
	active := func(term uint64) Advert { return Advert{Ready: true, Active: true, claim: claim{Term: term}} }
	ill := func(term uint64) Advert { return Advert{Active: true, claim: claim{Term: term}} }
	for name, test := range map[string]struct {
		hosts, self int
		events      []event
	}{
		"a single host takes it when its API server is ready": {1, 0, []event{
			{ticks(20), send, false}, {ready(true), none, false}, {ticks(1), took, true},
			{ready(false), none, true}, {ticks(20), send, true},
		}},
		"the first of those that are ready takes it at once": {3, 1, []event{
			{ready(true), none, false}, {hears(0, unready), none, false}, {hears(2, backup), none, false}, {ticks(1), took, true},
		}},
		"the second waits for the first": {3, 1, []event{
			{ready(true), none, false}, {hears(0, backup), none, false}, {hears(2, backup), none, false},
			{ticks(1), send, false}, {ticks(1), send, false}, {ticks(1), took, true},
		}},
		"a host that hears nobody asks first": {3, 2, []event{
			{ready(true), none, false}, {ticks(downTicks + 4*skewTicks - 1), send, false}, {ticks(1), ask, false}, {ticks(3), send, false},
			{answers(true), none, false}, {ticks(downTicks + 4*skewTicks - 1), send, false}, {ticks(1), ask, false}, {answers(false), took, true},
		}},
		"an answer that comes too late counts for nothing": {3, 2, []event{
			{ready(true), none, false}, {ticks(downTicks + 4*skewTicks), ask, false}, {hears(0, active(1)), none, false}, {answers(false), none, false},
		}},
		"an active host without a ready API server is replaced": {3, 1, []event{
			{ready(true), none, false}, {hears(0, active(4)), none, false}, {ticks(1), send, false}, {hears(0, ill(4)), none, false},
			{ticks(skewTicks), send, false}, {ticks(1), took, true}, {hears(0, ill(4)), took, true},
		}},
		"it stays where nobody else is ready": {3, 1, []event{
			{hears(0, ill(4)), none, false}, {ticks(4), send, false},
		}},
		"the one that replaced this host keeps it": {3, 0, []event{
			{ready(true), none, false}, {hears(1, backup), none, false}, {hears(2, backup), none, false}, {ticks(1), took, true},
			{hears(1, active(2)), none, false}, {ticks(1), send, false},
		}},
		"of two at the same time the first host keeps it": {2, 1, []event{
			{ready(true), none, false}, {hears(0, unready), none, false}, {ticks(1), took, true}, {hears(0, active(1)), none, false},
		}},
		"and corrects the neighbours' caches": {2, 0, []event{
			{ready(true), none, false}, {hears(1, unready), none, false}, {ticks(1), took, true}, {hears(1, active(1)), took, true},
		}},
		"a minority's claim gives way to an equal one": {3, 0, []event{
			{ready(true), none, false}, {hears(1, active(3)), none, false}, {ticks(downTicks), ask, false}, {answers(false), took, true},
			{hears(1, active(3)), none, false},
		}},
		"a host that has just started learns the term from others": {3, 1, []event{
			{ready(true), none, false}, {ticks(downTicks - 1), send, false}, {hears(2, Advert{claim: claim{Term: 6}}), none, false}, {ticks(1), ask, false},
			{answers(false), took, true}, {hears(0, active(6)), took, true},
		}},
		"a host that has restarted does not claim the term of its successor": {3, 0, []event{
			{resumes, none, true}, {hears(2, Advert{claim: claim{Term: 1}}), none, true}, {ticks(downTicks), send, true},
			{hears(2, Advert{claim: claim{Term: 2}}), none, true}, {hears(1, active(2)), none, false},
		}},
		"an active host that resigns is followed without delay": {3, 1, []event{
			{ready(true), none, false}, {hears(0, active(1)), none, false}, {hears(2, backup), none, false}, {ticks(1), send, false},
			{hears(0, unready), none, false}, {ticks(1), took, true},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			e := newElection(test.hosts, test.self)
			for i, event := range test.events {
				if got := event.do(e); got != event.want || e.active != event.active {
					t.Fatalf("event %d: orders %+v and active %t, want %+v and %t; %s", i, got, e.active, event.want, event.active, state(e))
				}
			}
		})
	}
}

func state(e *election) string { return fmt.Sprintf("%+v", *e) }
