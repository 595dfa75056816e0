// SPDX-License-Identifier: Apache-2.0

package leave_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
)

// three control planes and two workers, of which cp-1 does not run.
func three(t *testing.T) phases.Cluster {
	t.Helper()
	c := phasestest.Cluster(t,
		"hosts:",
		"- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}",
		"- {name: cp-2, address: 192.0.2.2, roles: [control-plane, etcd]}",
		"- {name: cp-3, address: 192.0.2.3, roles: [control-plane, etcd]}",
		"- {name: w-1, address: 192.0.2.11, roles: [worker]}",
		"- {name: w-2, address: 192.0.2.12, roles: [worker]}",
	)
	runs := facts.Facts{Serves: true, Signs: true, Member: true}
	c.Facts = map[string]facts.Facts{"cp-2": runs, "cp-3": runs}
	return c
}

// leaving splits a cluster into the hosts that stay and those that leave.
func leaving(t *testing.T, c phases.Cluster, names ...string) (phases.Cluster, []leave.Host) {
	t.Helper()
	var gone []leave.Host
	for _, name := range names {
		h, _ := c.Host(name)
		h.Name = name // of one that the inventory does not have, too
		gone = append(gone, leave.Host{Host: h, Revocation: pki.Revoke(name, []string{"0a"}, time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC))})
	}
	c.Hosts = slices.DeleteFunc(slices.Clone(c.Hosts), func(h inventory.Host) bool { return slices.Contains(names, h.Name) })
	return c, gone
}

// text is a plan for people.
func text(t *testing.T, tasks []plan.Task) []byte {
	t.Helper()
	if err := (plan.Plan{Tasks: tasks}).Check(); err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	for _, task := range tasks {
		fmt.Fprintf(&text, "%s (for %s) after %v\n", task.ID(), task.About(), task.Needs)
		for _, s := range task.Steps {
			fmt.Fprintf(&text, "  - %s\n", s)
		}
	}
	return []byte(text.String())
}

func TestRemove(t *testing.T) {
	minute := leave.Drain{Timeout: time.Minute}
	for name, test := range map[string]struct {
		hosts []string
		drain leave.Drain
		how   func(*leave.Host)
	}{
		"workers":       {hosts: []string{"w-1", "w-2"}, drain: minute},
		"not-drained":   {hosts: []string{"w-1"}},
		"with-data":     {hosts: []string{"w-1"}, drain: leave.Drain{Timeout: time.Minute, DeleteLocalData: true}},
		"control-plane": {hosts: []string{"cp-3"}, drain: minute},
		"two-of-three":  {hosts: []string{"cp-1", "cp-3"}, drain: minute},
		"dead":          {hosts: []string{"cp-1"}, how: func(h *leave.Host) { h.Dead = true }},
		"unlisted":      {hosts: []string{"w-9"}, how: func(h *leave.Host) { h.Dead = true }},
		"replaced":      {hosts: []string{"w-1"}, how: func(h *leave.Host) { h.Dead, h.Replaced = true, true }},
	} {
		t.Run(name, func(t *testing.T) {
			c, gone := leaving(t, three(t), test.hosts...)
			for i := range gone {
				if test.how != nil {
					test.how(&gone[i])
				}
			}
			tasks, err := leave.Remove(c, gone, test.drain)
			if err != nil {
				t.Fatal(err)
			}
			golden.Equal(t, name+".golden", text(t, tasks))
		})
	}
}

// Nothing that the API or etcd is needed for runs on a host that leaves or is down.
func TestRemoveRunsOnHostsThatStay(t *testing.T) {
	c, gone := leaving(t, three(t), "cp-3")
	tasks, err := leave.Remove(c, gone, leave.Drain{Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	for _, task := range tasks {
		for _, s := range task.Steps {
			switch s.(type) {
			case apistep.Cordon, apistep.Drain, etcdstep.MemberAbsent, apistep.NodeAbsent:
				if task.Host != "cp-2" {
					t.Errorf("%s: %s", task.ID(), s)
				}
			}
		}
	}
}

func TestMaintenance(t *testing.T) {
	c, gone := leaving(t, three(t), "cp-3")
	tasks := slices.Concat(
		leave.BeginMaintenance(c, gone[0].Host, leave.Drain{Timeout: time.Minute}),
		leave.TakeOutOfService(c, gone[0].Host),
		leave.EndMaintenance(c, gone[0].Host),
	)
	golden.Equal(t, "maintenance.golden", text(t, tasks))
}
