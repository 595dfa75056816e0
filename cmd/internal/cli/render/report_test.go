// SPDX-License-Identifier: Apache-2.0

package render

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/plan"
)

func reportOf(tasks ...plan.TaskReport) plan.Report {
	return plan.Report{Took: 1234 * time.Millisecond, Unchanged: 7, Tasks: tasks}
}

func TestPrintPlan(t *testing.T) {
	r := reportOf(
		plan.TaskReport{Task: plan.Task{Host: "cp-1", Phase: "etcd", Part: "install"}},
		plan.TaskReport{Task: plan.Task{Host: "cp-1", Phase: "etcd"}, WouldChange: []string{"file /etc/muster/etcd.yaml", "unit etcd.service"},
			Pending: []step.Event{{Text: "file /etc/muster/etcd.yaml", Difference: "@@ -1,2 +1,2 @@\n name: cp-1\n-heartbeat: 100ms\n+heartbeat: 200ms\n"}, {Text: "unit etcd.service"}}},
	)
	for name, print := range map[string]func(*bytes.Buffer) error{
		"plan.text":         func(b *bytes.Buffer) error { return Plan(b, r) },
		"plan.json":         func(b *bytes.Buffer) error { return console.Encode(b, "json", cluster.Summarize(r)) },
		"plan-nothing.text": func(b *bytes.Buffer) error { return Plan(b, reportOf()) },
		"plan-nothing.json": func(b *bytes.Buffer) error { return console.Encode(b, "json", cluster.Summarize(reportOf())) },
	} {
		var out bytes.Buffer
		if err := print(&out); err != nil {
			t.Fatal(err)
		}
		golden.Equal(t, name+".golden", out.Bytes())
	}
}

func TestPrintReport(t *testing.T) {
	changed := reportOf(
		plan.TaskReport{Task: plan.Task{Host: "cp-1", Phase: "cert"}, Begin: 200 * time.Millisecond, Took: time.Second, Changed: 3},
		plan.TaskReport{Task: plan.Task{Host: "cp-1", Phase: "etcd"}, Begin: time.Second, Took: 2 * time.Second, Changed: 2},
	)
	changed.Changed = 5
	for name, r := range map[string]plan.Report{"run": changed, "run-nothing": reportOf()} {
		var out, errOut bytes.Buffer
		if err := Report(console.Streams{Out: &out, Err: &errOut}, r, cluster.Transfers{Sent: 12_345_678, Node: 2_000_000, Shared: 45_000_000, Faults: []string{"w-1 did not get runc from w-2"}}); err != nil {
			t.Fatal(err)
		}
		if r.Changed > 0 {
			Phases(&errOut, r)
		}
		golden.Equal(t, name+".golden", []byte("stdout:\n"+out.String()+"stderr:\n"+errOut.String()))
	}
}

func TestPrintReportJSON(t *testing.T) {
	changed := reportOf(
		plan.TaskReport{Task: plan.Task{Host: "cp-1", Phase: "cert", Part: "authorities"}, Begin: 200 * time.Millisecond, Took: time.Second, Changed: 3},
		plan.TaskReport{Task: plan.Task{Host: "cp-1", Phase: "etcd"}, Begin: time.Second + 4*time.Microsecond, Took: 2 * time.Second, Changed: 2},
	)
	changed.Changed = 5
	changed.Slots = []plan.SlotReport{
		{Lane: plan.Workers, Host: "w-1", Begin: time.Second, Wait: 1500 * time.Millisecond, Held: 2 * time.Second, Outcome: plan.SlotReturned},
	}
	for name, r := range map[string]plan.Report{"run.json": changed, "run-nothing.json": reportOf()} {
		var out bytes.Buffer
		if err := console.Encode(&out, "json", NewRunJSON(r, cluster.Transfers{Sent: 12_345_678, Node: 2_000_000, Shared: 45_000_000, Faults: []string{"w-1 did not get runc from w-2"}}, cluster.State{LeftOut: map[string]error{"w-2": errors.New("no answer")}})); err != nil {
			t.Fatal(err)
		}
		golden.Equal(t, name+".golden", out.Bytes())
	}
}
