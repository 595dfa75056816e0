// SPDX-License-Identifier: Apache-2.0

package all_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
)

// diary lists in which order a plan restarts services and drains nodes.
type diary struct {
	mu    sync.Mutex
	lines []string
}

// diarist is the agent of a host on which every unit runs an old version.
type diarist struct {
	*diary
	host string
}

func (d diarist) Apply(_ context.Context, steps step.List, check bool, each func(step.Event)) error {
	for i, s := range steps {
		_, restarts := s.(step.Restarter)
		each(step.Event{Index: i, Text: s.String(), State: step.Changed, Restarts: restarts})
		if check {
			continue
		}
		d.mu.Lock()
		switch s := s.(type) {
		case step.Unit:
			d.lines = append(d.lines, d.host+" "+s.Name)
		case step.Together: // the API server keeps its version there
			d.lines = append(d.lines, d.host+" "+s.Units[0].Name)
		case etcdstep.Backup:
			d.lines = append(d.lines, "tested backup")
		case apistep.Drain:
			d.lines = append(d.lines, s.Node+" drained")
		case apistep.Rollout:
			d.lines = append(d.lines, "rollout of "+s.Name)
		case apistep.Settled:
			d.lines = append(d.lines, steps[i-1].(apistep.Cordon).Node+" returned")
		}
		d.mu.Unlock()
	}
	return nil
}

// running returns a cluster whose hosts all run an old version.
func running(t *testing.T, lines []string) (phases.Cluster, []string) {
	c := phasestest.Cluster(t, lines...)
	c.Facts = map[string]facts.Facts{}
	var nodes []string
	for _, h := range c.Hosts {
		control := h.Has(inventory.ControlPlane)
		f := facts.Facts{Cluster: c.Cluster(), Member: h.Has(inventory.Etcd), Serves: control, Served: control, Signs: control, KubeletRuns: h.IsNode()}
		if control {
			f.BackupRecipients = []string{"age1"}
		}
		c.Facts[h.Name] = f
		if h.IsNode() {
			nodes = append(nodes, h.Name)
		}
	}
	return c, nodes
}

func upgraded(t *testing.T, lines []string, older bool) []string {
	t.Helper()
	c, nodes := running(t, lines)
	u := all.Upgrade{Nodes: nodes, Drained: nodes, Drain: leave.Drain{Timeout: time.Minute}, Older: older}
	var d diary
	r := plan.Runner{Agent: func(_ context.Context, host string) (plan.Agent, error) { return diarist{&d, host}, nil }}
	if _, err := r.Run(t.Context(), u.Order(c, whole(t, c))); err != nil {
		t.Fatal(err)
	}
	return d.lines
}

// first and last return where lines that contain a text begin and end.
func first(lines []string, text string) int {
	return slices.IndexFunc(lines, func(l string) bool { return strings.Contains(l, text) })
}

func last(lines []string, text string) int {
	for i, l := range slices.Backward(lines) {
		if strings.Contains(l, text) {
			return i
		}
	}
	return -1
}

// No program is ever newer than an API server, a node serves pods before the next one is drained, and
// on the way back no program waits for an add-on.
func TestUpgradeOrder(t *testing.T) {
	up := []string{"tested backup", "etcd.service", "kube-apiserver", "kube-controller-manager", "kubelet"}
	for name, lines := range clusters() {
		for older, order := range map[bool][]string{false: up, true: {"tested backup", "kubelet", "kube-controller-manager", "kube-apiserver", "etcd.service"}} {
			t.Run(fmt.Sprintf("%s, older: %t", name, older), func(t *testing.T) {
				got := upgraded(t, lines, older)
				for i, next := range order[1:] {
					if last(got, order[i]) > first(got, next) || first(got, next) < 0 {
						t.Errorf("%s after %s:\n%s", order[i], next, strings.Join(got, "\n"))
					}
				}
				if at := first(got, "rollout"); older && at >= 0 && at < last(got, ".service") {
					t.Errorf("a service waits for the %s", got[at])
				}
				_, nodes := running(t, lines)
				for _, n := range nodes {
					drained, kubelet, back := first(got, n+" drained"), first(got, n+" kubelet.service"), first(got, n+" returned")
					if drained < 0 || drained > kubelet || kubelet > back {
						t.Errorf("%s: drained %d, kubelet %d, returned %d", n, drained, kubelet, back)
					}
					for _, other := range nodes {
						if d := first(got, other+" drained"); n != other && d > drained && d < back {
							t.Errorf("%s was drained before %s had returned", other, n)
						}
					}
				}
			})
		}
	}
}

