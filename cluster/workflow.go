// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/adopt"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/upgrade"
	"github.com/muster-project/muster/plan"
)

// Result is how far a workflow has got.
type Result struct {
	Before State
	Plan   plan.Plan
	// Question describes what the plan destroys. It is nil if the workflow has ended before, or has none.
	Question *Question
	// Report has the times since Open.
	Report plan.Report
	// Transfers is how the bundle has reached the hosts.
	Transfers Transfers
	// Done reports whether the plan has run to its end. An error is then about hosts that were left out, or a later part of the workflow.
	Done bool
	// Differences are those of hosts that were reset.
	Differences Differences
	// BackupKeys is set by Init. It describes which keys restore the backups, and where the first one was saved.
	BackupKeys string
}

// Transfers counts the bytes that this computer and the hosts have sent.
type Transfers = hostconn.Transfers

// ValidateChecks returns an error for each name that no check has.
func ValidateChecks(checks []string) error {
	var errs []error
	for _, name := range checks {
		if !slices.Contains(preflight.Names(), name) && !slices.ContainsFunc(append(upgrade.Explain(), adopt.Explain()...), func(c preflight.Explanation) bool { return c.Name == name }) {
			errs = append(errs, fmt.Errorf("--ignore: no check is called %q; each finding names its check, and `muster check --list` lists the checks of hosts", name))
		}
	}
	return errors.Join(errs...)
}

// start begins a workflow with new connections. It returns a copy of the cluster, so that what the workflow
// decides has no effect on later calls.
func (c *Cluster) start(ctx context.Context, leaveOut func(inventory.Host, error) bool) *Cluster {
	c.reconnect()
	c.holdPools(ctx)
	return c.leavingOut(leaveOut)
}

// leavingOut returns a copy of the cluster with another LeaveOut. It shares the connections.
func (c *Cluster) leavingOut(leaveOut func(inventory.Host, error) bool) *Cluster {
	call := *c
	call.LeaveOut = leaveOut
	return &call
}

// asGuest returns a copy of the cluster that leaves out each host that fails, takes no lock, and uploads nothing.
// done closes its connections.
func (c *Cluster) asGuest() (guest *Cluster, done func()) {
	c.reconnect()
	c.Pool.Guest, c.Pool.Locked = true, c.Pool.Locked && c.opened.IsZero()
	return c.leavingOut(anyFailure), c.reconnect
}

func anyFailure(inventory.Host, error) bool { return true }

// refresh begins a call that keeps the connections of the calls before it, unless these have left them stale.
func (c *Cluster) refresh() {
	if c.called && c.Pool.Stale() {
		c.reconnect()
	}
	c.called = true
}

// reconnect gives a cluster from Open new connections; see hostconn.Pool.Stale.
func (c *Cluster) reconnect() {
	c.called = true
	if !c.opened.IsZero() {
		c.use(c.Pool.Bundle, "")
	}
}

// unchanged adds to an error that the workflow has not begun.
func unchanged(err error) error { return errors.Join(err, ErrNothingChanged) }

// orAll returns hosts, or all of the inventory if there are none.
func (c *Cluster) orAll(hosts []string) []string {
	if len(hosts) == 0 {
		return c.Inventory.Names()
	}
	return hosts
}

// observeFor validates a goal, asks the named hosts, or all, and warns of those that are left out.
func (c *Cluster) observeFor(ctx context.Context, g Goal, hosts ...string) (State, error) {
	if err := c.validate(g); err != nil {
		return State{}, err
	}
	s, err := c.observe(ctx, hosts...)
	if err == nil {
		c.warnLeftOut(s)
	}
	return s, err
}

func (c *Cluster) warnLeftOut(s State) {
	for _, name := range slices.Sorted(maps.Keys(s.LeftOut)) {
		c.warn(fmt.Sprintf("%s is left out: %v", name, s.LeftOut[name]))
	}
	if s.Nodes != nil && s.NoRevocations != nil {
		c.warn(fmt.Sprintf("the list of revoked certificates cannot be read, and is left unchanged: %v", s.NoRevocations))
	}
}

