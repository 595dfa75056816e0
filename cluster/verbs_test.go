// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
)

// Each command that changes who is in the cluster, for clusters of all sizes and any
// host. The golden file has the plans for people to read, but those of five control
// planes, which are like those of three.
func TestVerbs(t *testing.T) {
	drain := leave.Drain{Timeout: time.Minute}
	verbs := []struct {
		name string
		goal func(host string) cluster.Goal
		off  bool // the host's machine is dead
		new  bool // and another one has its address
	}{
		{name: "remove", goal: func(host string) cluster.Goal { return cluster.Remove{Hosts: []string{host}, Drain: drain} }},
		{name: "reset", goal: func(host string) cluster.Goal { return cluster.Remove{Hosts: []string{host}} }},
		{name: "remove --dead", off: true, goal: func(host string) cluster.Goal { return cluster.Remove{Hosts: []string{host}, Dead: true} }},
		{name: "replace", off: true, new: true, goal: func(host string) cluster.Goal { return cluster.Replace{Host: host} }},
		{name: "maintenance on", goal: func(host string) cluster.Goal { return cluster.Maintain{Host: host, On: true, Drain: drain} }},
		{name: "maintenance off", goal: func(host string) cluster.Goal { return cluster.Maintain{Host: host} }},
	}
	var text strings.Builder
	for _, size := range []int{1, 3, 5} {
		for _, verb := range verbs {
			// cp-1 is the one that init began with; it leads etcd and has the VIP.
			for _, host := range slices.Compact([]string{"cp-1", fmt.Sprintf("cp-%d", size), "w-1"}) {
				s := newSim(t, stacked(size, 1)...)
				if verb.off {
					s.dies(host)
					delete(s.LeftOut, host) // it is not asked
				}
				if verb.new {
					s.erased(host)
				}
				plans := s.describe(t, verb.goal(host))
				if size < 5 {
					fmt.Fprintf(&text, "== %s %s, control planes: %d\n%s", verb.name, host, size, plans)
				}
			}
		}
	}
	golden.Equal(t, "verbs.golden", []byte(text.String()))
}

// describe plans, checks the plan, and returns its text or why there is none.
func (s *sim) describe(t *testing.T, g cluster.Goal) string {
	t.Helper()
	p, err := s.Plan(s.State, g)
	if err != nil {
		return fmt.Sprintln("refused:", err)
	}
	var text strings.Builder
	for _, task := range p.Tasks {
		if task.Phase != leave.Phase && task.Phase != leave.MaintenancePhase {
			continue // an install, which has golden files of its own
		}
		var steps []string
		for _, each := range task.Steps {
			steps = append(steps, each.String())
		}
		fmt.Fprintf(&text, "%s: %s\n", task.ID(), strings.Join(steps, ", "))
	}
	s.check(t, p)
	return text.String()
}

// A removal that was cut off is ended by the same command, wherever it was.
func TestRemoveAgain(t *testing.T) {
	cuts := map[string]func(*sim, string){
		"its member has left": (*sim).leaves,
		"it is reset":         func(s *sim, host string) { s.leaves(host); s.erased(host) },
		"its node is deleted": func(s *sim, host string) { s.leaves(host); s.erased(host); delete(s.Nodes, host) },
	}
	for name, cut := range cuts {
		for _, size := range []int{3, 5} {
			for _, dead := range []bool{false, true} {
				s := newSim(t, stacked(size, 1)...)
				cut(s, "cp-2")
				if dead {
					delete(s.Facts, "cp-2")
				}
				p, err := s.Plan(s.State, cluster.Remove{Hosts: []string{"cp-2"}, Dead: dead, Drain: leave.Drain{Timeout: time.Minute}})
				if err != nil {
					t.Errorf("%s, of %d, dead %t: %v", name, size, dead, err)
				}
				if !has(p, "cp-1/reset/node-cp-2") || !has(p, "cp-3/reset/revoke") || has(p, "cp-2/reset/revoke") {
					t.Errorf("%s, of %d, dead %t: the plan has %v", name, size, dead, ids(p))
				}
				if has(p, "cp-1/reset/drain-cp-2") && s.Facts["cp-2"].Cluster == "" {
					t.Errorf("%s: a host without a kubelet is drained", name)
				}
				s.check(t, p)
			}
		}
	}
}