// Where no API server answers, the plan waits for none and for no backup before it starts them,
// and the nodes follow as always.
func TestUpgradeWithoutAPIServers(t *testing.T) {
	for name, lines := range clusters() {
		c, nodes := running(t, lines)
		p := all.Upgrade{Nodes: nodes, Drained: nodes, Drain: leave.Drain{Timeout: time.Minute}, Silent: true}.Order(c, whole(t, c))
		if err := p.Check(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var gates []string
		for _, task := range p.Tasks {
			if task.Phase == all.UpgradePhase {
				gates = append(gates, task.Part)
			}
		}
		if len(gates) == 0 || gates[0] != "api-servers" {
			t.Errorf("%s: the gates are %q", name, gates)
		}
	}
}

// A node whose pods no other one can take keeps them.
func TestUpgradeWithoutDrain(t *testing.T) {
	c, nodes := running(t, clusters()["alone"])
	p := all.Upgrade{Nodes: nodes}.Order(c, whole(t, c))
	if err := p.Check(); err != nil {
		t.Fatal(err)
	}
	for _, task := range p.Tasks {
		if slices.ContainsFunc(task.Steps, func(s step.Step) bool { _, is := s.(apistep.Drain); return is }) {
			t.Errorf("%s drains", task.ID())
		}
	}
}

// nodes is the agent of all hosts of a cluster in which the pods of the drained nodes have to find
// a place on another worker.
type nodes struct {
	mu       sync.Mutex
	workers  []string
	cordoned map[string]bool
	pods     map[string]bool // whether a node has some
}

func (n *nodes) Apply(_ context.Context, steps step.List, check bool, each func(step.Event)) error {
	time.Sleep(time.Second) // so that a task without steps before it is the first to get a slot
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, s := range steps {
		e := step.Event{Index: i, Text: s.String(), State: step.Changed}
		_, e.Restarts = s.(step.Restarter)
		switch s := s.(type) {
		case apistep.Cordon:
			if !check {
				n.cordoned[s.Node] = s.On
			}
		case apistep.Drain:
			e.Restarts = !n.cordoned[s.Node] || n.pods[s.Node]
			if !check && n.pods[s.Node] && !n.evict(s.Node) {
				e.State, e.Cause = step.Failed, "no other node takes the pods of "+s.Node
			}
		}
		each(e)
		if e.State == step.Failed {
			return errors.New("a step failed")
		}
	}
	return nil
}

// evict reports whether the pods of a node have found a place.
func (n *nodes) evict(node string) bool {
	for _, other := range n.workers {
		if other != node && !n.cordoned[other] {
			n.pods[node], n.pods[other] = false, true
			return true
		}
	}
	return false
}

// A node whose kubelet does not start stays cordoned: pods that are scheduled there would wait.
func TestDeadKubeletGetsNoPods(t *testing.T) {
	c, nodes := running(t, phasestest.OneAndTwo())
	f := c.Facts["w-1"]
	f.KubeletRuns = false
	c.Facts["w-1"] = f
	returned := map[string]bool{}
	for _, task := range (all.Upgrade{Nodes: nodes, Drained: nodes, Older: true}).Order(c, whole(t, c)).Tasks {
		for _, s := range task.Steps {
			if cordon, is := s.(apistep.Cordon); is && task.Part == "backup" {
				returned[cordon.Node] = true
			}
		}
	}
	if returned["w-1"] || !returned["w-2"] {
		t.Errorf("returned before the first drain: %v", returned)
	}
}

// An upgrade was interrupted after it had drained w-1. Its pods are on w-2, which has no other place
// for them until w-1 returns.
func TestUpgradeAfterAnInterruption(t *testing.T) {
	for _, older := range []bool{false, true} {
		c, _ := running(t, phasestest.OneAndTwo())
		workers := []string{"w-1", "w-2"}
		p := all.Upgrade{Nodes: workers, Drained: workers, Drain: leave.Drain{Timeout: time.Minute}, Older: older}.Order(c, whole(t, c))
		synctest.Test(t, func(t *testing.T) {
			n := &nodes{workers: workers, cordoned: map[string]bool{"w-1": true}, pods: map[string]bool{"w-2": true}}
			r := plan.Runner{PerHost: 100, Agent: func(context.Context, string) (plan.Agent, error) { return n, nil }}
			if _, err := r.Run(t.Context(), p); err != nil {
				t.Errorf("older: %t: %v", older, err)
			}
			if n.cordoned["w-1"] || n.cordoned["w-2"] {
				t.Errorf("older: %t: cordoned are %v", older, n.cordoned)
			}
		})
	}
}

// Members of etcd on hosts of their own do not keep API servers from being upgraded, nor the reverse.
func TestUpgradeWhileAHostIsDown(t *testing.T) {
	for _, down := range []string{"db-1", "cp-1"} {
		for _, older := range []bool{false, true} {
			c, nodes := running(t, clusters()["etcd-apart"])
			f := c.Facts[down]
			f.Member, f.Serves = false, false
			c.Facts[down], c.Down = f, []string{down}
			var d diary
			r := plan.Runner{Agent: func(_ context.Context, host string) (plan.Agent, error) { return diarist{&d, host}, nil }}
			if _, err := r.Run(t.Context(), all.Upgrade{Nodes: nodes, Older: older}.Order(c, whole(t, c))); err != nil {
				t.Errorf("%s is down, older: %t: %v", down, older, err)
			}
		}
	}
}

// A host that joins during an upgrade has no program of muster before.
func TestUpgradeWithANewHost(t *testing.T) {
	for _, older := range []bool{false, true} {
		c, _ := running(t, append(phasestest.Addons(catalogue.Names()...), phasestest.OneAndTwo()...))
		c.Facts["w-2"] = facts.Facts{}
		p := all.Upgrade{Nodes: []string{"cp-1", "w-1"}, Older: older}.Order(c, whole(t, c))
		images := 0
		eachStep(p, func(id plan.ID, s step.Step, h history) {
			if !strings.HasPrefix(string(id), "w-2/") {
				return
			}
			if _, is := s.(step.Image); is {
				images++
			}
			files, _ := uses(s)
			for _, f := range files {
				if !h.paths[f] {
					t.Errorf("older: %t: %s: %s reads %s, which no task before it has created", older, id, s, f)
				}
			}
		})
		if images < 2 {
			t.Errorf("w-2 gets only %d images", images)
		}
	}
}

// A service that has kept its former program stops the rollout: its host keeps the slot of its lane.
func TestUpgradeWaitsForVersions(t *testing.T) {
	for name, lines := range clusters() {
		c, nodes := running(t, lines)
		want := slices.Clone(nodes)
		for _, h := range c.ControlPlanes() {
			want = append(want, "API server of "+h.Name)
		}
		var got []string
		for _, task := range (all.Upgrade{Nodes: nodes}).Order(c, whole(t, c)).Tasks {
			for _, s := range task.Steps {
				if r, is := s.(apistep.Ready); is && r.Version == c.Kubernetes && task.Lane != "" {
					got = append(got, "API server of "+task.Host)
				}
				if n, is := s.(apistep.NodeReady); is && n.Version == c.Kubernetes && task.Lane != "" {
					got = append(got, n.Node)
				}
			}
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s: the versions of %q are checked, want %q", name, got, want)
		}
	}
}

// A node that was drained takes no pods before it is Ready with all its new programs.
func TestUpgradeUncordonsLast(t *testing.T) {
	for name, lines := range clusters() {
		c, nodes := running(t, lines)
		for _, task := range (all.Upgrade{Nodes: nodes, Drained: nodes}).Order(c, whole(t, c)).Tasks {
			for _, s := range task.Steps {
				if cordon, is := s.(apistep.Cordon); is && !cordon.On && task.Phase != all.UpgradePhase && task.Part != "return-"+cordon.Node {
					t.Errorf("%s: %s uncordons %s", name, task.ID(), cordon.Node)
				}
			}
		}
	}
}
