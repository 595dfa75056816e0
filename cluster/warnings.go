// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
)

// warnings returns the findings of preflight that do not keep the named hosts from being installed.
func (c *Cluster) warnings(s State, hosts, ignore []string) []preflight.Finding {
	return slices.DeleteFunc(s.Findings(c.Inventory, hosts, ignore), func(f preflight.Finding) bool { return f.Severity != preflight.Warning })
}

// nodeEvents are the texts of Warning Events, by node. Those of the cluster's own pods, with
// which a kubelet reports why one does not start, are under pod/NAME.
type nodeEvents map[string][]string

// eventsInterval is how often Events are read while a step waits, and how long that may take.
const eventsInterval = 10 * time.Second

// nodeWarnings reads the Warning Events of all nodes through a control plane, because a kubelet may not read
// Events (NodeRules in plugin/pkg/auth/authorizer/rbac/bootstrappolicy). They only add to other evidence: if no
// control plane returns them, there are none.
func (c *Cluster) nodeWarnings(ctx context.Context) nodeEvents {
	ctx, cancel := context.WithTimeout(ctx, eventsInterval)
	defer cancel()
	found, _ := query.First(ctx, c.Inventory.ControlPlanes(), func(ctx context.Context, host string) (nodeEvents, error) {
		return readWarnings(ctx, connectedAPI{c, host})
	})
	return found
}

func readWarnings(ctx context.Context, api objects.Getter) (nodeEvents, error) {
	nodes, err := objects.Warnings(ctx, api, "default", "Node")
	if err != nil {
		return nil, err
	}
	all := nodeEvents{}
	for name, texts := range nodes {
		// A kubelet reports this at its start, before it has statistics of the disk (pkg/kubelet/images).
		// On a kernel without the cpuset controller it cannot allow all CPUs to pods. systemd has set their limits before that.
		all[path.Base(name)] = slices.DeleteFunc(texts, func(text string) bool {
			return strings.HasPrefix(text, "InvalidDiskCapacity:") || strings.Contains(text, "kubepods.slice/cpuset.cpus: no such file")
		})
	}
	pods, err := objects.Warnings(ctx, api, "kube-system", "Pod")
	for name, texts := range pods {
		if strings.HasPrefix(path.Base(name), "muster-test-") {
			continue
		}
		// Each pod of a new cluster has these for a while.
		all[podPrefix+path.Base(name)] = slices.DeleteFunc(texts, func(text string) bool {
			return strings.HasPrefix(text, "FailedScheduling:") || strings.HasPrefix(text, "Unhealthy:")
		})
	}
	return all, err
}

const podPrefix = "pod/"

// connectedAPI is the API server of a control plane that is connected.
type connectedAPI struct {
	*Cluster
	host string
}

// Get implements objects.Getter.
func (a connectedAPI) Get(ctx context.Context, path string) ([]byte, error) {
	return a.Pool.Get(ctx, a.host, phases.Cluster{}.AsAdmin(), path)
}

// of returns a few lines on the named nodes, or on all. Nodes with the same Event share a line.
func (e nodeEvents) of(nodes ...string) []string {
	const most = 5
	if len(nodes) == 0 {
		nodes = slices.Sorted(maps.Keys(e))
	}
	with := map[string][]string{}
	for _, node := range nodes {
		for _, text := range union(e[node], nil) {
			with[text] = append(with[text], node)
		}
	}
	texts := slices.Sorted(maps.Keys(with))
	var lines []string
	for _, text := range texts[:min(len(texts), most)] {
		of := prose.ShortList(with[text])
		if !strings.HasPrefix(of, podPrefix) {
			of = "node " + of
		}
		lines = append(lines, fmt.Sprintf("Event of %s: %s", of, strings.Join(strings.Fields(text), " ")))
	}
	if more := len(texts) - most; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more: `kubectl get events --field-selector type=Warning` lists them", more))
	}
	return lines
}

// dependsOn returns the nodes whose Events may explain why a step waits; empty is all. Without ok none do.
func dependsOn(s step.Step) (nodes []string, ok bool) {
	if c, is := s.(step.NodeCondition); is {
		return c.OnNodes(), true
	}
	return nil, false
}

// eventWatch passes on the events of a run, and adds the Warning Events of nodes for steps that wait.
type eventWatch struct {
	read func(context.Context) nodeEvents

	mu      sync.Mutex // one call of events at a time
	events  func(plan.Event)
	waiting map[plan.ID]plan.Event // the last event of each task, while it waits for nodes
	sent    map[string]bool
}

// watchEvents returns the listener for a run, and the function that ends the watch. That adds the Events to
// the evidence of steps in the run's error. events may be nil.
func watchEvents(ctx context.Context, read func(context.Context) nodeEvents, events func(plan.Event)) (listener func(plan.Event), end func(error)) {
	w := &eventWatch{read: read, events: events, waiting: map[plan.ID]plan.Event{}, sent: map[string]bool{}}
	watching, stop := context.WithCancel(ctx)
	var ended sync.WaitGroup
	if events != nil {
		ended.Go(func() {
			for poll.Sleep(watching, eventsInterval) {
				w.report(watching)
			}
		})
	}
	failed := map[[2]string]step.Step{} // by host and text
	listener = func(e plan.Event) {
		if s := reportedStep(e); s != nil && e.Step.State == step.Failed {
			failed[[2]string{e.Task.Host, e.Step.Text}] = s
		}
		w.event(e)
	}
	return listener, func(err error) {
		stop()
		ended.Wait()
		all := sync.OnceValue(func() nodeEvents { return read(ctx) })
		for _, part := range errtree.Flatten(err) {
			if e := (*plan.Error)(nil); errors.As(part, &e) {
				if nodes, ok := dependsOn(failed[[2]string{e.Host, e.Step}]); ok {
					e.Evidence = append(e.Evidence, all().of(nodes...)...)
				}
			}
		}
	}
}

// reportedStep returns the step that an event is about, or nil.
func reportedStep(e plan.Event) step.Step {
	if e.Kind != plan.StepReported || e.Step.Index < 0 || e.Step.Index >= len(e.Task.Steps) {
		return nil
	}
	return e.Task.Steps[e.Step.Index]
}

func (w *eventWatch) event(e plan.Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, ok := dependsOn(reportedStep(e)); ok && e.Step.State == step.Waiting {
		w.waiting[e.Task.ID()] = e
	} else if e.Step.State != step.Warning {
		delete(w.waiting, e.Task.ID())
	}
	if w.events != nil {
		w.events(e)
	}
}

// report sends the Events that are new to the tasks that wait.
func (w *eventWatch) report(ctx context.Context) {
	w.mu.Lock()
	waits := len(w.waiting) > 0
	w.mu.Unlock()
	if !waits {
		return
	}
	all := w.read(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.waiting {
		nodes, _ := dependsOn(reportedStep(e))
		for _, line := range all.of(nodes...) {
			if !w.sent[line] {
				w.sent[line], e.Step.State, e.Step.Cause = true, step.Warning, line
				w.events(e)
			}
		}
	}
}
