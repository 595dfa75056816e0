// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/plan"
)

// maintain marks a node as muster does in maintenance, and after a rollout that has failed.
func (s *sim) maintain(host string) {
	n := s.Nodes[host]
	n.Metadata.Annotations, n.Spec.Unschedulable = map[string]string{apistep.CordonNote: "true"}, true
	s.Nodes[host] = n
}

// tainted returns a node that takes no pods but its own, as that of a control plane.
func tainted(n diagnose.Node) diagnose.Node {
	n.Spec.Taints = []workload.Taint{{Key: "node-role.kubernetes.io/control-plane", Effect: "NoSchedule"}}
	return n
}

func TestRollingPlan(t *testing.T) {
	reboot := cluster.Rolling{Reboot: cluster.RebootAlways}
	for name, c := range map[string]struct {
		size    int
		prepare func(*sim)
		goal    cluster.Rolling
		hosts   []string // in the order of their reboots
		leftOut []string
		err     string
	}{
		"all":                       {size: 3, goal: reboot, hosts: []string{"cp-1", "cp-2", "cp-3", "w-1", "w-2"}},
		"one control plane":         {size: 1, goal: reboot, hosts: []string{"cp-1", "w-1", "w-2"}},
		"named":                     {size: 3, goal: cluster.Rolling{Reboot: cluster.RebootIfRequired, Hosts: []string{"w-2", "cp-2"}}, hosts: []string{"cp-2", "w-2"}},
		"a worker is off":           {size: 1, prepare: func(s *sim) { s.dies("w-1") }, goal: reboot, hosts: []string{"cp-1", "w-2"}, leftOut: []string{"w-1"}},
		"a control plane is off":    {size: 3, prepare: func(s *sim) { s.dies("cp-3") }, goal: reboot, err: "etcd would lose its quorum"},
		"in maintenance":            {size: 3, prepare: func(s *sim) { s.maintain("w-1") }, goal: reboot, err: "w-1 is in maintenance: `muster maintenance w-1 off` ends that"},
		"go on after a failure":     {size: 3, prepare: func(s *sim) { s.maintain("cp-2") }, goal: cluster.Rolling{Reboot: cluster.RebootAlways, Hosts: []string{"cp-2", "cp-3"}}, hosts: []string{"cp-2", "cp-3"}},
		"not beside another one":    {size: 3, prepare: func(s *sim) { s.maintain("cp-2") }, goal: cluster.Rolling{Reboot: cluster.RebootAlways, Hosts: []string{"cp-3"}}, err: "cp-2 is down or in maintenance"},
		"no such host":              {size: 1, goal: cluster.Rolling{Reboot: cluster.RebootAlways, Hosts: []string{"w-9"}}, err: "w-9 is not in the inventory"},
		"a command without --":      {size: 1, goal: cluster.Rolling{Reboot: cluster.RebootAlways, Hosts: []string{"true"}}, err: "words before -- are hosts"},
		"a value without =":         {size: 1, goal: cluster.Rolling{Reboot: cluster.RebootAlways, Hosts: []string{"if-required"}}, err: "--reboot=if-required"},
		"nothing to do":             {size: 1, err: "there is no command"},
		"no such value of --reboot": {size: 1, goal: cluster.Rolling{Reboot: "maybe"}, err: "--reboot=maybe"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSim(t, stacked(c.size, 2)...)
			if c.prepare != nil {
				c.prepare(s)
			}
			p, err := s.Plan(s.State, c.goal)
			if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
				t.Fatalf("got %v, want %q", err, c.err)
			}
			if err != nil {
				return
			}
			var hosts []string
			for _, task := range p.Tasks {
				if task.Kind == plan.Reboot {
					hosts = append(hosts, task.Host)
				}
			}
			if !slices.Equal(hosts, c.hosts) || !slices.Equal(p.LeftOut, c.leftOut) {
				t.Errorf("reboots %v, left out %v", hosts, p.LeftOut)
			}
			if kept := c.goal.KeptPods(s.Cluster, p); len(kept) > 0 {
				t.Errorf("%v are not drained", kept)
			}
			s.check(t, p)
		})
	}
}

