// SPDX-License-Identifier: Apache-2.0

package plan_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/plan"
)

func laneHosts(n int, zones ...string) []plan.LaneHost {
	hosts := make([]plan.LaneHost, n)
	for i := range hosts {
		hosts[i] = plan.LaneHost{Name: fmt.Sprintf("w-%d", i+1)}
		if len(zones) > 0 {
			hosts[i].Zone = zones[i%len(zones)]
		}
	}
	return hosts
}

func inRacks(hosts []plan.LaneHost, racks ...string) []plan.LaneHost {
	for i := range hosts {
		hosts[i].Rack = racks[i%len(racks)]
	}
	return hosts
}

func TestShare(t *testing.T) {
	for _, c := range []struct {
		hosts []plan.LaneHost
		max   int
		zones map[string]int
	}{
		{laneHosts(0), 1, nil},
		{laneHosts(1), 1, nil},
		{laneHosts(19), 1, nil},
		{laneHosts(20), 2, nil},
		{laneHosts(1000), 100, nil},
		{laneHosts(50, "a", "b"), 5, map[string]int{"a": 2, "b": 2}},
		{laneHosts(30, "a", "", "b"), 3, map[string]int{"a": 1, "b": 1}},
		{inRacks(laneHosts(80, "a", "b"), "r", "r", "s", "s"), 8, map[string]int{"a": 4, "b": 4, "a/r": 2, "a/s": 2, "b/r": 2, "b/s": 2}},
		{inRacks(laneHosts(40), "r", "s"), 4, map[string]int{"r": 2, "s": 2}},
	} {
		got := plan.Share(10, c.hosts)
		var zones map[string]int
		for _, z := range got.Zones {
			if zones == nil {
				zones = map[string]int{}
			}
			zones[z.Name] = z.Max
		}
		if got.Max != c.max || !reflect.DeepEqual(zones, c.zones) || !got.Spare || got.Down != nil {
			t.Errorf("%d hosts: got %+v, want %d and %v", len(c.hosts), got, c.max, c.zones)
		}
	}
}

