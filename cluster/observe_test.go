// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote/ssh"
)

// machines are hosts of which some cannot be reached, or not any more once they are
// asked. They remember which ones were asked.
type machines struct {
	down, full, lost map[string]error // by the question that they do not answer
	asked            []string
	facts            map[string]facts.Facts // of hosts that are not ordinary members
}

func (m *machines) Run(context.Context, string, ...string) ([]byte, error) {
	return []byte(`{"items": [` + ready("cp-1") + "," + ready("w-9") + `]}`), nil
}

func (m *machines) Reach(_ context.Context, names []string) error { return failures(names, m.down) }

func (m *machines) Connect(_ context.Context, names []string) error { return failures(names, m.full) }

func (m *machines) Facts(_ context.Context, names []string) (map[string]facts.Facts, error) {
	m.asked = names
	found := map[string]facts.Facts{}
	for _, name := range names {
		if m.lost[name] == nil {
			found[name] = facts.Facts{Cluster: "demo"}
		}
		if f, is := m.facts[name]; is {
			found[name] = f
		}
	}
	return found, failures(names, m.lost)
}

// failures joins the errors of the named hosts, as a pool does.
func failures(names []string, by map[string]error) error {
	var errs []error
	for _, name := range names {
		if by[name] != nil {
			errs = append(errs, &hostconn.HostError{Host: name, Err: by[name]})
		}
	}
	return errors.Join(errs...)
}

func parsed(t *testing.T) inventory.Inventory {
	t.Helper()
	inv, err := inventory.Parse(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	return inv
}

func TestObserve(t *testing.T) {
	silent, full := &ssh.UnreachableError{}, errors.New("no space left on device")
	all := []string{"cp-1", "w-1", "w-2"}
	for name, c := range map[string]struct {
		machines machines
		leaveOut func(inventory.Host, error) bool
		asked    []string
		leftOut  string
		err      error
	}{
		"all answer":                          {asked: all},
		"a host is down":                      {machines: machines{down: map[string]error{"w-1": silent}}, err: silent},
		"a worker may be down":                {machines: machines{down: map[string]error{"w-1": silent}}, leaveOut: cluster.Absent, asked: []string{"cp-1", "w-2"}, leftOut: "w-1"},
		"a worker may be lost":                {machines: machines{lost: map[string]error{"w-2": silent}}, leaveOut: cluster.Absent, asked: all, leftOut: "w-2"},
		"a control plane may be down":         {machines: machines{down: map[string]error{"cp-1": silent}}, leaveOut: cluster.Absent, asked: []string{"w-1", "w-2"}, leftOut: "cp-1"},
		"a named host may not be down":        {machines: machines{down: map[string]error{"w-1": silent}}, leaveOut: cluster.AbsentOthers("w-1"), err: silent},
		"a host that answers is not absent":   {machines: machines{full: map[string]error{"w-1": full}}, leaveOut: cluster.Absent, err: full},
		"a reset does without it":             {machines: machines{full: map[string]error{"w-1": full}}, leaveOut: cluster.NotConnected, asked: []string{"cp-1", "w-2"}, leftOut: "w-1"},
		"a reset has to know whose a host is": {machines: machines{lost: map[string]error{"w-1": full}}, leaveOut: cluster.NotConnected, asked: all, err: full},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := cluster.ObserveWith(t.Context(), &c.machines, parsed(t), c.leaveOut, all)
			if !errors.Is(err, c.err) || !slices.Equal(c.machines.asked, c.asked) {
				t.Fatalf("asked %v: %v", c.machines.asked, err)
			}
			if c.err != nil {
				return
			}
			if (len(s.LeftOut) > 0) != (c.leftOut != "") || c.leftOut != "" && s.LeftOut[c.leftOut] == nil {
				t.Errorf("left out: %v", s.LeftOut)
			}
			if unlisted := query.Unlisted(parsed(t), s.Nodes, s.Members); c.leftOut != "cp-1" && !slices.Equal(unlisted, []string{"w-9"}) {
				t.Errorf("hosts that are not in the inventory: %v", unlisted)
			}
		})
	}
}

// The other workers are asked only if their firewalls may need the address of a new one.
func TestObserveBeforeAJoin(t *testing.T) {
	ufw := facts.System{Firewalls: []string{"ufw"}}
	for name, c := range map[string]struct {
		machines machines
		asked    []string
	}{
		"no firewall":      {machines{facts: map[string]facts.Facts{"w-2": {}}}, []string{"cp-1", "w-2"}},
		"no new host":      {machines{facts: map[string]facts.Facts{"w-2": {Cluster: "demo", System: ufw}}}, []string{"cp-1", "w-2"}},
		"firewall":         {machines{facts: map[string]facts.Facts{"w-2": {System: ufw}}}, []string{"cp-1", "w-1", "w-2"}},
		"a worker is down": {machines{facts: map[string]facts.Facts{"w-2": {System: ufw}}, down: map[string]error{"w-1": &ssh.UnreachableError{}}}, []string{"cp-1", "w-2"}},
	} {
		s, err := cluster.ObserveWith(t.Context(), &c.machines, parsed(t), nil, []string{"cp-1", "w-2"})
		if err != nil || len(s.LeftOut) > 0 || !slices.Equal(c.machines.asked, c.asked) {
			t.Errorf("%s: asked %v, left out %v: %v", name, c.machines.asked, s.LeftOut, err)
		}
	}
}

// Ctrl-C is no reason to leave a host out.
func TestObserveInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	m := &machines{down: map[string]error{"w-1": &ssh.UnreachableError{}}}
	if _, err := cluster.ObserveWith(ctx, m, parsed(t), cluster.Absent, []string{"cp-1", "w-1"}); err == nil || m.asked != nil {
		t.Errorf("asked %v: %v", m.asked, err)
	}
}

// Whoever is planned alone needs the control planes, and a member of etcd the others.
func TestInvolvedHosts(t *testing.T) {
	inv, err := inventory.Parse(strings.NewReader(`apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane]}
- {name: db-1, address: 192.0.2.2, roles: [etcd]}
- {name: db-2, address: 192.0.2.3, roles: [etcd]}
- {name: db-3, address: 192.0.2.4, roles: [etcd]}
- {name: w-1, address: 192.0.2.5, roles: [worker]}
- {name: w-2, address: 192.0.2.6, roles: [worker]}
`))
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster.Cluster{Inventory: inv}
	for _, test := range []struct{ hosts, want []string }{
		{nil, c.Inventory.Names()},
		{[]string{"w-1"}, []string{"cp-1", "w-1"}},
		{[]string{"db-2"}, []string{"cp-1", "db-1", "db-2", "db-3"}},
	} {
		if got := query.Involved(c.Inventory, test.hosts); !slices.Equal(got, test.want) {
			t.Errorf("%v: got %v, want %v", test.hosts, got, test.want)
		}
		for _, w := range c.Ways(test.hosts...) {
			if test.hosts != nil && w.From != test.hosts[0] && w.To != test.hosts[0] {
				t.Errorf("%v: tries %s to %s", test.hosts, w.From, w.To)
			}
		}
	}
}

const file = `apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
api: {endpoint: "192.0.2.1:6443"}
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}
- {name: w-1, address: 192.0.2.2, roles: [worker]}
- {name: w-2, address: 192.0.2.3, roles: [worker]}
`

func ready(name string) string {
	return fmt.Sprintf(`{"metadata": {"name": %q}, "status": {"nodeInfo": {"kubeletVersion": "v1.36.3"}, "conditions": [{"type": "Ready", "status": "True"}]}}`, name)
}
