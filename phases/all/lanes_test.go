// SPDX-License-Identifier: Apache-2.0

package all_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/plan"
)

// Whatever members run, and whatever two hosts are down: no two hosts wait for
// each other's slots.
func TestLanesInEveryState(t *testing.T) {
	shapes := map[string][]string{
		"one-and-two": clusters()["one-and-two"], "etcd-apart": clusters()["etcd-apart"], "worker-too": clusters()["worker-too"],
		"three-and-one": clusters()["three-and-one"],
		"members on workers": {
			"hosts:",
			"- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}",
			"- {name: w-1, address: 192.0.2.11, roles: [worker, etcd]}",
			"- {name: w-2, address: 192.0.2.12, roles: [worker, etcd]}",
		},
	}
	for name, lines := range shapes {
		c := phasestest.Cluster(t, lines...)
		downs := [][]string{nil}
		for i, one := range c.Hosts {
			for _, other := range c.Hosts[i:] {
				downs = append(downs, []string{one.Name, other.Name})
			}
		}
		members := c.WithRole(inventory.Etcd)
		for running := range 1 << len(members) {
			for _, c.Down = range downs {
				c.Facts = map[string]facts.Facts{}
				for i, h := range members {
					runs := running>>i&1 == 1
					c.Facts[h.Name] = facts.Facts{Member: runs, Signs: runs, Serves: runs && !slices.Contains(c.Down, h.Name)}
				}
				if _, err := all.Plan(c); err != nil {
					t.Fatalf("%s, running members %b, %v down: %v", name, running, c.Down, err)
				}
			}
		}
	}
}

// layouts returns the inventories of all valid clusters of some hosts, by their roles.
func layouts(hosts int) map[string][]string {
	found := map[string][]string{}
	var extend func(roles []string)
	extend = func(roles []string) {
		if len(roles) < hosts {
			for _, next := range []string{"control-plane", "control-plane, etcd", "worker, etcd"} {
				extend(append(slices.Clone(roles), next))
			}
			return
		}
		name, lines := strings.Join(roles, " | "), []string{"hosts:"}
		for i, r := range roles {
			lines = append(lines, fmt.Sprintf("- {name: h-%d, address: 192.0.2.%[1]d, roles: [%s]}", i+1, r))
		}
		if strings.Contains(name, "control-plane") && strings.Count(name, "etcd")%2 == 1 {
			found[name] = lines
		}
	}
	extend(nil)
	return found
}

// A second apply was refused if the first control plane had no member of etcd, and another one had.
func TestLanesInEveryLayout(t *testing.T) {
	for hosts := 2; hosts <= 4; hosts++ {
		for name, lines := range layouts(hosts) {
			check := func(state string, change func(*phases.Cluster)) {
				c, nodes := running(t, lines)
				change(&c)
				p, err := all.Plan(c)
				if err == nil && state == "all run" {
					err = all.Upgrade{Nodes: nodes, Drained: nodes}.Order(c, p).Check()
				}
				if err != nil {
					t.Errorf("%s, %s: %v", name, state, err)
				}
			}
			check("all run", func(*phases.Cluster) {})
			for i := range hosts {
				host := fmt.Sprint("h-", i+1)
				check(host+" is new", func(c *phases.Cluster) { c.Facts[host] = facts.Facts{} })
				check(host+" is down", func(c *phases.Cluster) {
					f := c.Facts[host]
					f.Serves = false
					c.Facts[host], c.Down = f, []string{host}
				})
			}
		}
	}
}

// A control plane that was down dropped the former key before the Secrets were written with the new one.
func TestRepairKeepsTheStagesOfAKey(t *testing.T) {
	c, _ := running(t, clusters()["three-and-one"])
	for _, h := range c.ControlPlanes() {
		f := c.Facts[h.Name]
		f.Serves, f.Encrypts, f.EncryptionKeys = h.Name != "cp-2", true, []string{"20260101-000000", "20260202-000000"}
		c.Facts[h.Name] = f
	}
	stages := func() (all []plan.Task) {
		return slices.DeleteFunc(whole(t, c).Tasks, func(t plan.Task) bool { return t.Phase != "secrets" })
	}
	want := stages()
	c.Down = []string{"cp-2"}
	for i, got := range stages() {
		if !slices.Equal(got.Needs, want[i].Needs) {
			t.Errorf("%s needs %v, want %v", got.ID(), got.Needs, want[i].Needs)
		}
	}
	if len(want) == 0 {
		t.Error("the plan has no stages")
	}
}