func TestOneAtATime(t *testing.T) {
	hosts := laneHosts(3)
	hosts[1].Down = true
	if got, want := plan.OneAtATime(hosts), (plan.Slots{Max: 1, Down: []string{"w-2"}}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func one(down ...string) map[plan.Lane]plan.Slots {
	return map[plan.Lane]plan.Slots{plan.ControlPlane: {Max: 1, Down: down}, plan.Workers: {Max: 1, Spare: true}}
}

func TestCheckLanes(t *testing.T) {
	const cp, w = plan.ControlPlane, plan.Workers
	lookOnly := task("b/1", "a/1")
	lookOnly.Lane = cp
	for name, c := range map[string]struct {
		slots map[plan.Lane]plan.Slots
		tasks []plan.Task
		want  string // of the error; empty for none
	}{
		"no slots":         {nil, []plan.Task{serve(cp, "a/1", "2")}, "a/1 is in lane control-plane, which has no slots"},
		"nobody may enter": {map[plan.Lane]plan.Slots{cp: {}}, nil, "lane control-plane has a limit below 1"},
		"no host of a zone may enter": {
			map[plan.Lane]plan.Slots{cp: {Max: 1, Zones: []plan.Zone{{Name: "a"}}}}, nil, "lane control-plane has a limit below 1"},
		"one after the other": {one(), []plan.Task{serve(cp, "a/1", "2"), serve(cp, "a/2", "2"), serve(cp, "b/1", "2", "a/2"), serve(cp, "b/2", "2", "a/1")}, ""},
		"each needs the other": {
			one(), []plan.Task{serve(cp, "a/1", "2"), serve(cp, "a/2", "2", "b/1"), serve(cp, "b/1", "2"), serve(cp, "b/2", "2", "a/1")},
			"wait for each other's slots: a (lane control-plane) -> b (lane control-plane) -> a (lane control-plane)"},
		"over a task in no lane, and over lanes": {
			one(), []plan.Task{serve(cp, "a/1", "2"), task("c/1", "b/1"), serve(cp, "a/2", "2", "c/1"), serve(w, "b/1", "2"), serve(w, "b/2", "2", "a/1")},
			"wait for each other's slots"},
		"one of them restarts nothing": {one(), []plan.Task{serve(cp, "a/1", "2"), lookOnly, serve(cp, "a/2", "2", "b/1")}, ""},
		"the host that is down needs one that waits for it": {
			one("b"), []plan.Task{serve(cp, "a/1", "2"), serve(cp, "b/1", "2", "a/1")},
			"slots: b (lane control-plane) -> a (lane control-plane) -> b (lane control-plane): "},
		"the same, found from a host outside of the cycle": {
			one("d"), []plan.Task{serve(cp, "a/1", "2", "w/1"), serve(w, "w/1", "2"), serve(cp, "c/1", "2"), serve(cp, "d/1", "2", "c/1")},
			"slots: d (lane control-plane) -> c (lane control-plane) -> d (lane control-plane): "},
		"those that are down need each other": {
			one("a", "b"), []plan.Task{serve(cp, "a/1", "2"), serve(cp, "a/2", "2", "b/1"), serve(cp, "b/1", "2"), serve(cp, "b/2", "2", "a/1")}, ""},
	} {
		err := plan.Plan{Slots: c.slots, Tasks: c.tasks}.Check()
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

// A host that is down holds the slot that others need, so it does not wait for
// them, whoever is in between. What it needs of itself and of other lanes stays.
func TestRepairFirst(t *testing.T) {
	const cp, w = plan.ControlPlane, plan.Workers
	announce := task("a/announce", "a/1")
	announce.For = "b"
	p := plan.Plan{Slots: one("b"), Tasks: []plan.Task{
		serve(cp, "a/1", "2"), task("a/objects", "a/1"), announce, serve(w, "w/1", "2"),
		serve(cp, "b/1", "2", "a/objects", "a/announce"), serve(cp, "b/2", "2", "b/1", "w/1", "a/1"), serve(cp, "c/1", "2", "a/1"),
	}}
	if p.Check() == nil {
		t.Error("b may wait for a, which waits for b")
	}
	repaired := p.RepairFirst()
	if err := repaired.Check(); err != nil {
		t.Error(err)
	}
	want := map[plan.ID]string{"a/objects": "[a/1]", "a/announce": "[]", "b/1": "[a/announce]", "b/2": "[b/1 w/1]", "c/1": "[a/1]"}
	for _, task := range repaired.Tasks {
		if needs := fmt.Sprint(task.Needs); needs != want[task.ID()] && len(task.Needs) > 0 {
			t.Errorf("%s needs %s, want %s", task.ID(), needs, want[task.ID()])
		}
	}
	if len(p.Tasks[5].Needs) != 3 {
		t.Errorf("the plan that it was made from changed: %v", p.Tasks[5].Needs)
	}
}

// rollout is a plan that restarts one unit on each host and then waits until the
// host serves again. The units run on another version.
func rollout(t *testing.T, slots plan.Slots, hosts ...string) *services {
	p := plan.Plan{Slots: map[plan.Lane]plan.Slots{plan.Workers: slots}}
	for _, h := range hosts {
		ready := task(h+"/ready", plan.ID(h+"/runtime"))
		ready.Lane = plan.Workers
		p.Tasks = append(p.Tasks, serve(plan.Workers, h+"/runtime", "2"), ready)
	}
	s := newServices(t, p)
	for i, h := range hosts {
		s.answers[h] = time.Duration(i) // of those that ask at the same time, any may be the first
		s.running[h+"/runtime"] = "1"
		s.takes[plan.ID(h+"/runtime")], s.takes[plan.ID(h+"/ready")] = 2*time.Second, 8*time.Second
	}
	return s
}

func TestLanes(t *testing.T) {
	all := []string{"a", "b", "c", "d"}
	zones := []plan.Zone{{Name: "x", Max: 2, Hosts: all[:2], Alone: true}, {Name: "y", Max: 2, Hosts: all[2:], Alone: true}}
	for name, c := range map[string]struct {
		slots    plan.Slots
		set      func(*services)
		took     time.Duration
		reached  string // hosts that were finished
		blocking string // hosts that kept others from their slots
	}{
		"one at a time": {slots: plan.Slots{Max: 1}, took: 40 * time.Second, reached: "a b c d"},
		"two at a time": {slots: plan.Slots{Max: 2}, took: 20 * time.Second, reached: "a b c d"},
		"one of a zone": {
			slots: plan.Slots{Max: 3, Zones: []plan.Zone{{Name: "x", Max: 1, Hosts: []string{"a", "b", "c"}}}}, took: 30 * time.Second, reached: "a b c d"},
		"one zone after the other": {
			slots: plan.Slots{Max: 4, Zones: zones}, took: 20 * time.Second, reached: "a b c d"},
		"a host fails in its zone": {
			slots: plan.Slots{Max: 4, Zones: zones}, took: 10 * time.Second, reached: "b", blocking: "a",
			set: func(s *services) { s.breaks["a/ready"] = true }},
		"a host of another zone is down": {
			slots: plan.Slots{Max: 4, Zones: zones, Down: []string{"d"}}, took: 20 * time.Second, reached: "a b c",
			set: func(s *services) { s.breaks["d/ready"] = true }},
		"nothing to restart": {
			slots: plan.Slots{Max: 1}, took: 10 * time.Second, reached: "a b c d",
			set: func(s *services) { clear(s.running) }},
		"a host fails in its restart": {
			slots: plan.Slots{Max: 1}, took: 2 * time.Second, blocking: "a",
			set: func(s *services) { s.breaks["a/runtime"] = true }},
		"a host does not serve again": {
			slots: plan.Slots{Max: 1}, took: 10 * time.Second, blocking: "a",
			set: func(s *services) { s.breaks["a/ready"] = true }},
		"one of two slots is left": {
			slots: plan.Slots{Max: 2}, took: 30 * time.Second, reached: "b c d",
			set: func(s *services) { s.breaks["a/ready"] = true }},
		"a host that is down is repaired first": {
			slots: plan.Slots{Max: 1, Down: []string{"c"}}, took: 40 * time.Second, reached: "a b c d"},
		"a host that is down cannot be repaired": {
			slots: plan.Slots{Max: 1, Down: []string{"c"}, Spare: true}, took: 2 * time.Second, blocking: "c",
			set: func(s *services) { s.breaks["c/runtime"] = true }},
		"a majority needs all that are left": {
			slots: plan.Slots{Max: 1, Down: []string{"x"}}, blocking: "x"},
		"one dead worker": {
			slots: plan.Slots{Max: 1, Down: []string{"x"}, Spare: true}, took: 40 * time.Second, reached: "a b c d"},
		"two dead workers": {
			slots: plan.Slots{Max: 1, Down: []string{"x", "y"}, Spare: true}, blocking: "x y"},
		"two dead workers of three that may be": {
			slots: plan.Slots{Max: 3, Down: []string{"x", "y"}, Spare: true}, took: 40 * time.Second, reached: "a b c d"},
		"a worker that is down does not answer": {
			slots: plan.Slots{Max: 1, Down: []string{"a"}, Spare: true}, took: 30 * time.Second, reached: "b c d",
			set: func(s *services) { s.off["a"] = true }},
		"a member does not answer": {
			slots: plan.Slots{Max: 1}, took: 0, blocking: "a",
			set: func(s *services) { s.off["a"] = true; s.takes["b/runtime"] = time.Second }},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := rollout(t, c.slots, all...)
			if c.set != nil {
				c.set(s)
			}
			outcomes, report, err := s.run()
			var reached []string
			for _, h := range all {
				if outcomes[plan.ID(h+"/ready")] == nil {
					reached = append(reached, h)
				}
			}
			_, blocking := notReached(err)
			if strings.Join(reached, " ") != c.reached || strings.Join(blocking, " ") != c.blocking || report.Took.Round(time.Second) != c.took {
				t.Errorf("%s: took %s, reached %v, blocked by %v; want %s, %s, %s\n%v", name, report.Took, reached, blocking, c.took, c.reached, c.blocking, err)
			}
		})
	}
}

// A run says which hosts waited for which, for how long, and what came of it.
func TestSlotsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := rollout(t, plan.Slots{Max: 1}, "a", "b", "c")
		s.takes["b/runtime"] = 5 * time.Second
		s.breaks["b/runtime"] = true
		clear(s.answers)
		for i, h := range []string{"a", "b", "c"} {
			id := plan.ID(h + "/first")
			s.plan.Tasks = append(s.plan.Tasks, task(string(id)))
			s.plan.Tasks[2*i].Needs = []plan.ID{id}
			s.takes[id] = time.Duration(i) * time.Second
		}
		waiting := map[plan.ID][]string{}
		r := plan.Runner{Agent: s.agent, Events: func(e plan.Event) {
			if e.Kind == plan.TaskWaiting {
				waiting[e.Task.ID()] = e.Blocking
			}
		}}
		report, err := r.Run(t.Context(), s.plan)
		want := []plan.SlotReport{
			{Lane: plan.Workers, Host: "a", Held: 10 * time.Second, Outcome: plan.SlotReturned},
			{Lane: plan.Workers, Host: "b", Begin: time.Second, Wait: 9 * time.Second, Held: 5 * time.Second, Outcome: plan.SlotKept},
			{Lane: plan.Workers, Host: "c", Begin: 2 * time.Second, Wait: 13 * time.Second, Outcome: plan.SlotRefused},
		}
		if !reflect.DeepEqual(report.Slots, want) {
			t.Errorf("got  %+v\nwant %+v", report.Slots, want)
		}
		if later := report.Since(time.Minute); later.Slots[1].Begin != 61*time.Second || report.Slots[1].Begin != time.Second {
			t.Errorf("counted from a minute before: %+v", later.Slots)
		}
		if got := fmt.Sprint(waiting); got != "map[b/runtime:[a] c/runtime:[a]]" {
			t.Errorf("waiting: %s", got)
		}
		const text = "b: runtime: failed at \"break\": b/runtime broke\n" +
			"c is not restarted, so that enough hosts stay up: b is down or unfinished; repair that first and run the same command again"
		if err == nil || err.Error() != text {
			t.Errorf("got  %v\nwant %s", err, text)
		}
		if last := report.Tasks[4].Err; !errors.Is(last, plan.ErrNotRun) {
			t.Errorf("the task that got no slot: %v", last)
		}
	})
}

