// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"

	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/history"
)

// Undo restores what the last run has changed, after a question. Before that it calls preview, unless it is nil, with the runs
// and the steps. The report has no tasks if nothing is left to undo.
func (c *Cluster) Undo(ctx context.Context, preview func([]history.Run, plan.Report)) (r Result, err error) {
	c = c.start(ctx, func(h inventory.Host, err error) bool {
		return Absent(h, err) || errors.Is(err, hostconn.ErrNotInstalled)
	})
	defer func(guest bool) { c.Pool.Guest = guest }(c.Pool.Guest)
	c.Pool.Guest = true // another muster-node would be a change of its own
	s, err := c.observeFor(ctx, Undo{})
	if errors.Is(err, hostconn.ErrOtherRelease) {
		err = errors.Join(err, errors.New("an undo needs the bundle that the hosts have: name it with --bundle. If that bundle is from an earlier muster, run `muster plan` first, which replaces only muster-node"))
	}
	if err == nil {
		r, err = c.planned(ctx, s, Undo{})
	}
	if err == nil && len(r.Plan.Tasks) > 0 {
		r.Report, err = c.preview(ctx, r.Plan)
	}
	if err != nil {
		return r, unchanged(err)
	}
	if preview != nil {
		preview(r.Before.Undo.Runs, r.Report)
	}
	var partial error
	if len(r.Plan.LeftOut) > 0 {
		partial = &LeftOutError{Hosts: r.Plan.LeftOut, Next: "run `muster undo` again"}
	}
	if len(r.Plan.Tasks) == 0 || c.Options.DryRun {
		return r, partial
	}
	c.warn(Disruption(r.Before, r.Plan))
	if partial != nil {
		c.warn("whether the run can be undone on " + prose.ShortList(r.Plan.LeftOut) + " is not known")
	}
	if ok, err := c.consent(ctx, &r, "This undoes "+prose.Plural(len(r.Before.Undo.Runs), "run")+"."); !ok {
		return r, err
	}
	r, err = c.execute(ctx, r)
	return r, errors.Join(err, partial)
}
