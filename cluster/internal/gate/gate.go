// SPDX-License-Identifier: Apache-2.0

// Package gate stops a run at the first host that a change breaks, and takes the change back there.
//
// Before the first host is disturbed, all are probed (package health). A host returns its slot when it passes what it
// passed then. After a failure a witness, which is a host without the change, is probed with it: a probe that fails on both
// has another cause, so the run stops and nothing is taken back.
//
// A changed kubelet also has to keep the pods that it ran. What else happens to them is not the gate's business.
//
// Until a change has passed, its host stores a protocol.Trial. If the run is interrupted, the host undoes the change. Where
// it must not or cannot, the next run tests the host against the probes in the trial.
package gate

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/proxier"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/history"
	"github.com/muster-project/muster/templates"
)

// Hosts are the connections to the hosts; *hostconn.Pool is one.
type Hosts interface {
	SetTrial(ctx context.Context, host string, t *protocol.Trial) error
	TakeBack(ctx context.Context, host string, t protocol.Trial) (step.Undoable, error)
	TryLogin(ctx context.Context, host string) error
}

// Config describes a run.
type Config struct {
	Inventory inventory.Inventory
	Facts     map[string]facts.Facts
	Plan      plan.Plan
	Run       history.Run
	Hosts     Hosts
	// Probe is health.Probe.
	Probe func(ctx context.Context, hosts []string, peer string) (map[string]diagnose.Probes, error)
	// API returns a reader of the cluster's objects. If it is nil, the pods of hosts are not counted.
	API func(context.Context) kube.Get
	// Keys are those of the inventory that have changed, as far as that is known.
	Keys []string
	// Keep is why nothing is taken back, and what to do instead. It is empty if changes are taken back.
	Keep string
	// Unconfirmed has the hosts that have kept the change of an interrupted run, with their probes from before it.
	Unconfirmed map[string]diagnose.Probes
	// Timeout is how long a host may fail its probes after a change.
	Timeout time.Duration
	// Report is called with the progress.
	Report func(text string)
}

// Gate is the plan.Gate of one run.
type Gate struct {
	Config
	stop context.CancelCauseFunc

	measured atomic.Bool
	before   map[string]diagnose.Probes // nil until a host is disturbed
	kinds    map[string]string

	probing chan struct{} // is full while probes run: a host has one test pod at a time

	mu         sync.Mutex
	canaries   int // hosts that are being probed as the first of their kind
	next       *round
	hosts      map[string]*progress
	newNetwork bool        // hosts with and without the change cannot reach each other's pods
	podsFailed *plan.Error // a step of CoreDNS or an add-on
}

// progress is what a run has done to a host.
type progress struct {
	changes []change
	slots   int // that it holds
	passed  bool
	verdict *verdict // nil unless it has failed the gate
	// occupancy is that of its node before the change. It is nil if that is not known.
	occupancy *workload.Occupancy

	inSetup   bool       // one of its slots is for a change that can lock the operator out
	objects   bool       // it may change CoreDNS or an add-on, which are tested at the end of the run
	inherited bool       // it has the untested change of an interrupted run
	onTrial   bool       // it may store a trial of this run
	undoes    bool       // that trial is pending
	settled   bool       // the run has nothing more to decide about it
	sending   sync.Mutex // keeps its trials in order
}

type change struct{ phase, step string }

// errStopped ends the tasks of a run when a host has to be taken back. They might wait for that host for minutes.
var errStopped = errors.New("the run was stopped")

// New returns a gate, and the context for the run. The caller calls Begin, passes the run's events to Event, and then calls
// Verify and Finish.
func New(ctx context.Context, c Config) (*Gate, context.Context) {
	c.Inventory = c.Inventory.Indexed()
	g := &Gate{Config: c, hosts: map[string]*progress{}, probing: make(chan struct{}, 1)}
	for _, t := range c.Plan.Tasks {
		g.hosts[t.Host] = &progress{}
		g.hosts[t.About()] = &progress{}
	}
	for _, host := range c.Plan.Hosts() {
		g.hosts[host].inherited = c.Unconfirmed[host] != nil && g.installed(host)
	}
	ctx, g.stop = context.WithCancelCause(ctx)
	return g, ctx
}

// Begin tests what an interrupted run has left, and begins the trial of CoreDNS and the add-ons if pods is set. done returns
// the tasks of a plan that have nothing to do. After an error the plan must not run.
func (g *Gate) Begin(ctx context.Context, pods bool, done func(plan.Plan) map[plan.ID]bool) error {
	if err := g.resume(ctx, done); err != nil {
		return err
	}
	if len(g.rejected()) > 0 {
		return errStopped
	}
	if !pods {
		return nil
	}
	if err := g.measure(ctx); err != nil {
		return err
	}
	for _, t := range g.Plan.Tasks {
		if appliesPods(t) && g.installed(t.Host) {
			g.hosts[t.Host].objects = true
		}
	}
	return each(g.hostsWith(func(p *progress) bool { return p.objects }), func(host string) error { return g.updateTrial(ctx, host) })
}