// survey asks the named hosts, or all, for what preflight's checks need.
func (c *Cluster) survey(ctx context.Context, hosts ...string) (State, error) {
	if c.retired != nil {
		return State{}, c.retired
	}
	s, err := c.observe(ctx, hosts...)
	if err != nil {
		return s, err
	}
	if len(s.Facts) == 0 && len(s.LeftOut) > 0 { // no plan can be made
		return s, s.Unreachable(slices.Sorted(maps.Keys(s.LeftOut))...)
	}
	c.warnLeftOut(s)
	if s.NoNodes != nil && len(s.APIServers) > 0 {
		c.warn("an API server answers, but does not list the nodes: " + s.NoNodes.Error())
	}
	if !s.hasNew(c.Inventory.Names()) && !c.addsEvents(s) { // a host of the cluster has had its checks
		return s, nil
	}
	trySandboxes(ctx, query.ReadOnly{Pool: c.Pool}, s.Facts, s.withoutCluster(c.orAll(hosts)))
	return c.tryPorts(ctx, s, hosts...)
}

func (c *Cluster) tryPorts(ctx context.Context, s State, hosts ...string) (State, error) {
	defer c.watch("waiting for %s to reach each other's ports", func() []string { return c.orAll(hosts) })()
	return c.TryPorts(ctx, s, hosts...)
}

// planned is Assess and Plan.
func (c *Cluster) planned(ctx context.Context, s State, g Goal) (r Result, err error) {
	if r.Before, err = c.Assess(ctx, s, g); err == nil {
		r.Plan, err = c.Plan(r.Before, g)
	}
	if err != nil && c.Options.DryRun && len(r.Plan.Losses) > 0 {
		r.Question = &Question{Text: "The run would be refused.", Losses: r.Plan.Losses}
	}
	return r, s.withLostQuorum(err)
}

// surveyForInstall is survey for a goal that installs programs, and so needs a key for backups.
func (c *Cluster) surveyForInstall(ctx context.Context, hosts ...string) (State, error) {
	s, err := c.survey(ctx, hosts...)
	if err != nil {
		return s, err
	}
	return s, c.chooseBackupKey(s, !c.Options.DryRun)
}

// prepare plans a goal that installs programs on the named hosts, or all.
func (c *Cluster) prepare(ctx context.Context, g Goal, hosts ...string) (Result, error) {
	s, err := c.surveyForInstall(ctx, hosts...)
	if err != nil {
		return Result{}, err
	}
	return c.planned(ctx, s, g)
}

// reach plans a goal, and runs the plan.
func (c *Cluster) reach(ctx context.Context, s State, g Goal) (Result, error) {
	r, err := c.planned(ctx, s, g)
	if err != nil {
		return r, err
	}
	return c.execute(ctx, r)
}

// execute runs the plan of a result, unless this is a dry run.
func (c *Cluster) execute(ctx context.Context, r Result) (Result, error) {
	if c.Options.DryRun || len(r.Plan.Tasks) == 0 {
		r.Done = !c.Options.DryRun
		return r, nil
	}
	if err := c.Pool.Connect(ctx, r.Plan.Hosts()); err != nil {
		return r, unchanged(err)
	}
	c.send(Event{Kind: EventRunStarted, Plan: r.Plan})
	defer c.send(Event{Kind: EventRunEnded})
	before := time.Since(cmp.Or(c.opened, time.Now()))
	r.Differences = Differences{}
	if a := r.Before.Applied; a != nil {
		c.changedKeys = a.keys
	}
	report, err := c.run(ctx, r.Plan, func(e plan.Event) {
		r.Differences.Event(e)
		c.send(Event{Kind: EventTask, Task: e})
	})
	r.Report, r.Transfers, r.Done = report.Since(before), c.Pool.Transfers(), err == nil
	return r, errors.Join(err, c.settle(ctx))
}

// settle waits until the hosts have ended their steps, if ctx has ended.
func (c *Cluster) settle(ctx context.Context) error {
	return c.Pool.Settle(ctx, c.Options.Abandon, func(host string) { c.emit(EventHostEnded, host) })
}

func (c *Cluster) healthTimeout() time.Duration {
	return cmp.Or(c.Options.HealthTimeout, DefaultHealthTimeout)
}
