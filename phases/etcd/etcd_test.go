// SPDX-License-Identifier: Apache-2.0

package etcd_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	config "github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/etcd"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

func three(t *testing.T, running ...string) phases.Cluster {
	t.Helper()
	c := phasestest.Cluster(t, "hosts:",
		"- {name: cp-1, address: 192.0.2.1, roles: [control-plane]}",
		"- {name: db-1, address: 192.0.2.2, roles: [etcd]}",
		"- {name: db-2, address: 192.0.2.3, roles: [etcd]}",
		"- {name: db-3, address: 192.0.2.4, roles: [etcd]}")
	c.Facts = map[string]facts.Facts{}
	for _, name := range running {
		c.Facts[name] = facts.Facts{Member: true}
	}
	return c
}

// members are the tasks that restart members, by host.
func members(t *testing.T, c phases.Cluster) map[string]plan.Task {
	t.Helper()
	tasks, err := etcd.Phase{}.Plan(c)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]plan.Task{}
	for _, task := range tasks {
		if task.Part == "" {
			all[task.Host] = task
		}
	}
	return all
}

// Members that do not run wait for none: they need each other. Those that run are
// restarted after them.
func TestMembersThatDoNotRunComeFirst(t *testing.T) {
	for _, test := range []struct {
		running []string
		want    map[string]string // the members that each waits for
	}{
		{nil, map[string]string{"db-1": "", "db-2": "", "db-3": ""}},
		{[]string{"db-1", "db-2", "db-3"}, map[string]string{"db-1": "", "db-2": "", "db-3": ""}},
		{[]string{"db-1", "db-3"}, map[string]string{"db-1": "db-2/etcd", "db-2": "", "db-3": "db-2/etcd"}},
		{[]string{"db-2"}, map[string]string{"db-1": "", "db-2": "db-1/etcd db-3/etcd", "db-3": ""}},
	} {
		for host, task := range members(t, three(t, test.running...)) {
			var waits []string
			for _, n := range task.Needs {
				if strings.HasSuffix(string(n), "/etcd") {
					waits = append(waits, string(n))
				}
			}
			if got := strings.Join(waits, " "); got != test.want[host] {
				t.Errorf("with %v running, %s waits for %q, want %q", test.running, host, got, test.want[host])
			}
			if last, ok := task.Steps[len(task.Steps)-1].(apistep.Healthy); !ok {
				t.Errorf("%s ends with %v, not with a healthy member", host, last)
			}
		}
	}
}

// Only the first start of a cluster forms one, also when it was cut off.
func TestWhoMayFormACluster(t *testing.T) {
	for _, test := range []struct {
		found map[string]facts.Facts
		want  map[string]string
	}{
		{nil, map[string]string{"db-1": "new", "db-2": "new", "db-3": "new"}},
		{map[string]facts.Facts{"db-2": {Database: true}}, map[string]string{"db-1": "existing", "db-2": "new", "db-3": "existing"}},
		{map[string]facts.Facts{"cp-1": {Served: true}}, map[string]string{"db-1": "existing", "db-2": "existing", "db-3": "existing"}},
		{map[string]facts.Facts{"cp-1": {Serves: true}}, map[string]string{"db-1": "existing", "db-2": "existing", "db-3": "existing"}},
	} {
		c := three(t)
		c.Facts = test.found
		for host, task := range members(t, c) {
			for _, s := range task.Steps {
				if f, ok := s.(step.File); ok && f.Path == templates.EtcdInitialPath && !strings.Contains(f.Data, "initialState: "+test.want[host]) {
					t.Errorf("%+v: %s has\n%s", test.found, host, f.Data)
				}
			}
		}
	}
}

// A certificate that is renewed restarts no member.
func TestCertificatesRestartNoMember(t *testing.T) {
	for host, task := range members(t, three(t)) {
		for _, s := range task.Steps {
			u, ok := s.(step.Unit)
			if !ok {
				continue
			}
			if slices.ContainsFunc(u.Inputs, func(p string) bool { return strings.HasSuffix(p, ".crt") && !strings.HasSuffix(p, "/ca.crt") }) {
				t.Errorf("%s: %s restarts with %v", host, u, u.Inputs)
			}
		}
	}
}

// configs are the configuration files of the members, by host.
func configs(t *testing.T, c phases.Cluster) map[string]config.Config {
	t.Helper()
	all := map[string]config.Config{}
	for host, task := range members(t, c) {
		for _, s := range task.Steps {
			if f, ok := s.(step.File); ok && f.Path == templates.EtcdConfigPath {
				parsed, err := config.Parse([]byte(f.Data))
				if err != nil {
					t.Fatal(err)
				}
				all[host] = parsed
			}
		}
	}
	return all
}

// One slow way concerns all members, and a second run changes nothing although it
// measures something else.
func TestTimingsAreThoseOfTheSlowestMember(t *testing.T) {
	const ms = time.Millisecond
	c := three(t)
	c.Facts = map[string]facts.Facts{"db-1": {Delays: facts.Delays{RoundTrip: ms, Fsync: ms}}, "db-2": {Delays: facts.Delays{RoundTrip: 150 * ms, Fsync: ms}}}
	for host, got := range configs(t, c) {
		if got.Heartbeat != 200*ms || got.Election != 2*time.Second {
			t.Errorf("%s: heartbeat %s, election %s", host, got.Heartbeat, got.Election)
		}
		c.Facts[host] = facts.Facts{Member: true, Database: true, Heartbeat: got.Heartbeat, Delays: facts.Delays{RoundTrip: 120 * ms, Fsync: 5 * ms}}
	}
	for _, lost := range []string{"", "db-1", "db-2"} { // do not answer, one after the other
		delete(c.Facts, lost)
		for host, got := range configs(t, c) {
			if got.Heartbeat != 200*ms {
				t.Errorf("second run without %q: %s has %s", lost, host, got.Heartbeat)
			}
		}
	}
}

// An API server has no other member than that of its host, and its requests would fail.
func TestAPIServerStopsBeforeItsMember(t *testing.T) {
	for name, test := range map[string]struct {
		serving []string
		want    bool
	}{
		"clients can use another one": {[]string{"cp-1", "cp-3"}, true},
		"it is the only one":          {[]string{"cp-1"}, false},
		"it does not run":             {[]string{"cp-2", "cp-3"}, false},
	} {
		c := phasestest.Cluster(t, "hosts:",
			"- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}",
			"- {name: cp-2, address: 192.0.2.2, roles: [control-plane, etcd]}",
			"- {name: cp-3, address: 192.0.2.3, roles: [control-plane, etcd]}")
		c.Facts = map[string]facts.Facts{}
		for _, host := range test.serving {
			c.Facts[host] = facts.Facts{Member: true, Serves: true}
		}
		change, err := etcd.Change{Members: []string{"cp-1"}}.Plan(c)
		if err != nil {
			t.Fatal(err)
		}
		for _, task := range []plan.Task{members(t, c)["cp-1"], change.Tasks[1]} {
			got := slices.ContainsFunc(task.Steps, func(s step.Step) bool { return s.String() == "units etcd.service and kube-apiserver.service" })
			if got != test.want {
				t.Errorf("%s: %s has %v", name, task.ID(), task.Steps)
			}
		}
	}
}