// A replacement that was cut off continues once the new machine has a part of the install. When its
// node is registered, it could as well be the old one, which still runs.
func TestReplaceAgain(t *testing.T) {
	s := newSim(t, stacked(3, 1)...)
	if _, err := s.Plan(s.State, cluster.Replace{Host: "w-1"}); err == nil || !strings.Contains(err.Error(), "`muster join w-1`") {
		t.Errorf("a machine that runs: %v", err)
	}
	delete(s.Nodes, "w-1")
	p, err := s.Plan(s.State, cluster.Replace{Host: "w-1"})
	if err != nil || !has(p, "w-1/kubelet") || has(p, "cp-1/reset/node-w-1") {
		t.Errorf("%v, and the plan has %v", err, ids(p))
	}
}

func ids(p plan.Plan) []plan.ID {
	var all []plan.ID
	for _, task := range p.Tasks {
		all = append(all, task.ID())
	}
	return all
}

func has(p plan.Plan, id plan.ID) bool { return slices.Contains(ids(p), id) }

// Three control planes become one by two commands before the file is edited. Hosts that
// have left stay as they were before the install, and the last one stays.
func TestShrink(t *testing.T) {
	s := newSim(t, stacked(3, 1)...)
	for _, host := range []string{"cp-1", "cp-3"} {
		p, err := s.Plan(s.State, cluster.Remove{Hosts: []string{host}})
		if err != nil {
			t.Fatal(err)
		}
		for _, task := range p.Tasks {
			if s.Facts[task.Host].Cluster == "" {
				t.Errorf("%s: %s changes a host that has left", host, task.ID())
			}
		}
		s.check(t, p)
		s.leaves(host)
		s.erased(host)
		delete(s.Nodes, host)
	}
	_, err := s.Plan(s.State, cluster.Remove{Hosts: []string{"cp-2"}})
	if want := "cp-2 cannot leave, as no host with the role control-plane would be left"; err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("the last control plane: %v", err)
	}
	p, err := s.Plan(s.State, cluster.Maintain{Host: "cp-2", On: true})
	if err != nil || len(p.Tasks) == 0 {
		t.Errorf("maintenance of the last control plane: %v", err)
	}
	p, err = s.Plan(s.State, cluster.Converge{Hosts: []string{"w-1"}})
	if got := about(p); err != nil || len(got) != 1 || got[0] != "w-1" {
		t.Errorf("apply w-1 is about %v: %v", got, err)
	}
}

// Hosts that are removed after an edit of the file, without an apply, leave etcd as well.
func TestRemoveAfterAnEdit(t *testing.T) {
	s := newSim(t, stacked(3, 1)...)
	s.list(t, "cp-1 control-plane,etcd", "cp-2 worker", "cp-3 worker", "w-1 worker")
	p, err := s.Plan(s.State, cluster.Remove{Hosts: []string{"cp-2", "cp-3"}})
	if err != nil {
		t.Fatal(err)
	}
	s.check(t, p)
	for _, part := range []string{"member-cp-2", "member-cp-3"} {
		if !slices.ContainsFunc(p.Tasks, func(task plan.Task) bool { return task.Part == part }) {
			t.Errorf("no %s in %v", part, ids(p))
		}
	}
}

// A machine that answers is not dead: its volumes would be attached to two machines.
func TestRemoveADeadMachineThatAnswers(t *testing.T) {
	s := newSim(t, stacked(1, 2)...)
	if _, err := s.Plan(s.State, cluster.Remove{Hosts: []string{"w-1"}, Dead: true}); err == nil || !strings.Contains(err.Error(), "answers") {
		t.Errorf("got %v", err)
	}
}

// A control plane in maintenance may be off at any time.
func TestMaintenanceOfTwoControlPlanes(t *testing.T) {
	s := newSim(t, stacked(3, 0)...)
	if _, err := s.WhileOff(s.Inventory, "cp-2"); err != nil {
		t.Error(err)
	}
	node := s.Nodes["cp-1"]
	node.Metadata.Annotations = map[string]string{apistep.CordonNote: "true"}
	s.Nodes["cp-1"] = node
	if _, err := s.WhileOff(s.Inventory, "cp-2"); err == nil {
		t.Error("two of three may be turned off")
	}
}

