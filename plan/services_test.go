// SPDX-License-Identifier: Apache-2.0

package plan_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/plan"
)

// services is hosts in memory that run units. It remembers what each unit was
// started on, and watches that no more hosts are down at once than the plan
// allows. A host is down from its first restart until its last task of the lane
// has succeeded.
type services struct {
	t       *testing.T
	plan    plan.Plan
	takes   map[plan.ID]time.Duration
	breaks  map[plan.ID]bool // tasks whose step fails
	off     map[string]bool  // hosts that cannot be reached
	running map[string]string
	answers map[string]time.Duration // how long a host takes to answer a check

	mu        sync.Mutex
	open      map[string]int // tasks of a lane and host that have not succeeded
	restarted map[string]bool
	peak      map[plan.Lane]int
	restarts  int
}

func newServices(t *testing.T, p plan.Plan) *services {
	s := &services{
		t: t, plan: p, takes: map[plan.ID]time.Duration{}, breaks: map[plan.ID]bool{}, off: map[string]bool{},
		running: map[string]string{}, answers: map[string]time.Duration{}, open: map[string]int{}, restarted: map[string]bool{}, peak: map[plan.Lane]int{},
	}
	for _, task := range p.Tasks {
		if task.Lane != "" {
			s.open[key(task.Lane, task.About())]++
		}
	}
	return s
}

func key(lane plan.Lane, host string) string { return string(lane) + "/" + host }

// serve makes a task whose unit is to run on some version.
func serve(lane plan.Lane, id, version string, needs ...plan.ID) plan.Task {
	t := task(id, needs...)
	t.Lane = lane
	t.Steps = append(t.Steps, step.Unit{Name: id, Inputs: []string{version}}, step.Absent{Path: "after"})
	return t
}

func (s *services) agent(_ context.Context, host string) (plan.Agent, error) {
	if s.off[host] {
		return nil, fmt.Errorf("%s is off", host)
	}
	return server{s, host}, nil
}

type server struct {
	*services
	host string
}

func (s server) Apply(ctx context.Context, steps step.List, check bool, each func(step.Event)) error {
	id := plan.ID(steps[0].(step.Absent).Path)
	if check {
		time.Sleep(s.answers[s.host])
		s.check(steps, each)
		return nil
	}
	i := slices.IndexFunc(s.plan.Tasks, func(t plan.Task) bool { return t.ID() == id })
	s.begin(s.plan.Tasks[i])
	select {
	case <-time.After(s.takes[id]):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if s.breaks[id] {
		each(step.Event{Text: "break", State: step.Failed, Cause: string(id) + " broke"})
		return nil
	}
	each(step.Event{State: step.Changed})
	s.end(s.plan.Tasks[i])
	return nil
}

func (s server) check(steps step.List, each func(step.Event)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, last := steps[len(steps)-1].(step.Unit); !last {
		s.t.Errorf("steps after the last unit are checked: %v", steps)
	}
	for i, one := range steps {
		u, is := one.(step.Unit)
		each(step.Event{Index: i, State: step.WouldChange, Restarts: is && s.wouldRestart(u)})
	}
}

func (s *services) wouldRestart(u step.Unit) bool {
	return s.running[u.Name] != "" && s.running[u.Name] != u.Inputs[0]
}

// begin restarts the task's units, which takes the host down.
func (s *services) begin(t plan.Task) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range t.Steps {
		u, is := one.(step.Unit)
		if !is {
			continue
		}
		if s.wouldRestart(u) {
			s.restarts++
			if t.Lane != "" {
				s.restart(t)
			}
		}
		s.running[u.Name] = u.Inputs[0]
	}
}

func (s *services) restart(t plan.Task) {
	slots, at := s.plan.Slots[t.Lane], key(t.Lane, t.About())
	if s.restarted[at] || slices.Contains(slots.Down, t.About()) {
		return // it is down already
	}
	s.restarted[at] = true
	s.watch(t, "", slots.Max, nil)
	for _, z := range slots.Zones {
		if slices.Contains(z.Hosts, t.About()) {
			s.watch(t, z.Name, z.Max, z.Hosts)
		}
	}
}

// watch fails the test if a host was one too many.
func (s *services) watch(t plan.Task, zone string, most int, hosts []string) {
	slots := s.plan.Slots[t.Lane]
	busy, dead := 0, 0
	for at, open := range s.open {
		lane, host := split(at)
		if lane != t.Lane || open == 0 || hosts != nil && !slices.Contains(hosts, host) {
			continue
		}
		switch wasDown := slices.Contains(slots.Down, host); {
		case wasDown && s.off[host]:
			dead++
		case wasDown || s.restarted[at]:
			busy++
		}
	}
	for _, host := range slots.Down {
		if _, has := s.open[key(t.Lane, host)]; !has && (hosts == nil || slices.Contains(hosts, host)) {
			dead++
		}
	}
	allowed := most - dead
	if slots.Spare && dead == 1 {
		allowed = max(allowed, 1)
	}
	if busy > allowed {
		s.t.Errorf("%s: %d hosts of lane %s %s are restarted at once beside %d dead ones, at most %d may be", t.ID(), busy, t.Lane, zone, dead, allowed)
	}
	if zone == "" {
		s.peak[t.Lane] = max(s.peak[t.Lane], busy)
	}
}

func (s *services) end(t plan.Task) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.Lane != "" {
		s.open[key(t.Lane, t.About())]--
	}
}

func split(at string) (plan.Lane, string) {
	for _, lane := range []plan.Lane{plan.ControlPlane, plan.Workers} {
		if n := len(lane); len(at) > n && at[:n+1] == string(lane)+"/" {
			return lane, at[n+1:]
		}
	}
	return "", at
}

// run executes the plan and returns what became of each task.
func (s *services) run() (map[plan.ID]error, plan.Report, error) {
	r := plan.Runner{Agent: s.agent}
	report, err := r.Run(s.t.Context(), s.plan)
	outcomes := map[plan.ID]error{}
	for _, t := range report.Tasks {
		outcomes[t.Task.ID()] = t.Err
	}
	return outcomes, report, err
}

// notReached returns the hosts that a lane's error names, and those that block it.
func notReached(err error) (hosts, blocking []string) {
	var refused *plan.LaneError
	if errors.As(err, &refused) {
		return refused.Hosts, refused.Blocking
	}
	return nil, nil
}

// clone returns the same hosts before the run, for another one.
func (s *services) clone(running map[string]string) *services {
	other := newServices(s.t, s.plan)
	other.breaks, other.off, other.running = s.breaks, s.off, maps.Clone(running)
	return other
}
