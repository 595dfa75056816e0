// SPDX-License-Identifier: Apache-2.0

package all_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
)

// log is the agent of a host, which logs what a rollout does there. The command fails on one host.
type log struct {
	*diary
	host, fails string
}

func (l log) Apply(_ context.Context, steps step.List, _ bool, each func(step.Event)) error {
	for i, s := range steps {
		line := ""
		switch s := s.(type) {
		case apistep.Drain:
			line = s.Node + " drained"
		case etcdstep.QuorumWithout:
			line = l.host + " dispensable"
		case hoststep.Command:
			line = l.host + " command"
		case hoststep.Reboot:
			line = l.host + " rebooted"
		case apistep.NodeReady:
			if s.ThisBoot {
				line = l.host + " serves"
			}
		case apistep.Cordon:
			if !s.On {
				line = s.Node + " returned"
			}
		case apistep.Settled:
			line = "settled"
		}
		l.mu.Lock()
		if line != "" {
			l.lines = append(l.lines, line)
		}
		l.mu.Unlock()
		if line == l.fails+" command" {
			each(step.Event{Index: i, Text: s.String(), State: step.Failed, Cause: "exit code 1"})
			return errors.New("a step failed")
		}
		each(step.Event{Index: i, Text: s.String(), State: step.Changed})
	}
	return nil
}

// roll runs a rollout on all hosts of a cluster, and returns what it did.
func roll(t *testing.T, lines []string, fails string) ([]string, error) {
	t.Helper()
	c, nodes := running(t, lines)
	r := all.Rolling{Run: "1", Command: []string{"true"}, Reboot: true, Drained: nodes, Drain: leave.Drain{Timeout: time.Minute}}
	p := r.Plan(c, c.Hosts)
	if err := p.Check(); err != nil {
		t.Fatal(err)
	}
	var d diary
	runner := plan.Runner{Agent: func(_ context.Context, host string) (plan.Agent, error) { return log{&d, host, fails}, nil }}
	_, err := runner.Run(t.Context(), p)
	return d.lines, err
}

// Each host is drained, rebooted and returned before the next one is drained.
func TestRollingOrder(t *testing.T) {
	for name, lines := range clusters() {
		t.Run(name, func(t *testing.T) {
			got, err := roll(t, lines, "")
			if err != nil {
				t.Fatal(err)
			}
			c, _ := running(t, lines)
			hosts := slices.Clone(c.Hosts) // a tenth of so few workers is one
			slices.SortStableFunc(hosts, func(a, b inventory.Host) int { return workerLast(a) - workerLast(b) })
			var want []string
			for _, h := range hosts {
				if h.IsNode() {
					want = append(want, h.Name+" drained")
				}
				if h.Has(inventory.Etcd) {
					want = append(want, h.Name+" dispensable")
				}
				want = append(want, h.Name+" command", h.Name+" rebooted")
				if h.IsNode() {
					want = append(want, h.Name+" serves", h.Name+" returned")
				}
				want = append(want, "settled")
			}
			if !slices.Equal(got, want) {
				t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
		})
	}
}

func workerLast(h inventory.Host) int {
	if h.Has(inventory.ControlPlane) || h.Has(inventory.Etcd) {
		return 0
	}
	return 1
}

// After a failure no other host begins, and the one that failed stays as it is.
func TestRollingStops(t *testing.T) {
	got, err := roll(t, clusters()["three-and-one"], "cp-2")
	text := strings.Join(got, "\n")
	if err == nil || !strings.HasSuffix(text, "cp-2 drained\ncp-2 dispensable\ncp-2 command") || strings.Contains(text, "cp-3") || strings.Contains(text, "w-1") {
		t.Errorf("%v after\n%s", err, text)
	}
}

// No task about a host runs on that host if another one can do it.
func TestRollingRunsElsewhere(t *testing.T) {
	c, nodes := running(t, clusters()["three-and-one"])
	for _, task := range (all.Rolling{Reboot: true, Drained: nodes}).Plan(c, c.Hosts).Tasks {
		if task.For != "" && task.For == task.Host {
			t.Errorf("%s runs there", task.ID())
		}
	}
}

// A tenth of the workers of a zone are changed at once, one zone after the other.
func TestRollingWorkers(t *testing.T) {
	lines := []string{"hosts:", "- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}"}
	for i := range 40 {
		lines = append(lines, fmt.Sprintf("- {name: w-%d, address: 198.51.100.%d, roles: [worker], zone: %q}", i, i+1, "ab"[i/20:i/20+1]))
	}
	c, _ := running(t, lines)
	for down, want := range map[string]int{"": 2, "w-39": 2} {
		c.Down = []string{down}
		most, begun := 0, map[string]int{}
		p := (all.Rolling{Command: []string{"true"}}).Plan(c, c.Hosts)
		for _, task := range p.Tasks {
			if task.Kind == plan.Settle {
				most = max(most, begun["a"]+begun["b"])
				if begun["a"] > 0 && begun["b"] > 0 || down != "" && begun["b"] > 1 {
					t.Errorf("down %q: %v at once", down, begun)
				}
				begun = map[string]int{}
			} else if task.Kind == plan.Command {
				h, _ := c.Host(task.Host)
				begun[h.Zone]++
			}
		}
		if most != want {
			t.Errorf("down %q: %d at once, want %d", down, most, want)
		}
	}
}
