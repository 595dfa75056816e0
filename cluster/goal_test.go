// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan"
)

func planner(t *testing.T) *cluster.Cluster {
	t.Helper()
	return &cluster.Cluster{Inventory: parsed(t), Artifacts: phasestest.Built()}
}

// member is a host of a running cluster that passes every check.
func member(name, address string) facts.Facts {
	return facts.Facts{
		Arch: "amd64", CPUs: 2, MemoryMiB: 4096, Systemd: true, CgroupV2: true, Cgroups: []string{"cpu", "memory", "pids"},
		Addresses: []string{address}, IPVS: true, CPUMHz: true, Resolver: "/etc/resolv.conf", Hostname: name, Machine: name, Cluster: "demo",
		Features: map[string]bool{"overlay": true, "bridge-nf": true, "seccomp": true, "conntrack": true},
		Disks:    map[string]facts.Disk{"/opt": {FreeMiB: 10000}, "/var/lib": {FreeMiB: 10000}},
	}
}

func running() cluster.State {
	return cluster.State{LeftOut: map[string]error{}, Facts: map[string]facts.Facts{
		"cp-1": member("cp-1", "192.0.2.1"), "w-1": member("w-1", "192.0.2.2"), "w-2": member("w-2", "192.0.2.3"),
	}}
}

