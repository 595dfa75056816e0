// SPDX-License-Identifier: Apache-2.0

// Package plan has the plan of an install, which is data, and the Runner that executes
// it. A plan is a graph of tasks, and a task is a list of steps on one host.
//
// A task waits only for the tasks in its Needs, not for other hosts or phases: a fast host
// does not wait for a slow one, and programs are uploaded to one host while another one
// creates certificates.
//
// Lanes limit how many hosts restart services at the same time, see Slots. To
// use them, a planner sets Task.Lane of the tasks that restart services and of
// those that wait until the host is working again, and Plan.Slots of each lane. A task
// without a lane never waits for a slot.
package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/plan/history"
)

// ID names a task: host/phase or host/phase/part.
type ID = history.TaskID

// Task is a list of steps that are executed in order on one host.
type Task struct {
	Host  string
	Phase string
	Part  string   // empty, or which part of the phase this is
	Kind  TaskKind `json:",omitempty"`
	// For is the host that the task is about, if that is not Host: a task that labels a node
	// through the API runs on a control-plane host.
	For string `json:",omitempty"`
	// Lane is the lane in which the host About needs a slot if a step would restart a
	// service. It is empty for services that have never run, and for tasks about the whole
	// cluster.
	Lane  Lane `json:",omitempty"`
	Needs []ID `json:",omitempty"`
	Steps step.List
	// Disrupts is set if the task needs a slot of its lane although it restarts no service.
	Disrupts bool `json:",omitempty"`
}

// ID returns the task's name.
func (t Task) ID() ID {
	if t.Part == "" {
		return ID(t.Host + "/" + t.Phase)
	}
	return ID(t.Host + "/" + t.Phase + "/" + t.Part)
}

// About returns the host that the task is about.
func (t Task) About() string {
	if t.For != "" {
		return t.For
	}
	return t.Host
}

// Step returns the step that an event is about, or nil if a host has sent an invalid index.
func (t Task) Step(e step.Event) step.Step {
	if e.Index < 0 || e.Index >= len(t.Steps) {
		return nil
	}
	return t.Steps[e.Index]
}

// Plan has the tasks of a run. Tasks that could start at the same time start in this
// order.
type Plan struct {
	Cluster string
	Slots   map[Lane]Slots `json:",omitempty"` // of each lane that tasks are in
	Tasks   []Task
	// LeftOut are hosts that the plan lacks tasks for, sorted; see Without.
	LeftOut []string `json:",omitempty"`
	// Goal names what the plan achieves, and Undoes are the runs that it undoes. Both are for the record of its run.
	Goal   string   `json:",omitempty"`
	Undoes []string `json:",omitempty"`
	// Losses are what the goal allows the run to destroy.
	Losses []Loss `json:",omitempty"`
}

// Only returns the plan with the tasks for which keep returns true. Needs for other
// tasks are removed, as if these had succeeded.
func (p Plan) Only(keep func(Task) bool) Plan {
	var tasks []Task
	left := make(map[ID]bool)
	for _, t := range p.Tasks {
		if keep(t) {
			tasks = append(tasks, t)
			left[t.ID()] = true
		}
	}
	for i := range tasks {
		var needs []ID
		for _, n := range tasks[i].Needs {
			if left[n] {
				needs = append(needs, n)
			}
		}
		tasks[i].Needs = needs
	}
	p.Tasks = tasks
	return p
}

// Without returns the plan without the tasks that run on absent hosts or are about
// them. These hosts are added to LeftOut.
func (p Plan) Without(absent func(host string) bool) Plan {
	rest := p.Only(func(t Task) bool { return !absent(t.Host) && !absent(t.About()) })
	rest.LeftOut = slices.Clone(p.LeftOut)
	for _, t := range p.Tasks {
		for _, host := range []string{t.Host, t.About()} {
			if absent(host) {
				rest.LeftOut = append(rest.LeftOut, host)
			}
		}
	}
	slices.Sort(rest.LeftOut)
	rest.LeftOut = slices.Compact(rest.LeftOut)
	return rest
}

// Hosts returns the hosts that tasks run on, sorted.
func (p Plan) Hosts() []string {
	var hosts []string
	for _, t := range p.Tasks {
		hosts = append(hosts, t.Host)
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// Check returns an error if two tasks have the same ID, a task needs one that is not in
// the plan, tasks need each other, or hosts would block each other in a lane.
func (p Plan) Check() error {
	byID := make(map[ID]Task, len(p.Tasks))
	var ids []ID
	for _, t := range p.Tasks {
		if _, twice := byID[t.ID()]; twice {
			return fmt.Errorf("plan: two tasks are called %s", t.ID())
		}
		byID[t.ID()] = t
		ids = append(ids, t.ID())
	}
	for _, t := range p.Tasks {
		for _, n := range t.Needs {
			if _, ok := byID[n]; !ok {
				return fmt.Errorf("plan: %s needs %s, which is not in the plan", t.ID(), n)
			}
		}
	}
	if loop := cycle(ids, func(id ID) []ID { return byID[id].Needs }); loop != nil {
		return fmt.Errorf("plan: tasks need each other: %s", join(loop))
	}
	return p.checkLanes(byID)
}

// cycle returns the first cycle that it finds, or nil. The first node of the cycle is
// also its last.
func cycle[N comparable](nodes []N, next func(N) []N) []N {
	const visiting, done = 1, 2
	state := make(map[N]int, len(nodes))
	var path []N
	var visit func(N) []N
	visit = func(n N) []N {
		switch state[n] {
		case visiting:
			return append(path[slices.Index(path, n):], n)
		case done:
			return nil
		}
		state[n] = visiting
		path = append(path, n)
		for _, m := range next(n) {
			if loop := visit(m); loop != nil {
				return loop
			}
		}
		path = path[:len(path)-1]
		state[n] = done
		return nil
	}
	for _, n := range nodes {
		if loop := visit(n); loop != nil {
			return loop
		}
	}
	return nil
}

func join[N any](path []N) string {
	text := make([]string, len(path))
	for i, n := range path {
		text[i] = fmt.Sprint(n)
	}
	return strings.Join(text, " -> ")
}
