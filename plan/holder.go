// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// holder is a host that may hold a slot of a lane during a run. Only the
// dispatcher uses it.
type holder struct {
	seat
	status  status
	limits  []*limit
	zone    string         // the one with Alone that it is in
	busy    map[string]int // hosts of the lane that took a slot during the run, by such a zone
	before  []*state       // see Plan.before
	open    int            // number of its tasks in the lane that have not succeeded
	entered bool           // it took its slot during the run: it was not down before
	ailing  bool           // it is one of several workers that are down, and that the run repairs
	waits   bool           // it needs a slot, or needed one
	prepare func() error   // waits for Gate.Enter; nil without a gate or a slot
	// Times since the run's start.
	asked, begin, end time.Duration
}

// status is the state of a host in its lane.
type status int

const (
	outside status = iota // it has no slot yet
	holding               // it has a slot
	dead                  // it is down and the run does not repair it
	through               // it has returned its slot
	statuses
)

// limit is the number of hosts of a lane or a zone that may be down at the same time.
type limit struct {
	max   int
	spare bool
	count [statuses]int
}

func (l *limit) free() bool {
	slots := l.max - l.count[dead]
	if l.spare && l.count[dead] == 1 {
		slots = max(slots, 1)
	}
	return l.count[holding] < slots
}

func (h *holder) move(to status) {
	for _, l := range h.limits {
		l.count[h.status]--
		l.count[to]++
	}
	h.status = to
}

// ask records that the host needs a slot.
func (h *holder) ask(now time.Duration) {
	if !h.waits {
		h.waits, h.asked = true, now
	}
}

// enter takes a slot if there is one, and if the host would not have to wait for others
// while it holds the slot.
func (h *holder) enter(now time.Duration) bool {
	was := h.status
	h.move(outside) // so that it does not count itself
	if slices.ContainsFunc(h.limits, func(l *limit) bool { return !l.free() }) || h.otherZone() || slices.ContainsFunc(h.before, unfinished) {
		h.move(was)
		return false
	}
	h.move(holding)
	h.entered, h.begin = true, now
	h.busy[h.zone]++
	return true
}

// otherZone reports whether a host of another zone has a slot, and one of the two zones has to be alone.
func (h *holder) otherZone() bool {
	for zone, hosts := range h.busy {
		if zone != h.zone && hosts > 0 {
			return true
		}
	}
	return false
}

func unfinished(s *state) bool { return !s.succeeded }

// succeeded records that one of the host's tasks has succeeded, and reports whether the
// host has thereby returned its slot.
func (h *holder) succeeded(now time.Duration) bool {
	h.open--
	if h.open > 0 || h.status != holding {
		return false
	}
	h.move(through)
	h.end = now
	if h.entered {
		h.busy[h.zone]--
	}
	return true
}

// lost records that the host is unreachable. A host that took a slot during the run
// keeps it, as the change may be the reason.
func (h *holder) lost(now time.Duration) {
	if h.entered && h.status == holding {
		return
	}
	if !h.waits {
		h.waits, h.asked, h.begin = true, now, now
	}
	h.move(dead)
}

// holders has the hosts of all lanes.
type holders map[seat]*holder

// newHolders returns the hosts in the plan's lanes. Those that are down hold slots if
// the plan has tasks that repair them.
func newHolders(p Plan, tasks map[ID]*state) holders {
	all := make(holders)
	limits := make(map[Lane]*limit)
	zones, alone := make(map[seat][]*limit), make(map[seat]string)
	busy := make(map[Lane]map[string]int)
	for lane, slots := range p.Slots {
		busy[lane] = make(map[string]int)
		limits[lane] = &limit{max: slots.Max, spare: slots.Spare}
		for _, z := range slots.Zones {
			l := &limit{max: z.Max, spare: slots.Spare}
			for _, host := range z.Hosts {
				zones[seat{lane, host}] = append(zones[seat{lane, host}], l)
				if z.Alone {
					alone[seat{lane, host}] = z.Name
				}
			}
		}
	}
	add := func(at seat) *holder {
		if all[at] == nil {
			all[at] = &holder{seat: at, limits: append(zones[at], limits[at.lane]), zone: alone[at], busy: busy[at.lane]}
		}
		return all[at]
	}
	byID := make(map[ID]Task, len(tasks))
	for id, s := range tasks {
		byID[id] = s.task
		if s.task.Lane != "" {
			s.holder = add(s.task.seat())
			s.holder.open++
		}
	}
	for at, ids := range p.before(byID) {
		for _, id := range ids {
			all[at].before = append(all[at].before, tasks[id])
			tasks[id].awaited = true
		}
	}
	for lane, slots := range p.Slots {
		for _, host := range slots.Down {
			h := add(seat{lane, host})
			h.waits = true
			if h.move(dead); h.open > 0 {
				h.move(holding)
			}
		}
	}
	for _, host := range p.Slots[Workers].Down {
		h := all[seat{Workers, host}]
		h.ailing = h.status == holding && limits[Workers].count[holding] > 1
	}
	return all
}

// lost records that a host is unreachable.
func (all holders) lost(host string, now time.Duration) {
	for at, h := range all {
		if at.host == host {
			h.lost(now)
		}
	}
}

// blocking returns the hosts that keep h from taking a slot, sorted: those whose tasks it
// needs, and those that have the slots.
func (all holders) blocking(h *holder) []string {
	var hosts []string
	for _, s := range h.before {
		if unfinished(s) {
			hosts = append(hosts, s.task.About())
		}
	}
	for at, other := range all {
		if other != h && h.waitsFor(other) {
			hosts = append(hosts, at.host)
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// waitsFor reports whether another host has a slot that keeps h from taking one.
func (h *holder) waitsFor(other *holder) bool {
	if other.status != holding && other.status != dead {
		return false
	}
	inOtherZone := other.lane == h.lane && other.zone != h.zone && other.status == holding && other.entered
	return inOtherZone || slices.ContainsFunc(h.limits, func(l *limit) bool { return !l.free() && slices.Contains(other.limits, l) })
}

// report returns the times of each host that needed a slot.
func (all holders) report(took time.Duration) []SlotReport {
	var reports []SlotReport
	for _, at := range slices.SortedFunc(maps.Keys(all), func(a, b seat) int {
		return cmp.Or(cmp.Compare(a.lane, b.lane), cmp.Compare(all[a].asked, all[b].asked), cmp.Compare(a.host, b.host))
	}) {
		h := all[at]
		if !h.waits {
			continue
		}
		r := SlotReport{Lane: at.lane, Host: at.host, Begin: h.asked, Outcome: SlotKept}
		switch h.status {
		case through:
			r.Wait, r.Held, r.Outcome = h.begin-h.asked, h.end-h.begin, SlotReturned
		case outside:
			r.Wait, r.Outcome = took-h.asked, SlotRefused
		case holding, dead:
			r.Wait, r.Held = h.begin-h.asked, took-h.begin
		}
		reports = append(reports, r)
	}
	return reports
}
