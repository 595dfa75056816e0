// SPDX-License-Identifier: Apache-2.0

package gate_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/cluster/internal/gate"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// world has 20 workers, of which the last ten are arm64, and five may be down. Each has one task that changes it.
type world struct {
	// fails reports whether a host fails its one probe.
	fails func(w *world, host string) bool
	keep  string
	// servers makes the hosts three control planes.
	servers bool
	// mixed makes the first host a control plane, in a lane of its own.
	mixed bool
	// full reports whether a host has no room for the test pod. It may be nil.
	full func(w *world, host string) bool
	// interrupts reports whether the run is interrupted before a round of probes. It may be nil.
	interrupts func(w *world) bool
	// pods replaces the tasks with one that changes CoreDNS through the first host.
	pods bool
	// down makes all hosts NotReady.
	down bool
	// node returns the allocatable pods of a host, and the status of its one pod, in JSON. It may be nil.
	node func(w *world, host string) (pods int, status string)
	// cancel interrupts the run.
	cancel context.CancelFunc

	mu              sync.Mutex
	changed, undone []string
	unconfirmed     map[string]protocol.Trial
	most            int // hosts that were unconfirmed at once
}

func (w *world) has(host string) bool {
	return slices.Contains(w.changed, host) && !slices.Contains(w.undone, host)
}

func (w *world) SetTrial(_ context.Context, host string, t *protocol.Trial) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.unconfirmed, host)
	if t != nil {
		w.unconfirmed[host] = *t
	}
	w.most = max(w.most, len(w.unconfirmed))
	return nil
}

func (w *world) TakeBack(ctx context.Context, host string, _ protocol.Trial) (step.Undoable, error) {
	if ctx.Err() != nil {
		return step.Undoable{}, ctx.Err()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.unconfirmed, host)
	w.undone = append(w.undone, host)
	return step.Undoable{Targets: make([]step.Target, 1)}, nil
}

func (*world) TryLogin(context.Context, string) error { return nil }

func (w *world) probe(_ context.Context, hosts []string, _ string) (map[string]diagnose.Probes, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.interrupts != nil && w.interrupts(w) {
		w.cancel()
	}
	all := map[string]diagnose.Probes{}
	for _, h := range hosts {
		all[h] = diagnose.Probes{health.ProbeAPI: nil, health.ProbeAdmission: nil, templates.KubeletService: nil}
		if w.full != nil && w.full(w, h) {
			all[h][health.ProbeAdmission] = diagnose.About("", "kubelet-untested", "no room")
		}
		if w.fails(w, h) {
			all[h][health.ProbeAPI] = diagnose.About("", "pod-api", "no API")
		}
	}
	return all, nil
}

func (w *world) get(path string) ([]byte, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	pods, status := w.node(w, regexp.MustCompile(`w-\d\d`).FindString(path))
	if strings.HasPrefix(path, kube.Nodes) {
		return fmt.Appendf(nil, `{"items": [{"status": {"allocatable": {"pods": %d}}}]}`, pods), nil
	}
	return fmt.Appendf(nil, `{"items": [{"metadata": {"name": "db"}, "status": {%s}}]}`, status), nil
}

type machine struct {
	*world
	name string
}

func (m machine) Apply(ctx context.Context, steps step.List, _ bool, each func(step.Event)) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	time.Sleep(time.Second) // on the clock of synctest, so that hosts with slots overlap
	each(step.Event{Text: steps[0].String(), State: step.Started})
	m.mu.Lock()
	defer m.mu.Unlock()
	m.changed = append(m.changed, m.name)
	return nil
}

