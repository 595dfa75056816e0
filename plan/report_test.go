// SPDX-License-Identifier: Apache-2.0

package plan_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/plan"
)

func TestPhases(t *testing.T) {
	ran := func(id string, begin, took time.Duration) plan.TaskReport {
		return plan.TaskReport{Task: task(id), Begin: begin, Took: took}
	}
	report := plan.Report{Tasks: []plan.TaskReport{
		ran("a/kubelet", 7, 5), ran("a/etcd", 2, 3), ran("b/etcd", 1, 9), ran("b/kubelet", 6, 1),
		{Task: task("c/cni"), Err: plan.ErrNotRun},
	}}
	want := []plan.PhaseTime{{Phase: "etcd", Begin: 1, End: 10}, {Phase: "kubelet", Begin: 6, End: 12}}
	if got := report.Phases(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A check returns which hosts restart services, and which nodes are drained before.
func TestRestartsAndDrains(t *testing.T) {
	f := newFleet(t)
	drain, restart := task("a/drain"), task("b/unit")
	drain.Steps = append(drain.Steps, apistep.Drain{Node: "w-1"})
	f.events["a/drain"] = []step.Event{{Index: 0, State: step.Unchanged}, {Index: 1, State: step.WouldChange, Restarts: true}}
	restart.For = "w-2"
	f.events["b/unit"] = []step.Event{{State: step.WouldChange}, {State: step.Unknown, Restarts: true}}
	f.events["c/unit"] = []step.Event{{State: step.WouldChange}}
	r := plan.Runner{Agent: f.agent, Check: true}
	report, err := r.Run(t.Context(), plan.Plan{Tasks: []plan.Task{drain, restart, task("c/unit")}})
	if err != nil || !reflect.DeepEqual(report.Restarts(), []string{"w-2"}) || !reflect.DeepEqual(report.Drains(), []string{"w-1"}) {
		t.Errorf("restarts %v, drains %v, %v", report.Restarts(), report.Drains(), err)
	}
}