// A node in maintenance takes the pods of others only if the rollout returns it to service, which
// it then does first.
func TestRollingBesideMaintenance(t *testing.T) {
	s := newSim(t, stacked(1, 2)...)
	s.Nodes["cp-1"] = tainted(s.Nodes["cp-1"])
	s.maintain("w-2")
	for _, c := range []struct{ named, order, kept []string }{
		{named: []string{"w-1"}, order: []string{"w-1"}, kept: []string{"w-1"}},
		{named: []string{"w-1", "w-2"}, order: []string{"w-2", "w-1"}},
	} {
		goal := cluster.Rolling{Reboot: cluster.RebootAlways, Hosts: c.named}
		p, err := s.Plan(s.State, goal)
		if err != nil {
			t.Fatal(err)
		}
		var order []string
		for _, task := range p.Tasks {
			if task.Kind == plan.Reboot {
				order = append(order, task.Host)
			}
		}
		if kept := goal.KeptPods(s.Cluster, p); !slices.Equal(order, c.order) || !slices.Equal(kept, c.kept) {
			t.Errorf("%v: reboots %v, pods stay on %v", c.named, order, kept)
		}
	}
}

// The pods of the only node stay, and the operator is warned of that.
func TestRollingOnOneMachine(t *testing.T) {
	s := newSim(t, "cp-1 control-plane,etcd,worker")
	goal := cluster.Rolling{Reboot: cluster.RebootAlways}
	p, err := s.Plan(s.State, goal)
	if err != nil || has(p, "cp-1/rolling/drain-cp-1") || !has(p, "cp-1/rolling/reboot") {
		t.Errorf("%v: %v", ids(p), err)
	}
	if kept := goal.KeptPods(s.Cluster, p); !slices.Equal(kept, []string{"cp-1"}) {
		t.Errorf("pods stay on %v", kept)
	}
}

// How far a rollout got, for each place where it can stop.
func TestRolloutOf(t *testing.T) {
	s := newSim(t, stacked(1, 3)...)
	p, err := s.Plan(s.State, cluster.Rolling{Reboot: cluster.RebootAlways, Command: []string{"true"}})
	if err != nil {
		t.Fatal(err)
	}
	report := func(fails plan.ID, failure error) plan.Report {
		var r plan.Report
		var later error
		for _, task := range p.Tasks {
			one := plan.TaskReport{Task: task, Changed: 1, Err: later}
			if task.ID() == fails {
				one.Err, later = failure, plan.ErrNotRun
			}
			r.Tasks = append(r.Tasks, one)
		}
		return r
	}
	failed, lost := &plan.Error{Step: "x", Cause: errors.New("no")}, &plan.Error{Cause: errors.New("interrupted")}
	stopped := func(reason string) []cluster.Stopped {
		return []cluster.Stopped{{Host: "w-2", Reason: reason, Cordoned: true}}
	}
	for _, c := range []struct {
		at      plan.ID
		err     error
		left    []string
		stopped []cluster.Stopped
	}{
		{at: ""},
		{"cp-1/rolling/drain-w-2", failed, []string{"w-2", "w-3"}, stopped("it still has pods, and the command has not started")},
		{"w-2/rolling/command", failed, []string{"w-2", "w-3"}, stopped("the command has not succeeded")},
		{"w-2/rolling/command", lost, []string{"w-2", "w-3"}, stopped("the command may still run there, as muster-rolling.service")},
		{"w-2/rolling/reboot", lost, []string{"w-2", "w-3"}, stopped("it has not returned from its reboot")},
		{"w-2/rolling/serves", failed, []string{"w-2", "w-3"}, stopped("its services do not work")},
		{"cp-1/rolling/return-w-2", failed, []string{"w-2", "w-3"}, stopped("its node has not returned to service")},
		{"cp-1/rolling/settled-w-2", failed, []string{"w-3"}, nil},
	} {
		got := cluster.RolloutOf(report(c.at, c.err))
		if !slices.Equal(got.Left, c.left) || !reflect.DeepEqual(got.Stopped, c.stopped) || len(got.Done)+len(got.Left) != 4 || len(got.Rebooted) < len(got.Done) {
			t.Errorf("%s: %+v", c.at, got)
		}
	}
}

func TestRollingDrainsWorkersWithTheSameTaint(t *testing.T) {
	for other, kept := range map[string]int{"dedicated": 0, "gpu": 1} {
		s := newSim(t, stacked(1, 2)...)
		s.Nodes["cp-1"] = tainted(s.Nodes["cp-1"])
		for name, key := range map[string]string{"w-1": other, "w-2": "dedicated"} {
			n := s.Nodes[name]
			n.Spec.Taints = []workload.Taint{{Key: key, Effect: "NoSchedule"}}
			s.Nodes[name] = n
		}
		g := cluster.Rolling{Reboot: cluster.RebootAlways, Hosts: []string{"w-2"}}
		p, err := s.Plan(s.State, g)
		if got := g.KeptPods(s.Cluster, p); err != nil || len(got) != kept {
			t.Errorf("beside the taint %s, %q keep their pods: %v", other, got, err)
		}
	}
}