// A worker that becomes a control plane counts as down. Its controllers ran beside those of the first one, which hold no Lease.
func TestRepairWaitsForLeaderElection(t *testing.T) {
	c, _ := running(t, clusters()["three-and-one"])
	first := c.Facts["cp-1"]
	first.Alone = true
	c.Facts["cp-1"], c.Facts["cp-2"], c.Facts["cp-3"] = first, facts.Facts{Cluster: c.Cluster(), KubeletRuns: true}, facts.Facts{}
	c.Down = []string{"cp-2"}
	tasks := whole(t, c).Tasks
	for _, part := range []plan.ID{"/control-plane/controllers", "/control-plane/scheduler"} {
		task := tasks[slices.IndexFunc(tasks, func(t plan.Task) bool { return t.ID() == "cp-2"+part })]
		if !slices.Contains(task.Needs, "cp-1"+part) {
			t.Errorf("%s needs only %v", task.ID(), task.Needs)
		}
	}
}

// The API server's task wrote keys again that the stages before had retired.
func TestRollbackCompletesAKeyLast(t *testing.T) {
	c, nodes := running(t, clusters()["one-and-two"])
	f := c.Facts["cp-1"]
	f.Encrypts, f.EncryptionKeys = true, []string{"20260101-000000", "20260202-000000"}
	c.Facts["cp-1"] = f
	p := all.Upgrade{Nodes: nodes, Older: true}.Order(c, whole(t, c))
	create := p.Tasks[slices.IndexFunc(p.Tasks, func(t plan.Task) bool { return t.ID() == "cp-1/secrets/create" })]
	if err := p.Check(); err != nil || !slices.Contains(create.Needs, "cp-1/control-plane") {
		t.Errorf("%s needs %v: %v", create.ID(), create.Needs, err)
	}
}

// readyAfter is how long a node takes to be Ready.
const readyAfter = 10 * time.Second

// fleet is machines in memory, to which any plan can be applied.
type fleet struct {
	mu       sync.Mutex
	machines map[string]*machine
	restarts map[string]int            // by unit
	peak     map[string]map[string]int // by role and zone: most machines that were restarting at a time
}

type machine struct {
	fleet      *fleet
	role, zone string
	files      map[string]string // the step that made each path
	units      map[string]string // the files that each unit was started on
	restarting bool              // it restarted a unit and is not Ready again
}

func newFleet(c phases.Cluster) *fleet {
	f := &fleet{machines: map[string]*machine{}, restarts: map[string]int{}, peak: map[string]map[string]int{}}
	for _, h := range c.Hosts {
		role := string(h.Roles[0])
		f.machines[h.Name] = &machine{fleet: f, role: role, zone: cmp.Or(h.Zone, h.Rack), files: map[string]string{}, units: map[string]string{}}
		f.peak[role] = map[string]int{}
	}
	return f
}

// run executes a plan and returns its report.
func (f *fleet) run(t *testing.T, c phases.Cluster) plan.Report {
	t.Helper()
	clear(f.restarts)
	r := plan.Runner{Agent: func(_ context.Context, host string) (plan.Agent, error) { return f.machines[host], nil }}
	report, err := r.Run(t.Context(), whole(t, c))
	if err != nil {
		t.Fatal(err)
	}
	return report
}

// Apply takes no time but for nodes to be Ready.
func (m *machine) Apply(_ context.Context, steps step.List, check bool, each func(step.Event)) error {
	for _, e := range m.apply(steps, check) {
		each(e)
	}
	for _, s := range steps {
		if ready, ok := s.(apistep.NodeReady); ok && ready.Condition == "Ready" && !check {
			time.Sleep(readyAfter)
			m.fleet.mu.Lock()
			m.restarting = false
			m.fleet.mu.Unlock()
		}
	}
	return nil
}

func (m *machine) apply(steps step.List, check bool) []step.Event {
	m.fleet.mu.Lock()
	defer m.fleet.mu.Unlock()
	files := m.files
	if check {
		files = maps.Clone(files)
	}
	var events []step.Event
	for i, s := range steps {
		event := step.Event{Index: i, State: step.Unchanged}
		if u, ok := s.(step.Unit); ok {
			s = step.Together{Units: []step.Unit{u}}
		}
		if together, ok := s.(step.Together); ok {
			for _, u := range together.Units {
				on := files["/etc/systemd/system/"+u.Name]
				for _, path := range u.Inputs {
					on += files[path]
				}
				event.Restarts = event.Restarts || m.units[u.Name] != "" && m.units[u.Name] != on
				if !check {
					m.units[u.Name] = on
				}
				if event.Restarts && !check {
					m.restart(u.Name)
				}
			}
		} else {
			text := made(s)
			for _, touch := range s.Touches() {
				files[touch.Name] = text
			}
		}
		events = append(events, event)
	}
	return events
}

