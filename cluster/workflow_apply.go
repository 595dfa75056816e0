// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/phases/backup"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/saved"
)

// Init installs the cluster, tests a pod on every node, and creates the first backup. Errors of the checks in
// ignore are warnings.
func (c *Cluster) Init(ctx context.Context, ignore ...string) (Result, error) {
	c = c.start(ctx, nil)
	var backingUp sync.WaitGroup
	var keys string
	backUp := func() { backingUp.Go(func() { keys = c.secureFirstBackup(ctx) }) } // while the pods are tested
	r, err := c.apply(ctx, change{Converge: Converge{Ignore: ignore}, installs: true, ran: backUp})
	backingUp.Wait()
	r.BackupKeys = keys
	return r, err
}

// Join adds hosts of the inventory to the running cluster, and tests a pod on each.
func (c *Cluster) Join(ctx context.Context, hosts []string, ignore ...string) (Result, error) {
	if len(hosts) == 0 {
		return Result{}, errors.New("no host is named")
	}
	c = c.start(ctx, AbsentOthers(hosts...))
	return c.apply(ctx, change{Converge: Converge{Hosts: hosts, Ignore: ignore}, installs: true})
}

// verifyInstall tests a pod on each node of an install or a join.
func (c *Cluster) verifyInstall(ctx context.Context, before State, g change) error {
	if !g.installs {
		return nil
	}
	defer c.watch("testing pods on %s", func() []string { return c.orAll(g.Hosts) })()
	pods, failed := c.testPods(ctx, before, health.PodTest{
		Hosts: g.Hosts, Timeout: c.healthTimeout(), Report: func(fault string) { c.emit(EventProgress, "pods do not work yet: "+fault) },
	})
	if len(pods.Passed) > 0 && failed == nil {
		c.emit(EventProgress, fmt.Sprintf("test pods on %s start, and reach other pods, the API and DNS", prose.Plural(len(pods.Passed), "node")))
	}
	if pods.Untested != "" && failed == nil {
		c.emit(EventProgress, "pods were not tested: "+pods.Untested)
	}
	return failed
}

// ApplyOptions are the options of Apply.
type ApplyOptions struct {
	Converge
	// All changes nothing unless every host can be reached. Otherwise the error is a *LeftOutError.
	All bool
	// Saved limits the run to exactly this plan; the error is a *StaleError otherwise. It may be nil.
	Saved *saved.Plan
}

// Apply changes the cluster to match its inventory. That includes an upgrade of etcd and of Kubernetes.
// Without Drain.Timeout it refuses changes for which pods have to move.
func (c *Cluster) Apply(ctx context.Context, o ApplyOptions) (Result, error) {
	c = c.start(ctx, Absent)
	if o.All {
		c.LeaveOut = nil
	}
	if o.Saved != nil {
		o.Hosts = o.Saved.Hosts
		if err := stale(o.Saved.Origin.Compare(c.origin(o.Converge))); err != nil {
			return Result{}, unchanged(err)
		}
	}
	if slices.Contains(o.DeleteData, catalogue.Logs) {
		c.note("Logs that were not delivered stay in the buffer of each node (/var/lib/muster-logs by default): delete its files there.")
	}
	return c.apply(ctx, change{Converge: o.Converge, saved: o.Saved})
}

// change is a goal, and how the workflows that converge hosts differ.
type change struct {
	Converge
	installs bool // also hosts that have joined get the warnings of preflight
	running  bool // the cluster has to exist
	saved    *saved.Plan
	begin    func(plan.Plan) error // is called after all checks and questions; may be nil
	ran      func()                // is called after the run, before the hosts are verified; may be nil
}

// apply has the stages of Init, Join and Apply.
func (c *Cluster) apply(ctx context.Context, g change) (Result, error) {
	if err := cmp.Or(ValidateChecks(g.Ignore), c.validate(g.Converge)); err != nil {
		return Result{}, err
	}
	if err := g.checkArchives(ctx, c); err != nil {
		return Result{}, unchanged(err)
	}

	// Observe.
	s, err := c.surveyForInstall(ctx, g.Hosts...)
	if err != nil {
		return Result{}, unchanged(err)
	}
	undone, err := c.decideTrials(ctx, s)
	if undone && err == nil {
		s, err = c.surveyForInstall(ctx, g.Hosts...)
	}
	if err != nil {
		return Result{}, err
	}

	// Check and plan; see Converge.guards.
	r, err := c.planChange(ctx, s, g, false)
	if err != nil {
		return r, unchanged(err)
	}

	if err := c.verifyKernels(ctx, r.Plan); err != nil {
		return r, unchanged(err)
	}

	// Confirm.
	if err := c.reviewChange(ctx, r, g); err != nil {
		return r, err
	}
	if c.Options.DryRun {
		r.Question = cmp.Or(c.changeQuestion(r, g), &Question{Text: "All checks have passed.", Losses: r.Plan.Losses})
		return r, nil
	}

	// Run.
	r, err = c.runChange(ctx, r, g)
	if err != nil {
		return r, err
	}
	c.warnUnlisted(r.Before)
	c.testDestinations(ctx, r)
	if g.ran != nil {
		g.ran()
	}

	// Verify.
	return r, errors.Join(c.verifyInstall(ctx, r.Before, g), LeftOut(r.Plan), c.abandoned(r.Before, g.Converge))
}

