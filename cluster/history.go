// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/version"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/backup"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/history"
)

// record follows a run, for its end.
type record struct {
	run     history.Run
	next    func(plan.Event) // may be nil
	changed bool             // a step has begun to change a host
	failed  map[string]bool  // hosts
}

func (c *Cluster) newRecord(p plan.Plan, next func(plan.Event)) *record {
	begun := time.Now()
	r := &record{next: next, failed: make(map[string]bool), run: history.Run{
		ID: history.NewID(begun), Operator: hostconn.Name(), Command: c.Command, Version: version.Version, Begun: begun,
		Outcome: history.Unfinished, Goal: p.Goal, Undoes: p.Undoes,
	}}
	if slices.ContainsFunc(p.Tasks, backup.CopiesInventory) {
		r.run.Inventory, r.run.Files = c.sourceSum(), c.filesSum()
	}
	return r
}

func (r *record) event(e plan.Event) {
	r.changed = r.changed || e.Step.State == step.Started
	if e.Err != nil {
		r.failed[e.Task.Host] = true
	}
	if r.next != nil {
		r.next(e)
	}
}

// endRecord sends the outcome of a run, unless it was interrupted. Control planes record each run that has changed
// something, so that it is known when its hosts have left or do not answer.
func (c *Cluster) endRecord(ctx context.Context, r *record, p plan.Plan, failure error) {
	if ctx.Err() != nil || failure != nil && !r.changed {
		return
	}
	r.run.Outcome, r.run.Seconds = history.Succeeded, time.Since(r.run.Begun).Round(time.Millisecond).Seconds()
	r.run.Effective = r.changed
	if failure != nil {
		r.run.Outcome = history.Failed
	}
	err := c.Pool.EndRun(ctx, r.run, union(p.Hosts(), c.Inventory.ControlPlanes()), func(name string) bool {
		h, _ := c.Inventory.Host(name)
		return r.changed && (r.failed[name] || h.Has(inventory.ControlPlane))
	})
	if logf := c.Pool.SSH.Logf; err != nil && logf != nil {
		logf("warning: the outcome of run %s was not recorded: %v", r.run.ID, err)
	}
}
