// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Lane is a group of hosts of which only some may be down at the same time.
type Lane string

const (
	// ControlPlane is the lane of hosts with an API server or a member of etcd. It is one
	// lane for both, as otherwise two of three hosts could be down.
	ControlPlane Lane = "control-plane"
	// Workers is the lane of all other hosts.
	Workers Lane = "workers"
)

// Slots limits how many hosts of a lane may be down at the same time.
//
// A host takes a slot before its first task of the lane that restarts a
// service, and returns it when its last task of the lane has succeeded. A host
// that fails keeps its slot, so a bad change stops by itself.
type Slots struct {
	Max int // hosts of the whole lane, at least 1
	// Zones have limits of their own.
	Zones []Zone `json:",omitempty"`
	// Down are the hosts of the lane that are down when the run begins. They hold slots from
	// the start, even more than Max, and so are repaired first.
	Down []string `json:",omitempty"`
	// Spare leaves one slot while a single host is down that the plan does not
	// repair: a dead worker does not block a small cluster forever. It must be
	// false where a majority of the hosts has to be up.
	Spare bool `json:",omitempty"`
}

// Zone is a group of hosts that are likely to fail together, such as those of a rack.
type Zone struct {
	Name  string
	Max   int // at least 1
	Hosts []string
	// Alone is set if no host outside of the zone may take a slot while one of its hosts has one, so that programs
	// which run in two zones are never interrupted in both. Hosts that are down when the run begins do not matter:
	// their programs run elsewhere by then, and their repair may fail.
	Alone bool `json:",omitempty"`
}

// LaneHost is the part of a host's state on which slots depend.
type LaneHost struct {
	Name       string
	Zone, Rack string // empty if it is in none
	Down       bool   // it belongs to the cluster and is not working now
}

// OneAtATime returns the slots of a lane in which a majority of the hosts must be up.
func OneAtATime(hosts []LaneHost) Slots { return Slots{Max: 1, Down: down(hosts)} }

// Share returns the slots of a lane in which a percentage of the hosts may be
// down, and of those in each zone and each rack: rounded down, but at least one
// host. Zones are restarted one after the other, and racks are not: there may be
// many of them.
func Share(percent int, hosts []LaneHost) Slots {
	share := func(n int) int { return max(1, n*percent/100) }
	zones, racks := make(map[string][]string), make(map[string][]string)
	for _, h := range hosts {
		if h.Zone != "" {
			zones[h.Zone] = append(zones[h.Zone], h.Name)
		}
		if h.Rack != "" {
			name := strings.TrimPrefix(h.Zone+"/"+h.Rack, "/") // racks of two zones can have the same name
			racks[name] = append(racks[name], h.Name)
		}
	}
	slots := Slots{Max: share(len(hosts)), Down: down(hosts), Spare: true}
	for _, name := range slices.Sorted(maps.Keys(zones)) {
		slots.Zones = append(slots.Zones, Zone{Name: name, Max: share(len(zones[name])), Hosts: zones[name], Alone: true})
	}
	for _, name := range slices.Sorted(maps.Keys(racks)) {
		slots.Zones = append(slots.Zones, Zone{Name: name, Max: share(len(racks[name])), Hosts: racks[name]})
	}
	return slots
}

func down(hosts []LaneHost) []string {
	var names []string
	for _, h := range hosts {
		if h.Down {
			names = append(names, h.Name)
		}
	}
	return names
}

// seat is a host's place in a lane.
type seat struct {
	lane Lane
	host string
}

func (s seat) String() string { return fmt.Sprintf("%s (lane %s)", s.host, s.lane) }

func (t Task) seat() seat { return seat{t.Lane, t.About()} }

// mayRestart reports whether a task has steps that can restart a service.
func (t Task) mayRestart() bool {
	return t.Disrupts || len(t.Steps.UpToLastRestarter()) > 0
}

// before returns, for each seat, the tasks of other seats that its own tasks need,
// directly or indirectly, and that may have to wait for a slot. A host takes its slot
// only after them. From then on no task that it needs waits for a slot, so it can
// finish and return its own.
func (p Plan) before(byID map[ID]Task) map[seat][]ID {
	tasks := make(map[seat][]ID)
	for _, t := range p.Tasks {
		if t.Lane != "" {
			tasks[t.seat()] = append(tasks[t.seat()], t.ID())
		}
	}
	down := p.downSeats()
	before, needs := make(map[seat][]ID, len(tasks)), down.waitingNeeds(byID)
	for at, own := range tasks {
		seen := make(map[ID]bool)
		var visit func(ID)
		visit = func(id ID) {
			if seen[id] {
				return
			}
			seen[id] = true
			if t := byID[id]; t.seat() != at && down.mayWait(t) {
				before[at] = append(before[at], id)
			}
			for _, n := range needs(id) {
				visit(n)
			}
		}
		for _, id := range own {
			visit(id)
		}
	}
	return before
}

// downSeats is the set of the hosts in Slots.Down of all lanes.
type downSeats map[seat]bool

func (p Plan) downSeats() downSeats {
	down := make(downSeats)
	for lane, slots := range p.Slots {
		for _, host := range slots.Down {
			down[seat{lane, host}] = true
		}
	}
	return down
}

// waitingNeeds returns a function for those needs of a task that may have to wait for a slot, or need one that may.
// In an upgrade each host needs the uploads to all others, which do not.
func (down downSeats) waitingNeeds(byID map[ID]Task) (needs func(ID) []ID) {
	known := make(map[ID][]ID, len(byID))
	return func(id ID) []ID {
		found, ok := known[id]
		if !ok {
			for _, n := range byID[id].Needs {
				if len(needs(n)) > 0 || down.mayWait(byID[n]) {
					found = append(found, n)
				}
			}
			known[id] = found
		}
		return found
	}
}