// about returns the hosts that tasks are about, each once.
func about(p plan.Plan) []string {
	var hosts []string
	for _, t := range p.Tasks {
		hosts = append(hosts, t.About())
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

func TestPlan(t *testing.T) {
	for name, c := range map[string]struct {
		goal  cluster.Goal
		state func(*cluster.State)
		hosts []string // that the plan is about
		err   error    // of this type
		text  string
	}{
		"all":       {goal: cluster.Converge{}, hosts: []string{"cp-1", "w-1", "w-2"}},
		"one phase": {goal: cluster.Converge{Phase: "etcd"}, hosts: []string{"cp-1"}},
		"one host":  {goal: cluster.Converge{Hosts: []string{"w-1"}}, hosts: []string{"w-1"}},
		"remove":    {goal: cluster.Remove{Hosts: []string{"w-2"}}, hosts: []string{"cp-1", "w-2"}},
		"reset":     {goal: cluster.Reset{}, hosts: []string{"cp-1", "w-1", "w-2"}},
		"sample":    {goal: cluster.Sample{}, hosts: []string{"cp-1", "w-1", "w-2"}},
		"a worker is left out": {
			goal: cluster.Converge{}, hosts: []string{"cp-1", "w-2"},
			state: func(s *cluster.State) { s.LeftOut["w-1"] = errors.New("down"); delete(s.Facts, "w-1") },
		},
		"no host is left": {
			goal: cluster.Converge{Hosts: []string{"w-1"}}, err: &hostconn.HostError{}, text: "w-1: down",
			state: func(s *cluster.State) { s.LeftOut["w-1"] = errors.New("down") },
		},
		"unfit": {
			goal: cluster.Converge{}, hosts: []string{"cp-1", "w-1", "w-2"}, err: &cluster.UnfitError{}, text: "w-1: swap: 512 MiB of swap",
			state: func(s *cluster.State) { f := s.Facts["w-1"]; f.SwapMiB = 512; s.Facts["w-1"] = f },
		},
		"unfit and ignored": {
			goal: cluster.Converge{Ignore: []string{"swap"}}, hosts: []string{"cp-1", "w-1", "w-2"},
			state: func(s *cluster.State) { f := s.Facts["w-1"]; f.SwapMiB = 512; s.Facts["w-1"] = f },
		},
		"another host is unfit": {
			goal: cluster.Converge{Hosts: []string{"w-2"}}, hosts: []string{"w-2"},
			state: func(s *cluster.State) { f := s.Facts["cp-1"]; f.SwapMiB = 512; s.Facts["cp-1"] = f },
		},
		"ports are blocked": {
			goal: cluster.Converge{Hosts: []string{"w-2"}}, hosts: []string{"w-2"}, err: &cluster.UnfitError{}, text: "w-2 to cp-1: 6443/tcp",
			state: func(s *cluster.State) {
				s.Blocked = []facts.Way{{From: "w-2", To: "cp-1", Port: 6443, Network: "tcp", Cause: "no answer"}}
			},
		},
		"no cluster yet": {
			goal: cluster.Converge{Hosts: []string{"w-1"}}, hosts: []string{"w-1"}, err: &cluster.NoClusterError{}, text: "cp-1: there is no cluster",
			state: func(s *cluster.State) { s.Facts["cp-1"] = facts.Facts{} },
		},
		"another cluster": {
			goal: cluster.Sample{}, err: &cluster.ForeignError{}, text: "cp-1 belongs to cluster other",
			state: func(s *cluster.State) { s.Facts["cp-1"] = facts.Facts{Cluster: "other"} },
		},
		"a reset leaves a dead host out": {
			goal: cluster.Reset{}, hosts: []string{"w-1", "w-2"},
			state: func(s *cluster.State) { s.LeftOut["cp-1"] = errors.New("down"); delete(s.Facts, "cp-1") },
		},
		"a reset spares other clusters": {
			goal: cluster.Reset{}, err: &cluster.ForeignError{}, text: "w-1 belongs to cluster other",
			state: func(s *cluster.State) { s.Facts["w-1"] = facts.Facts{Cluster: "other"} },
		},
		"a host of another cluster is not removed": {
			goal: cluster.Remove{Hosts: []string{"w-1"}}, err: &cluster.ForeignError{}, text: "w-1 belongs to cluster other",
			state: func(s *cluster.State) { s.Facts["w-1"] = facts.Facts{Cluster: "other"} },
		},
		"a machine that is off goes out of service": {
			goal: cluster.Maintain{Host: "w-1", On: true, Dead: true}, hosts: []string{"w-1"},
			state: func(s *cluster.State) { s.LeftOut["w-1"] = errors.New("down"); delete(s.Facts, "w-1") },
		},
		"a machine that runs does not": {
			goal: cluster.Maintain{Host: "w-1", On: true, Dead: true}, err: &cluster.RefusedError{}, text: "w-1 answers, so its machine runs",
		},
		"a machine that is off does not return": {goal: cluster.Maintain{Host: "w-1", Dead: true}, err: errors.New(""), text: "start it first"},
		"no host is removed":                    {goal: cluster.Remove{}, err: errors.New(""), text: "no host is named"},
		"no control plane is removed":           {goal: cluster.Remove{Hosts: []string{"cp-1"}}, err: &cluster.RefusedError{}, text: "cp-1 cannot leave, as no host with the role control-plane would be left: join another one first"},
		"no such host":                          {goal: cluster.Converge{Hosts: []string{"w-3"}}, err: &cluster.NoHostError{}, text: "did you mean w-"},
	} {
		t.Run(name, func(t *testing.T) {
			s := running()
			if c.state != nil {
				c.state(&s)
			}
			p, err := planner(t).Plan(s, c.goal)
			if got := about(p); !slices.Equal(got, c.hosts) {
				t.Errorf("the plan is about %v, want %v", got, c.hosts)
			}
			if (err == nil) != (c.err == nil) || !strings.Contains(fmt.Sprint(err), c.text) {
				t.Fatalf("got %v", err)
			}
			if c.err != nil && !hasType(err, c.err) {
				t.Errorf("got a %T, want a %T", err, c.err)
			}
			if err := p.Check(); err != nil {
				t.Error(err)
			}
		})
	}
}

// hasType reports whether an error, or one that it joins or wraps, has want's type.
func hasType(err, want error) bool {
	target := reflect.New(reflect.TypeOf(want)).Interface()
	return errors.As(err, target)
}

// Hosts that are down hold the slots of their lanes, also those that are left out.
func TestPlanCountsHostsThatAreDown(t *testing.T) {
	for name, c := range map[string]struct {
		change        func(*cluster.State)
		control, work []string
	}{
		"all serve":     {change: func(*cluster.State) {}},
		"not Ready":     {change: func(s *cluster.State) { s.Nodes["w-2"] = node("False") }, work: []string{"w-2"}},
		"not joined":    {change: func(s *cluster.State) { delete(s.Nodes, "w-2") }},
		"API is silent": {change: func(s *cluster.State) { s.Nodes = nil }},
		"off": {work: []string{"w-1"}, change: func(s *cluster.State) {
			s.Nodes["w-1"], s.LeftOut["w-1"] = node("Unknown"), errors.New("down")
			delete(s.Facts, "w-1")
		}},
		"no API server": {control: []string{"cp-1"}, change: func(s *cluster.State) {
			f := s.Facts["cp-1"]
			f.Serves = false
			s.Facts["cp-1"] = f
		}},
	} {
		s := running()
		f := s.Facts["cp-1"]
		f.Serves, f.Signs, f.Member = true, true, true
		s.Facts["cp-1"] = f
		s.Nodes = map[string]diagnose.Node{"cp-1": node("True"), "w-1": node("True"), "w-2": node("True")}
		c.change(&s)
		p, err := planner(t).Plan(s, cluster.Converge{})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if control, work := p.Slots[plan.ControlPlane].Down, p.Slots[plan.Workers].Down; !slices.Equal(control, c.control) || !slices.Equal(work, c.work) {
			t.Errorf("%s: down are %v and %v, want %v and %v", name, control, work, c.control, c.work)
		}
	}
}

// No object of the add-on has the volumes, so that the flag would delete nothing.
func TestDeleteDataOfLocalPath(t *testing.T) {
	if err := cluster.Validate(planner(t).Inventory, cluster.Converge{DeleteData: []string{"local-path"}}); err == nil || !strings.Contains(err.Error(), "kubectl delete pvc") {
		t.Errorf("got %v", err)
	}
}

func TestSampleNeedsAWorker(t *testing.T) {
	c := planner(t)
	c.Inventory = inventory.Inventory{Hosts: c.Inventory.WithRole(inventory.ControlPlane)}
	if err := cluster.Validate(c.Inventory, cluster.Sample{}); err == nil || !strings.Contains(err.Error(), "role worker") {
		t.Errorf("got %v", err)
	}
}

func TestAFullEtcdGetsItsQuotaFirst(t *testing.T) {
	s := running()
	f := s.Facts["cp-1"]
	f.Member, f.Database, f.Signs = true, true, true
	s.Facts["cp-1"] = f
	for size, first := range map[int64]bool{1 << 30: true, 1 << 20: false} {
		s.Members = []etcd.Member{{Name: "cp-1", Healthy: true, DBSize: size, DBQuota: 1 << 30}}
		p, err := planner(t).Plan(s, cluster.Converge{})
		if err := errors.Join(err, p.Check()); err != nil {
			t.Fatal(err)
		}
		for _, task := range p.Tasks {
			if len(task.Needs) == 0 && (task.ID() == "cp-1/etcd/quota" && task.Lane == "") != first {
				t.Errorf("with %d bytes the plan begins with %s", size, task.ID())
			}
		}
	}
}
