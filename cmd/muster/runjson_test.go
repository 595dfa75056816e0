// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/golden"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/pool"
)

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
		if err := encode(&out, "json", newRunJSON(r, pool.Transfers{Sent: 12_345_678, Node: 2_000_000, Shared: 45_000_000, Faults: []string{"w-1 did not get runc from w-2"}}, cluster.State{LeftOut: map[string]error{"w-2": errors.New("no answer")}})); err != nil {
			t.Fatal(err)
		}
		golden.Equal(t, name+".golden", out.Bytes())
	}
}
