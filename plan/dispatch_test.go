// SPDX-License-Identifier: Apache-2.0

package plan_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/plan"
)

// A host fetches one large transfer after the other, in plan order, while its
// other tasks go on; another host is not held up.
func TestRunnerFetchesInPlanOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		fetch := func(id string, needs ...plan.ID) plan.Task {
			tk := task(id, needs...)
			tk.Steps = append(tk.Steps, step.Install{Path: "/" + id, Blob: step.Blob{Transfer: 10 << 20}})
			f.takes[id] = 10 * time.Second
			return tk
		}
		f.takes["a/wait"] = time.Second
		p := plan.Plan{Tasks: []plan.Task{
			task("a/first"), fetch("a/1", "a/first"), fetch("a/2", "a/first"), fetch("a/3"), task("a/wait"), fetch("b/1"),
		}}
		var began []plan.ID
		r := plan.Runner{Agent: f.agent, Events: func(e plan.Event) {
			if e.Kind == plan.TaskStarted {
				began = append(began, e.Task.ID())
			}
		}}
		report, err := r.Run(t.Context(), p)
		if err != nil {
			t.Fatal(err)
		}
		var fetched []plan.ID
		for _, id := range began {
			if slices.Contains([]plan.ID{"a/1", "a/2", "a/3"}, id) {
				fetched = append(fetched, id)
			}
		}
		// a/3 needs nothing and begins at once; then the plan's order counts.
		if want := []plan.ID{"a/3", "a/1", "a/2"}; !slices.Equal(fetched, want) {
			t.Errorf("fetched in order %v, want %v", fetched, want)
		}
		if report.Took != 30*time.Second {
			t.Errorf("took %s, want 30s", report.Took)
		}
		if wait := report.Tasks[4]; wait.Begin != 0 {
			t.Errorf("a task that fetches nothing began after %s", wait.Begin)
		}
	})
}

// Tasks of all hosts share a limit. One that waits makes room, as it may wait for another.
func TestRunnerLimitsAllTasks(t *testing.T) {
	for waits, want := range map[bool]time.Duration{false: 3 * time.Second, true: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			var p plan.Plan
			for _, host := range []string{"a", "b", "c", "d", "e"} {
				p.Tasks = append(p.Tasks, task(host+"/1"))
			}
			r := plan.Runner{AtOnce: 2, Agent: func(context.Context, string) (plan.Agent, error) { return takesASecond{waits}, nil }}
			if report, err := r.Run(t.Context(), p); err != nil || report.Took != want {
				t.Errorf("waiting %t: took %s, want %s: %v", waits, report.Took, want, err)
			}
		})
	}
}

// 64 tasks for other hosts run at a time, beside the host's own.
func TestRunnerHasAQueueForOtherHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p plan.Plan
		for i := range 128 {
			p.Tasks = append(p.Tasks, plan.Task{Host: "a", For: "b", Phase: strconv.Itoa(i)})
		}
		p.Tasks = append(p.Tasks, task("a/own"))
		r := plan.Runner{Agent: func(context.Context, string) (plan.Agent, error) { return takesASecond{}, nil }}
		report, err := r.Run(t.Context(), p)
		if own := report.Tasks[128]; err != nil || report.Took != 2*time.Second || own.Begin != 0 {
			t.Errorf("took %s, and the host's own task began after %s: %v", report.Took, own.Begin, err)
		}
	})
}

type takesASecond struct{ waits bool }

func (a takesASecond) Apply(_ context.Context, _ step.List, _ bool, each func(step.Event)) error {
	if a.waits {
		each(step.Event{State: step.Waiting})
	}
	time.Sleep(time.Second)
	return nil
}