func TestLaneErrorCountsManyHosts(t *testing.T) {
	e := plan.LaneError{Lane: plan.Workers, Hosts: []string{"a", "b", "c", "d", "e", "f", "g"}, Blocking: []string{"x", "y"}}
	if text := e.Error(); !strings.HasPrefix(text, "a, b, c, d, e and 2 more are not restarted") || !strings.Contains(text, ": x, y are down") {
		t.Error(text)
	}
}

// The slot belongs to the host that a task is about: a node is drained through
// the API, from another host.
func TestSlotOfTaskFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := rollout(t, plan.Slots{Max: 1}, "a", "b")
		for i := range s.plan.Tasks {
			s.plan.Tasks[i].For = s.plan.Tasks[i].Host
			s.plan.Tasks[i].Host = "cp"
			s.plan.Tasks[i].Part = s.plan.Tasks[i].For
			id := s.plan.Tasks[i].ID()
			s.plan.Tasks[i].Steps[0] = step.Absent{Path: string(id)}
			s.takes[id] = time.Second
			if i%2 == 1 {
				s.plan.Tasks[i].Needs = []plan.ID{s.plan.Tasks[i-1].ID()}
			}
		}
		_, report, err := s.run()
		var hosts []string
		for _, slot := range report.Slots {
			hosts = append(hosts, slot.Host)
		}
		slices.Sort(hosts)
		if err != nil || report.Took != 4*time.Second || !slices.Equal(hosts, []string{"a", "b"}) {
			t.Errorf("took %s, slots %+v: %v", report.Took, report.Slots, err)
		}
	})
}

// A cancelled run does not blame a lane.
func TestCancelledInALane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := rollout(t, plan.Slots{Max: 1}, "a", "b")
		ctx, cancel := newCancelled(t, time.Second)
		defer cancel()
		r := plan.Runner{Agent: s.agent}
		_, err := r.Run(ctx, s.plan)
		if hosts, _ := notReached(err); hosts != nil || !errors.Is(err, errInterrupted) {
			t.Errorf("got %v", err)
		}
	})
}