// each calls do for all hosts at the same time, so that they are probed together, and returns the first error.
func each(hosts []string, do func(host string) error) error {
	var all errgroup.Group
	for _, host := range hosts {
		all.Go(func() error { return do(host) })
	}
	return all.Wait()
}

// Event records what the run changes.
func (g *Gate) Event(e plan.Event) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if failed, _ := errors.AsType[*plan.Error](e.Err); failed != nil && failed.Step != "" && appliesPods(e.Task) {
		g.podsFailed = cmp.Or(g.podsFailed, failed)
	}
	if e.Step.State != step.Started || e.Step.Index < 0 || e.Step.Index >= len(e.Task.Steps) {
		return
	}
	s := e.Task.Steps[e.Step.Index]
	if step.Checks.Of(s) {
		return
	}
	p := g.hosts[e.Task.About()]
	p.changes = append(p.changes, change{e.Task.Phase, e.Step.Text})
	file, _ := s.(step.File)
	replacesProxy := e.Task.Phase == proxier.Phase{}.Name() && g.Inventory.Network.Proxy == inventory.NoProxy
	if p.slots > 0 && g.installed(e.Task.Host) && (file.Path == templates.FlannelNetConfPath || replacesProxy) {
		g.newNetwork = true
	}
}

func (g *Gate) installed(host string) bool { return len(g.Facts[host].Installed) > 0 }

// measure probes all installed hosts of the plan, unless that was done before.
func (g *Gate) measure(ctx context.Context) error {
	if g.measured.Load() {
		return nil
	}
	g.probing <- struct{}{}
	defer func() { <-g.probing }()
	hosts := slices.DeleteFunc(g.Plan.Hosts(), func(name string) bool { return !g.installed(name) })
	if g.measured.Load() || len(hosts) == 0 {
		return nil
	}
	g.Report("testing " + prose.ShortList(hosts) + " before the change")
	begun := time.Now()
	before, err := g.Probe(ctx, g.controlPlaneFirst(hosts), "")
	if err != nil {
		return err
	}
	g.before, g.kinds = before, map[string]string{}
	g.Timeout = max(g.Timeout, 4*time.Since(begun)) // slow hosts get longer
	for _, name := range hosts {
		for probe, f := range g.Unconfirmed[name] {
			if f == nil && before[name] != nil {
				before[name][probe] = nil
			}
		}
		g.kinds[name] = g.kindOf(name)
	}
	g.measured.Store(true)
	return nil
}

// kindOf includes the probes that a host passes: one that is ill proves nothing for those that are not.
func (g *Gate) kindOf(name string) string {
	h, _ := g.Inventory.Host(name)
	f := g.Facts[name]
	passed := slices.DeleteFunc(slices.Sorted(maps.Keys(g.before[name])), func(probe string) bool { return !g.before[name].Passed(probe) })
	kubelet := maps.Clone(g.Inventory.Settings.KubeletOf(h))
	delete(kubelet, "providerID")
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, h.Roles, f.Arch, f.OS, passed, kubelet, g.Inventory.Settings.SysctlOf(h), h.Setup)))
}

// Kind implements plan.Gate.
func (g *Gate) Kind(host string) string { return g.kinds[host] }

// Enter implements plan.Gate.
func (g *Gate) Enter(ctx context.Context, t plan.Task) error {
	if err := g.measure(ctx); err != nil {
		return err
	}
	if err := g.awaitCanaries(ctx); err != nil {
		return err
	}
	host := t.About()
	if t.Lane == plan.Workers || t.Lane == plan.ControlPlane {
		g.recordPods(ctx, host)
	}
	g.mu.Lock()
	p := g.hosts[host]
	p.slots++
	p.inSetup = p.inSetup || isSetup(t.Lane)
	g.mu.Unlock()
	return g.updateTrial(ctx, host)
}

// Leave implements plan.Gate.
func (g *Gate) Leave(ctx context.Context, t plan.Task, failure error) error {
	host := t.About()
	defer g.beginTest(host)()
	timeout := g.Timeout
	if failure != nil { // the step has waited already
		timeout = 0
	}
	v, err := g.judge(ctx, host, timeout, isSetup(t.Lane))
	if v == nil && err == nil && failure == nil && g.triesKubelet(host) {
		v, err = g.judge(ctx, host, timeout, false)
	}
	if err != nil {
		return err
	}
	if v != nil {
		g.reject(host, v)
		return errStopped
	}
	if failure != nil {
		return nil
	}
	g.mu.Lock()
	p := g.hosts[host]
	p.slots--
	p.passed = true
	p.inherited = false
	p.inSetup = p.inSetup && !isSetup(t.Lane)
	g.mu.Unlock()
	g.Report(host + " passes the probes that it passed before")
	return g.updateTrial(ctx, host)
}

func (g *Gate) reject(host string, v *verdict) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.hosts[host].verdict = v
	if v.alsoFails != "" {
		g.hosts[v.alsoFails].verdict = v
	}
	if g.Keep == "" && v.witness == "" {
		g.stop(errStopped)
	}
}