// Edits of the file, and apply: hosts get roles and lose them, and a host without a line
// stays in the cluster.
func TestEdits(t *testing.T) {
	for name, c := range map[string]struct {
		before, after []string
		err           string
		elects        bool     // the controller manager of cp-1 needs a lease
		leave         []string // hosts that are reset before they join again
	}{
		"workers become control planes": {before: stacked(1, 2), after: []string{"cp-1 control-plane,etcd", "w-1 control-plane,etcd", "w-2 control-plane,etcd,worker"}, elects: true},
		"a control plane gets pods":     {before: stacked(1, 1), after: []string{"cp-1 control-plane,etcd,worker", "w-1 worker"}},
		"a worker gets a member":        {before: []string{"cp-1 control-plane,etcd", "w-1 worker", "w-2 worker"}, after: []string{"cp-1 control-plane,etcd", "w-1 worker,etcd", "w-2 worker,etcd"}},
		"a control plane loses its role": {before: stacked(3, 0), after: []string{"cp-1 control-plane,etcd", "cp-2 worker", "cp-3 worker"},
			leave: []string{"cp-2", "cp-3"}},
		"a control plane and a worker change places": {before: stacked(3, 1), after: []string{"cp-1 control-plane,etcd", "cp-2 control-plane,etcd", "cp-3 worker", "w-1 control-plane,etcd"},
			leave: []string{"cp-3"}, elects: true},
		"a node keeps only its member": {before: []string{"cp-1 control-plane,etcd", "w-1 worker,etcd", "w-2 worker,etcd"}, after: []string{"cp-1 control-plane,etcd", "w-1 etcd", "w-2 worker,etcd"},
			leave: []string{"w-1"}},
		"the only control plane loses its role": {before: stacked(1, 1), after: []string{"cp-1 worker", "w-1 control-plane,etcd"},
			err: "cp-1 cannot lose a role while no other control plane serves"},
		"the only one, with etcd elsewhere": {before: []string{"cp-1 control-plane", "db-1 etcd", "w-1 worker"}, after: []string{"cp-1 worker", "db-1 etcd", "w-1 control-plane"},
			err: "cp-1 cannot lose a role while no other control plane serves"},
		"etcd moves to a new host": {before: []string{"cp-1 control-plane", "db-1 etcd", "w-1 worker"}, after: []string{"cp-1 control-plane", "db-1 worker", "w-1 worker", "db-2 etcd"},
			err: "db-1 cannot leave: db-1 is the only voting member: add another one first"},
		"control planes have no line": {before: stacked(3, 1), after: stacked(1, 1), elects: true},
		"a worker has no line":        {before: stacked(1, 2), after: stacked(1, 1), elects: true}, // which it may be
	} {
		s := newSim(t, c.before...)
		s.list(t, c.after...)
		maps.DeleteFunc(s.Facts, func(name string, _ facts.Facts) bool { _, listed := s.Inventory.Host(name); return !listed })
		p, err := s.Plan(s.State, cluster.Converge{Drain: leave.Drain{Timeout: time.Minute}})
		if (err != nil) != (c.err != "") || !strings.Contains(fmt.Sprint(err), c.err) {
			t.Errorf("%s: %v", name, err)
		}
		if err != nil {
			continue
		}
		s.check(t, p)
		for _, h := range s.Inventory.Hosts {
			if id := (plan.Task{Host: h.Name, Phase: leave.Phase}).ID(); has(p, id) != slices.Contains(c.leave, h.Name) {
				t.Errorf("%s: %s is in the plan: %t", name, id, has(p, id))
			}
		}
		if got := elects(p, "cp-1"); got != c.elects {
			t.Errorf("%s: leader election %t, want %t", name, got, c.elects)
		}
	}
}

// elects reports whether a plan gives the controller manager of a host a lease.
func elects(p plan.Plan, host string) bool {
	for _, task := range p.Tasks {
		for _, each := range task.Steps {
			if f, ok := each.(step.File); ok && task.Host == host && strings.Contains(f.Data, "--leader-elect=true") {
				return true
			}
		}
	}
	return false
}