// run returns the error with its evidence and remedy.
func (w *world) run(ctx context.Context) string {
	ctx, w.cancel = context.WithCancel(ctx)
	defer w.cancel()
	if w.unconfirmed == nil {
		w.unconfirmed = map[string]protocol.Trial{}
	}
	c := gate.Config{Facts: map[string]facts.Facts{}, Hosts: w, Probe: w.probe, Keep: w.keep, Timeout: time.Minute, Report: func(string) {}}
	c.Plan.Slots = map[plan.Lane]plan.Slots{plan.Workers: {Max: 5}}
	for i := range 20 {
		name := fmt.Sprintf("w-%02d", i)
		c.Inventory.Hosts = append(c.Inventory.Hosts, inventory.Host{Name: name, Roles: []inventory.Role{inventory.Worker}})
		c.Facts[name] = facts.Facts{Arch: []string{"amd64", "arm64"}[i/10], Installed: []string{"kubelet.service"}}
		c.Plan.Tasks = append(c.Plan.Tasks, plan.Task{Host: name, Phase: "kubelet", Lane: plan.Workers, Disrupts: true, Steps: step.List{step.File{Path: "/a"}}})
	}
	if w.servers {
		c.Plan.Tasks, c.Plan.Slots[plan.Workers] = c.Plan.Tasks[:3], plan.Slots{Max: 1}
		for i := range c.Plan.Tasks {
			c.Plan.Tasks[i].Phase = "control-plane"
			c.Inventory.Hosts[i].Roles = []inventory.Role{inventory.ControlPlane}
		}
	}
	if w.down {
		c.Plan.Slots[plan.Workers] = plan.Slots{Max: 5, Down: c.Inventory.Names()}
	}
	if w.node != nil {
		c.API = func(context.Context) kube.Get { return w.get }
		c.Keys = []string{"kubelet.maxPods"}
	}
	if w.mixed {
		c.Plan.Tasks[0].Lane, c.Plan.Slots[plan.ControlPlane] = plan.ControlPlane, plan.Slots{Max: 1}
		c.Inventory.Hosts[0].Roles = []inventory.Role{inventory.ControlPlane}
	}
	c.Inventory.Network.Services = []netip.Prefix{netip.MustParsePrefix("10.96.0.0/16")}
	if w.pods {
		c.Plan.Tasks = []plan.Task{{Host: "w-00", Phase: "coredns", Steps: step.List{step.Object{Name: "coredns"}}}}
	}
	finished := map[plan.ID]bool{}
	for i, t := range c.Plan.Tasks {
		finished[t.ID()] = w.has(t.Host)
		c.Plan.Tasks[i].Disrupts = t.Disrupts && !w.has(t.Host)
	}
	c.Unconfirmed = map[string]diagnose.Probes{}
	for host, t := range w.unconfirmed {
		c.Unconfirmed[host] = t.Before
	}
	g, running := gate.New(ctx, c)
	runner := plan.Runner{Gate: g, Events: g.Event, Agent: func(_ context.Context, host string) (plan.Agent, error) { return machine{w, host}, nil }}
	runner.Done = finished
	err := g.Begin(ctx, w.pods, func(plan.Plan) map[plan.ID]bool { return finished })
	if err == nil {
		_, err = runner.Run(running, c.Plan)
		err = g.Verify(ctx, err)
	}
	err = g.Finish(ctx, err)
	if failed, is := errors.AsType[*plan.Error](err); is {
		return fmt.Sprint(err, failed.Evidence, failed.Remedy)
	}
	return fmt.Sprint(err)
}

func TestGate(t *testing.T) {
	for name, c := range map[string]struct {
		world         *world
		changed, most int
		undone, says  string
	}{
		"a good change uses all slots":     {&world{fails: func(*world, string) bool { return false }}, 20, 5, "", "<nil>"},
		"a bad change reaches one host":    {&world{fails: (*world).has}, 1, 1, "w-00", "no API [changed: file /a w-00: rolled back, and works again w-01,"},
		"or one of its kind":               {&world{fails: func(w *world, h string) bool { return w.has(h) && h >= "w-10" }}, 11, 5, "w-10", "5 more: changed, and passed"},
		"a host that was ill passes":       {&world{fails: func(_ *world, h string) bool { return h == "w-00" }}, 20, 5, "", "<nil>"},
		"another cause takes nothing back": {&world{fails: func(w *world, _ string) bool { return len(w.changed) > 0 }}, 1, 1, "", "w-19 fails in the same way"},
		"the failed state is kept":         {&world{fails: (*world).has, keep: "it is kept"}, 1, 1, "", "it is kept"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := c.world
				says := w.run(t.Context())
				if len(w.changed) != c.changed || w.most != c.most || strings.Join(w.undone, " ") != c.undone || len(w.unconfirmed) > 0 || !strings.Contains(says, c.says) {
					t.Errorf("changed %q, %d at once; undone %q; unconfirmed %v: %s", w.changed, w.most, w.undone, w.unconfirmed, says)
				}
			})
		})
	}
}

func TestAnIllHostProvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{fails: func(w *world, h string) bool { return h == "w-00" || w.has(h) }}
		w.run(t.Context())
		if slices.Sort(w.undone); len(w.changed) != 3 || !slices.Equal(w.undone, []string{"w-01", "w-10"}) {
			t.Errorf("changed %q, undone %q", w.changed, w.undone)
		}
	})
}

func TestWorkersWaitWhileTheControlPlaneFails(t *testing.T) {
	for _, keep := range []string{"", "it is kept"} {
		synctest.Test(t, func(t *testing.T) {
			w := &world{mixed: true, keep: keep, fails: func(w *world, h string) bool { return h == "w-00" && w.has(h) }}
			if says := w.run(t.Context()); len(w.changed) != 2 || len(w.unconfirmed) > 0 || !strings.HasPrefix(says, "w-00: health:") {
				t.Errorf("changed %q: %s", w.changed, says)
			}
		})
	}
}

func TestAChangedHostIsNoWitness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{fails: func(w *world, h string) bool { return len(w.changed) == 20 && w.has(h) }}
		if says := w.run(t.Context()); len(w.undone) < 2 || !strings.Contains(says, "`muster undo` restores") {
			t.Errorf("undone %q: %s", w.undone, says)
		}
	})
}

