// SPDX-License-Identifier: Apache-2.0

package progress

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/internal/text/screen"
	"github.com/muster-project/muster/internal/text/screen/screentest"
	"github.com/muster-project/muster/plan"
)

// fleetPlan has two tasks for each host: an install, and one that begins when
// the first host has done its own.
func fleetPlan(hosts int) plan.Plan {
	var p plan.Plan
	for i := range hosts {
		name := fmt.Sprintf("node-%d", i+1)
		p.Tasks = append(p.Tasks,
			plan.Task{Host: name, Phase: "runtime", Part: "install", Steps: step.List{
				step.Directory{Path: "/opt/muster/bin"}, step.Directory{Path: "/opt/muster/" + strings.Repeat("long/", 20)},
			}},
			plan.Task{Host: name, Phase: "cni", Part: "ready", Needs: []plan.ID{"node-1/runtime/install"},
				Steps: step.List{apistep.NodeReady{Node: name, Condition: "Ready"}}},
		)
	}
	return p
}

func TestRunState(t *testing.T) {
	begun := time.Unix(0, 0)
	at := func(seconds int) time.Time { return begun.Add(time.Duration(seconds) * time.Second) }
	for _, hosts := range []int{3, 300} {
		p := fleetPlan(hosts)
		r := newRunState(p, begun)
		say := func(task, seconds int, kind plan.Kind, e step.Event, err error) {
			r.event(plan.Event{Kind: kind, Task: p.Tasks[task], Step: e, Err: err}, at(seconds))
		}
		for i := range hosts {
			say(2*i, i/10, plan.TaskStarted, step.Event{}, nil)
			say(2*i, i/10+1, plan.StepReported, step.Event{Index: 0, State: step.Unchanged}, nil)
		}
		say(0, 40, plan.TaskFinished, step.Event{}, nil)
		say(1, 41, plan.TaskStarted, step.Event{}, nil)
		say(1, 42, plan.StepReported, step.Event{State: step.Waiting,
			Cause: "KubeletNotReady: container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady message: cni plugin not initialized"}, nil)
		say(4, 43, plan.TaskFinished, step.Event{}, errors.New("no space left"))
		for _, size := range [][2]int{{80, 24}, {200, 60}} {
			lines := r.view(at(61), min(size[0]-1, 79), size[1])
			if len(lines) > size[1]/2+1 {
				t.Errorf("%d lines of %d", len(lines), size[1])
			}
			for _, line := range lines {
				if text.StringWidth(line) > 79 {
					t.Errorf("too wide: %q", line)
				}
			}
			golden.Equal(t, fmt.Sprintf("view-%d-hosts-%dx%d.golden", hosts, size[0], size[1]), []byte(strings.Join(lines, "\n")+"\n"))
		}
		golden.Equal(t, fmt.Sprintf("waits-%d-hosts.golden", hosts), []byte(strings.Join(r.longest(at(61)), "\n")+"\n"))
	}
}

// A host that waits for a slot of its lane is not shown as done.
func TestRunStateInALane(t *testing.T) {
	p := fleetPlan(2)
	r := newRunState(p, time.Unix(0, 0))
	host := r.byName["node-2"]
	for _, c := range []struct {
		event plan.Event
		want  string
	}{
		{plan.Event{Kind: plan.TaskWaiting, Blocking: []string{"node-1"}}, "waiting for its turn to restart services, after node-1"},
		{plan.Event{Kind: plan.TaskWaiting, Blocking: []string{"node-1", "node-3"}}, "waiting for its turn to restart services, after 2 hosts"},
		{plan.Event{Kind: plan.TaskStarted}, "waiting for node-1: runtime (install)"},
	} {
		c.event.Task = p.Tasks[2]
		if r.event(c.event, time.Unix(0, 0)); r.idle(host) != c.want {
			t.Errorf("after %s: %q, want %q", c.event.Kind, r.idle(host), c.want)
		}
	}
}

// A run of three hosts and of three hundred on a small window and a large one:
// the view is there once, and the failure above it.
func TestProgressInWindow(t *testing.T) {
	t.Setenv("TERM", "xterm-256color")
	t.Setenv("CI", "")
	for _, hosts := range []int{3, 300} {
		for _, size := range [][2]int{{80, 24}, {200, 60}} {
			window := screentest.New(t, size[0], size[1])
			p := fleetPlan(hosts)
			r := newProgress(t.Context(), console.Streams{Err: screen.New(window.TTY)}, p, time.Now())
			for i, task := range p.Tasks {
				r.event(plan.Event{Kind: plan.TaskStarted, Task: task})
				if i%2 == 0 {
					r.event(plan.Event{Kind: plan.TaskFinished, Task: task, Changed: 1})
				}
			}
			last := p.Tasks[len(p.Tasks)-1]
			r.event(plan.Event{Kind: plan.TaskFinished, Task: last, Err: errors.New("full")})
			summary := fmt.Sprintf("%d of %d tasks done, 1 failed; %d of %d hosts at work; ", hosts, 2*hosts, hosts-1, hosts)
			shown, ok := window.WaitFor(func(s string) bool {
				return strings.Contains(s, summary) && strings.Count(s, " at work; ") == 1 && strings.Count(s, ": full\n") == 1
			})
			if !ok {
				t.Errorf("%d hosts at %v:\n%s", hosts, size, shown)
			}
			r.stop()
			if shown, ok = window.WaitFor(func(s string) bool { return strings.HasSuffix(s, ": full\n") }); !ok {
				t.Errorf("%d hosts at %v, at the end:\n%s", hosts, size, shown)
			}
		}
	}
}