// mayWait reports whether a task may have to wait for a slot.
func (down downSeats) mayWait(t Task) bool {
	return t.Lane != "" && t.mayRestart() && !down[t.seat()]
}

// RepairFirst returns the plan without the needs that would block the repair of hosts
// that are down. These are needs for tasks of other hosts that may wait for a slot of
// the same lane, as the hosts that are down hold the slots. The other hosts are
// working, so the repair does not depend on their tasks. Tasks that follow the repair, such
// as the stages of a new key for Secrets, keep their needs.
func (p Plan) RepairFirst() Plan {
	byID := make(map[ID]Task, len(p.Tasks))
	for _, t := range p.Tasks {
		byID[t.ID()] = t
	}
	down := p.downSeats()
	repairs := p.repairs(down, byID)
	p.Tasks = slices.Clone(p.Tasks)
	for i, t := range p.Tasks {
		for lane := range p.Slots {
			if at := (seat{lane, t.About()}); down[at] && repairs[t.ID()] {
				p.Tasks[i].Needs = slices.DeleteFunc(slices.Clone(p.Tasks[i].Needs), func(n ID) bool { return down.mayWaitFor(at, n, byID) })
			}
		}
	}
	return p
}

// repairs returns the tasks that hosts which are down have in their lanes, and all that these need.
func (p Plan) repairs(down downSeats, byID map[ID]Task) map[ID]bool {
	found := make(map[ID]bool)
	var visit func(ID)
	visit = func(id ID) {
		if !found[id] {
			found[id] = true
			for _, n := range byID[id].Needs {
				visit(n)
			}
		}
	}
	for _, t := range p.Tasks {
		if down[t.seat()] {
			visit(t.ID())
		}
	}
	return found
}

// mayWaitFor reports whether a task of another host than the one at a seat, or
// one that it needs, may have to wait for a slot of the lane.
func (down downSeats) mayWaitFor(at seat, id ID, byID map[ID]Task) bool {
	seen := make(map[ID]bool)
	var visit func(ID) bool
	visit = func(id ID) bool {
		t := byID[id]
		if seen[id] || t.About() == at.host {
			return false
		}
		seen[id] = true
		return t.Lane == at.lane && down.mayWait(t) || slices.ContainsFunc(t.Needs, visit)
	}
	return visit(id)
}

// checkLanes reports lanes without slots, and hosts that would wait for each
// other's slots forever.
func (p Plan) checkLanes(byID map[ID]Task) error {
	for _, t := range p.Tasks {
		if _, ok := p.Slots[t.Lane]; t.Lane != "" && !ok {
			return fmt.Errorf("plan: %s is in lane %s, which has no slots", t.ID(), t.Lane)
		}
	}
	for _, lane := range slices.Sorted(maps.Keys(p.Slots)) {
		slots := p.Slots[lane]
		if slots.Max < 1 || slices.ContainsFunc(slots.Zones, func(z Zone) bool { return z.Max < 1 }) {
			return fmt.Errorf("plan: lane %s has a limit below 1, so nothing in it could be restarted", lane)
		}
	}
	before := p.before(byID)
	seats := slices.SortedFunc(maps.Keys(before), func(a, b seat) int { return strings.Compare(a.String(), b.String()) })
	down := p.downSeats()
	loop := cycle(seats, func(s seat) []seat { return p.seatsBefore(s, before[s], down, byID) })
	if loop == nil {
		return nil
	}
	loop = slices.DeleteFunc(loop[:len(loop)-1], func(s seat) bool { return s == allDown(s.lane) })
	loop = append(loop, loop[0])
	return fmt.Errorf("plan: hosts would wait for each other's slots: %s: a task of one needs a task of the next; take one of these tasks out of its lane", join(loop))
}

// allDown stands for the hosts of a lane that are down, so that not each of the others lists them.
func allDown(lane Lane) seat { return seat{lane: lane} }

// seatsBefore returns the seats that a host waits for before it takes its slot:
// those of tasks that it needs, and hosts of its lane that are down.
func (p Plan) seatsBefore(s seat, tasks []ID, down downSeats, byID map[ID]Task) []seat {
	var seats []seat
	for _, id := range tasks {
		seats = append(seats, byID[id].seat())
	}
	switch {
	case s == allDown(s.lane):
		for _, host := range p.Slots[s.lane].Down {
			seats = append(seats, seat{s.lane, host})
		}
	case !down[s]:
		seats = append(seats, allDown(s.lane))
	}
	return seats
}

// LaneError reports hosts on which nothing was restarted because no more hosts of
// their lane may be down.
type LaneError struct {
	Lane  Lane
	Hosts []string // that got no slot, sorted
	// Blocking are the hosts that are down or whose tasks did not all succeed, sorted.
	Blocking []string
}

func (e *LaneError) Error() string {
	return fmt.Sprintf("%s not restarted, so that enough hosts stay up: %s down or unfinished; repair that first and run the same command again",
		are(e.Hosts), are(e.Blocking))
}

// Unwrap returns ErrNotRun.
func (e *LaneError) Unwrap() error { return ErrNotRun }

// are lists hosts with a verb; of many it counts the rest.
func are(hosts []string) string {
	const most = 5
	switch n := len(hosts); {
	case n == 1:
		return hosts[0] + " is"
	case n > most:
		return fmt.Sprintf("%s and %d more are", strings.Join(hosts[:most], ", "), n-most)
	default:
		return strings.Join(hosts, ", ") + " are"
	}
}