// The first control plane becomes the leader while the last one restarts.
func TestAHarmfulLeaderIsTakenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{servers: true, fails: func(w *world, _ string) bool { return len(w.changed) == 3 && w.has("w-00") }}
		if says := w.run(t.Context()); !strings.Contains(says, "w-00, w-01, w-02: rolled back, and works again") {
			t.Errorf("undone %q: %s", w.undone, says)
		}
	})
}

// The last worker is full from the start, and the change leaves no room on the first one.
func TestAWitnessHasPassedTheProbeBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{fails: func(*world, string) bool { return false }, full: func(w *world, h string) bool { return h == "w-19" || w.has(h) }}
		if says := w.run(t.Context()); !slices.Equal(w.undone, []string{"w-00"}) {
			t.Errorf("undone %q: %s", w.undone, says)
		}
	})
}

func afterTheChange(w *world) bool { return len(w.changed) > 0 }

func TestAnInterruptedRunLeavesATrial(t *testing.T) {
	ill := func(_ *world, h string) bool { return h == "w-00" }
	for name, c := range map[string]struct {
		world *world
		state protocol.TrialState
	}{
		"a harmful change is undone":      {&world{fails: (*world).has}, protocol.TrialPending},
		"and one of CoreDNS":              {&world{fails: (*world).has, pods: true}, protocol.TrialPending},
		"an ill host keeps the change":    {&world{fails: ill}, protocol.TrialKept},
		"so does each host of an upgrade": {&world{fails: (*world).has, keep: "it is kept"}, protocol.TrialKept},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := c.world
				w.interrupts = afterTheChange
				says := w.run(t.Context())
				if got := w.unconfirmed["w-00"]; got.State != c.state || got.OnlyObjects != w.pods || len(w.unconfirmed) != 1 {
					t.Errorf("the trials are %+v: %s", w.unconfirmed, says)
				}
			})
		})
	}
}

func TestARepeatedRunStopsAtTheHostThatKeptTheChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{fails: (*world).has, keep: "it is kept", interrupts: afterTheChange}
		w.run(t.Context())
		w.interrupts = nil
		if says := w.run(t.Context()); len(w.changed) != 1 || len(w.unconfirmed) > 0 || !strings.HasPrefix(says, "w-00: health:") {
			t.Errorf("changed %q, unconfirmed %v: %s", w.changed, w.unconfirmed, says)
		}
	})
}

func TestARepeatedRunCompletesAGoodChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{fails: func(*world, string) bool { return false }, keep: "it is kept", interrupts: afterTheChange}
		w.run(t.Context())
		w.interrupts = nil
		if says := w.run(t.Context()); len(w.changed) != 20 || len(w.unconfirmed) > 0 || says != "<nil>" {
			t.Errorf("changed %q, unconfirmed %v: %s", w.changed, w.unconfirmed, says)
		}
	})
}

const running = `"containerStatuses": [{}]`

func never(*world, string) bool { return false }

func TestTheKubeletHasToKeepItsPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{fails: never, node: func(w *world, host string) (int, string) {
			if slices.Contains(w.changed, host) {
				return 110, `"phase": "Failed", "reason": "OutOfmemory"`
			}
			return 110, running
		}}
		got := w.run(t.Context())
		if len(w.changed) != 1 || !containsAll(got, "ended pod /db: OutOfmemory", "correct kubelet.maxPods", "rolled back, and works again") {
			t.Errorf("%q were changed: %s", w.changed, got)
		}
	})
}

func containsAll(text string, parts ...string) bool {
	return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
}

func TestAFullNodeIsBlamedOnlyIfItHasShrunk(t *testing.T) {
	for after, undone := range map[int]int{110: 0, 1: 1} {
		synctest.Test(t, func(t *testing.T) {
			w := &world{fails: never, full: (*world).has, node: func(w *world, host string) (int, string) {
				if w.has(host) {
					return after, running
				}
				return 110, running
			}}
			if got := w.run(t.Context()); len(w.undone) != undone {
				t.Errorf("with room for %d pods, %q were rolled back: %s", after, w.undone, got)
			}
		})
	}
}

func TestAWorkerWithoutATestPodIsTakenBackToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{
			full:  func(_ *world, host string) bool { return host == "w-00" },
			fails: func(w *world, host string) bool { return host != "w-00" && w.has(host) },
		}
		if got := w.run(t.Context()); !slices.Contains(w.undone, "w-00") {
			t.Errorf("%q were rolled back: %s", w.undone, got)
		}
	})
}

func TestOneOfManyNodesThatAreDownGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		harmed := &world{down: true, fails: (*world).has}
		if got := harmed.run(t.Context()); len(harmed.changed) != 1 || len(harmed.undone) != 1 {
			t.Errorf("%q were changed: %s", harmed.changed, got)
		}
		repaired := &world{down: true, fails: func(w *world, host string) bool { return !w.has(host) }}
		if got := repaired.run(t.Context()); len(repaired.changed) != 20 || len(repaired.undone) > 0 {
			t.Errorf("%q were repaired: %s", repaired.changed, got)
		}
	})
}