// made stands for what a step writes. The cluster's keys are the same wherever a
// host has them from.
func made(s step.Step) string {
	switch s.(type) {
	case certstep.Authority, certstep.SharedKey, certstep.SigningKey:
		return "key"
	}
	text, err := json.Marshal(step.List{s})
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func (m *machine) restart(unit string) {
	m.restarting = true
	m.fleet.restarts[unit]++
	now := map[string]int{}
	for _, other := range m.fleet.machines {
		if other.restarting && other.role == m.role {
			now[other.zone]++
			now["all"]++
		}
	}
	for zone, n := range now {
		m.fleet.peak[m.role][zone] = max(m.fleet.peak[m.role][zone], n)
	}
}

// A new configuration of containerd on a control-plane host and fifty workers in
// five racks: nothing else restarts, and never more than five workers at a time
// and one of each rack.
func TestNewConfigurationOnFiftyWorkers(t *testing.T) {
	lines := []string{"hosts:", "- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}"}
	for i := range 50 {
		lines = append(lines, fmt.Sprintf("- {name: w-%d, address: 192.0.2.%d, roles: [worker], rack: rack-%d}", i+1, i+11, i%5))
	}
	synctest.Test(t, func(t *testing.T) {
		c := phasestest.Cluster(t, lines...)
		f := newFleet(c)
		if report := f.run(t, c); len(f.restarts) > 0 || len(report.Slots) > 0 || report.Took != readyAfter {
			t.Errorf("the install restarts %v, waits %v, and takes %s", f.restarts, report.Slots, report.Took)
		}
		c.Facts = map[string]facts.Facts{"cp-1": {Member: true}}
		c.Proxy.HTTP = "http://192.0.2.250:3128"
		report := f.run(t, c)
		if want := map[string]int{"containerd.service": 51}; !reflect.DeepEqual(f.restarts, want) {
			t.Errorf("restarted %v, want %v", f.restarts, want)
		}
		if want := map[string]int{"all": 5, "rack-0": 1, "rack-1": 1, "rack-2": 1, "rack-3": 1, "rack-4": 1}; !reflect.DeepEqual(f.peak["worker"], want) {
			t.Errorf("restarted at a time %v, want %v", f.peak["worker"], want)
		}
		if len(report.Slots) != 51 || slices.ContainsFunc(report.Slots, func(s plan.SlotReport) bool { return s.Outcome != plan.SlotReturned }) {
			t.Errorf("got %+v", report.Slots)
		}
		if report := f.run(t, c); len(f.restarts) > 0 || len(report.Slots) > 0 {
			t.Errorf("a second run restarts %v", f.restarts)
		}
	})
}

// A new program of etcd and new settings of the API server: one host of the
// control plane restarts at a time, also while another one is repaired.
func TestControlPlaneRestartsOneAtATime(t *testing.T) {
	for _, c := range []struct {
		shape string
		down  []string
		want  map[string]int
	}{
		{"etcd-apart", nil, map[string]int{"etcd.service": 3, "kube-apiserver.service": 1}},
		// An API server that runs is restarted with its member, and then for its own change.
		{"three-and-one", nil, map[string]int{"etcd.service": 3, "kube-apiserver.service": 6}},
		{"three-and-one", []string{"cp-3"}, map[string]int{"etcd.service": 3, "kube-apiserver.service": 5}},
		{"three-and-one", []string{"cp-1"}, map[string]int{"etcd.service": 3, "kube-apiserver.service": 5}},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := phasestest.Cluster(t, clusters()[c.shape]...)
			f := newFleet(cluster)
			f.run(t, cluster)
			cluster.Down, cluster.Facts = c.down, map[string]facts.Facts{}
			for _, h := range cluster.Hosts {
				cluster.Facts[h.Name] = facts.Facts{
					Member: h.Has(inventory.Etcd), Signs: h.Has(inventory.ControlPlane),
					Serves: h.Has(inventory.ControlPlane) && !slices.Contains(c.down, h.Name),
				}
			}
			artifacts := phasestest.Built()
			etcd := artifacts["muster-etcd"]
			etcd.Files = slices.Clone(etcd.Files)
			etcd.Files[0].SHA256 = strings.Repeat("0", 64)
			artifacts["muster-etcd"] = etcd
			cluster.Artifacts, cluster.API.ExternalIPs = artifacts, true
			report := f.run(t, cluster)
			if !reflect.DeepEqual(f.restarts, c.want) {
				t.Errorf("%s, %v down: restarted %v, want %v", c.shape, c.down, f.restarts, c.want)
			}
			slots := report.Slots
			slices.SortStableFunc(slots, func(a, b plan.SlotReport) int { return cmp.Compare(a.Begin+a.Wait+a.Held, b.Begin+b.Wait+b.Held) })
			var end time.Duration
			for _, s := range slots {
				if s.Lane != plan.ControlPlane || s.Outcome != plan.SlotReturned || s.Begin+s.Wait < end {
					t.Errorf("%s, %v down: %s has a slot too soon: %+v", c.shape, c.down, s.Host, slots)
				}
				end = s.Begin + s.Wait + s.Held
			}
			if len(c.down) > 0 && slots[0].Host != c.down[0] {
				t.Errorf("%v is not repaired first: %+v", c.down, slots)
			}
		})
	}
}