// runChange runs the plan of a change. An upgrade of etcd is a run of its own, after which the change is planned again.
func (c *Cluster) runChange(ctx context.Context, r Result, g change) (_ Result, err error) {
	var etcd Result
	if c.upgradesEtcd(r.Before, g.Converge) {
		if etcd, err = c.reach(ctx, r.Before, UpgradeEtcd{}); err != nil {
			return etcd, errors.Join(err, errors.New("the upgrade of etcd is not complete: `muster apply` continues it, and `muster rollback --etcd BUNDLE` undoes it"))
		}
		c.note(fmt.Sprintf("All members have etcd %s.", r.Before.Etcd.Bundle))
		if r, err = c.planAgain(ctx, r.Plan, g); err != nil {
			return r, fmt.Errorf("etcd was upgraded, and the other changes have not begun: %w", err)
		}
	}
	r, err = c.execute(ctx, r)
	r.Report.Changed += etcd.Report.Changed
	r.Report.Unchanged += etcd.Report.Unchanged
	if err != nil {
		return r, errors.Join(err, LeftOut(r.Plan), c.unfinished(r.Before, g.Converge))
	}
	return r, nil
}

// planAgain plans the rest of a change, which may reinstall only the hosts of the confirmed plan.
func (c *Cluster) planAgain(ctx context.Context, confirmed plan.Plan, g change) (Result, error) {
	s, err := c.surveyForInstall(ctx, g.Hosts...)
	if err != nil {
		return Result{}, err
	}
	r, err := c.planChange(ctx, s, g, true)
	if err == nil && Reinstalls(r.Plan) != Reinstalls(confirmed) {
		err = errors.New("other hosts would lose a role now: run the same command again")
	}
	for _, l := range r.Plan.Losses {
		if err == nil && !slices.ContainsFunc(confirmed.Losses, func(known plan.Loss) bool { return known.What == l.What }) {
			err = fmt.Errorf("the cluster would also lose %s now: run the same command again", l.What)
		}
	}
	return r, err
}

// planChange plans a change. The hosts stay locked from the comparison with a saved plan to the end of the run.
func (c *Cluster) planChange(ctx context.Context, s State, g change, begun bool) (Result, error) {
	r, err := c.planned(ctx, s, g.Converge)
	if err == nil && g.running {
		err = r.Before.Running(c.Inventory)
	}
	if err == nil && g.saved != nil {
		err = c.verifySaved(ctx, *g.saved, r.Before, g.Converge, begun)
	}
	return r, err
}

// reviewChange reports what a change means, and asks its questions.
func (c *Cluster) reviewChange(ctx context.Context, r Result, g change) error {
	s := r.Before
	if hosts := slices.DeleteFunc(slices.Clone(c.orAll(g.Hosts)), func(name string) bool { return !g.installs && !s.hasNew([]string{name}) }); len(hosts) > 0 {
		c.found(c.warnings(s, hosts, g.Ignore))
	}
	c.announce(s, g.Converge)
	if cert.AwaitsRotation(c.phases(s)) {
		c.warn("the cluster keeps its CA, which differs from certificates.ca: to switch, run `muster certs rotate-ca` after this run")
	}
	c.sendAll(c.lossNotes(s, r.Plan))
	c.warn(Disruption(s, r.Plan))
	if c.Options.DryRun {
		return nil
	}
	if q := c.changeQuestion(r, g); q != nil {
		if err := c.ask(ctx, *q); err != nil {
			return err
		}
	}
	if g.begin == nil {
		return nil
	}
	return g.begin(r.Plan)
}

// abandoned returns an error if a run for the whole cluster has left out hosts because the inventory lacks them.
func (c *Cluster) abandoned(s State, g Converge) error {
	hosts := query.Abandoned(c.Inventory, s.Nodes, s.Members)
	if len(hosts) == 0 || len(g.Hosts) > 0 || g.Phase != "" || g.Restored || g.Adopted || g.Older {
		return nil
	}
	return fmt.Errorf("all hosts of %s are up to date, but the cluster also has %s, which no command updates: add or remove each as the warning above says", c.File, prose.ShortList(hosts))
}

// applyGoal is apply for other goals that converge hosts.
func (c *Cluster) applyGoal(ctx context.Context, g Goal, hosts ...string) (Result, error) {
	if err := c.validate(g); err != nil {
		return Result{}, err
	}
	r, err := c.prepare(ctx, g, hosts...)
	if err != nil {
		return r, unchanged(err)
	}
	if r.Question = (&Question{Losses: r.Plan.Losses}); c.Options.DryRun {
		c.sendAll(c.appliedNotes(r.Before.Applied))
		return r, nil
	}
	c.sendAll(c.lossNotes(r.Before, r.Plan))
	c.warn(Disruption(r.Before, r.Plan))
	if loses := Reinstalls(r.Plan); loses != "" {
		return r, unchanged(errors.New(loses + ": run `muster apply` first"))
	}
	if q := c.changeQuestion(r, change{}); q != nil && !q.Optional && slices.ContainsFunc(r.Plan.Tasks, backup.CopiesInventory) {
		if err := c.ask(ctx, *q); err != nil {
			return r, err
		}
	}
	r, err = c.execute(ctx, r)
	c.warnUnlisted(r.Before)
	if err == nil {
		c.testDestinations(ctx, r)
	}
	return r, errors.Join(err, LeftOut(r.Plan))
}

// RotateKeys encrypts all Secrets with a new key.
func (c *Cluster) RotateKeys(ctx context.Context) (Result, error) {
	c = c.start(ctx, nil)
	return c.applyGoal(ctx, RotateKeys{}, c.Inventory.ControlPlanes()...)
}

// RunSample runs a Deployment, and waits until its Service answers on every node.
func (c *Cluster) RunSample(ctx context.Context) (Result, error) {
	c = c.start(ctx, Absent)
	s, err := c.observeFor(ctx, Sample{})
	if err != nil {
		return Result{}, err
	}
	r, err := c.reach(ctx, s, Sample{})
	return r, cmp.Or(err, LeftOut(r.Plan))
}
