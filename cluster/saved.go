// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/version"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/saved"
)

// Forecast is what `muster apply` would do.
type Forecast struct {
	State  State
	Plan   plan.Plan   // with the upgrade of etcd, which is a run of its own
	Report plan.Report // of Preview
	// Obstacle would keep the plan from being run; nil if there is none.
	Obstacle error
	// Question is what Apply would ask first, or nil.
	Question *Question
	// Notes describe what the plan destroys, and what the inventory takes away from the one that was applied last.
	Notes []Event

	origin saved.Origin
}

// forecast returns which steps for a goal would change something. It changes nothing.
func (c *Cluster) forecast(ctx context.Context, s State, g Converge) (Forecast, error) {
	f := Forecast{State: s, origin: c.origin(g)}
	f.Plan, f.Obstacle = c.Plan(s, g)
	if len(f.Plan.Tasks) == 0 && f.Obstacle != nil {
		return f, f.Obstacle
	}
	if c.upgradesEtcd(s, g) {
		first, err := c.Plan(s, UpgradeEtcd{})
		if err != nil {
			return f, err
		}
		f.Plan = f.Plan.Following(first.Tasks)
	}
	f.Question = c.changeQuestion(Result{Before: s, Plan: f.Plan}, change{Converge: g})
	f.Notes = c.lossNotes(s, f.Plan)
	var err error
	f.Report, err = c.preview(ctx, f.Plan)
	f.Obstacle = cmp.Or(f.Obstacle, firstRefusal(f.Report))
	return f, err
}

// firstRefusal returns the error of the first step that is known to fail, or nil.
func firstRefusal(r plan.Report) error {
	for _, t := range r.Tasks {
		for _, e := range t.Pending {
			if e.Refusal != "" {
				return &plan.Error{Host: t.Task.Host, Phase: t.Task.Phase, Step: e.Text, Cause: errors.New(e.Refusal)}
			}
		}
	}
	return nil
}

// origin returns what a plan for a goal is made from. It connects to no host.
func (c *Cluster) origin(g Converge) saved.Origin {
	o := saved.Origin{
		Cluster: c.Inventory.Cluster, Version: version.Version, Bundle: c.Pool.Bundle.Version(),
		Inventory: c.sourceSum(), Hosts: append([]string{}, g.Hosts...), Flags: []string{"--timeout=" + g.Drain.Timeout.String()},
	}
	for _, flag := range []struct {
		set  bool
		text string
	}{
		{g.Drain.DeleteLocalData, "--delete-local-data"},
		{g.Drain.DeleteUnmanaged, "--delete-unmanaged"},
		{g.AcceptUpgrade, "--accept-upgrade"},
		{len(g.DeleteData) > 0, "--delete-data=" + strings.Join(g.DeleteData, ",")},
		{g.DeleteBackups, "--delete-backups"},
		{g.StartStopped, "--start-stopped"},
	} {
		if flag.set {
			o.Flags = append(o.Flags, flag.text)
		}
	}
	return o
}

// Saved returns the description of the forecast for a file; see ApplyOptions.Saved.
func (f Forecast) Saved() (saved.Plan, error) {
	machines := make(map[string]string)
	for name, facts := range f.State.Facts {
		machines[name] = facts.Machine
	}
	return saved.New(f.origin, machines, f.Report)
}

// verifySaved returns a *StaleError unless the plan for a state and a goal would change exactly what a saved one has. The
// result stays true for as long as the pool has the locks of the hosts. With begun, steps may be done already.
func (c *Cluster) verifySaved(ctx context.Context, then saved.Plan, s State, g Converge, begun bool) error {
	f, err := c.forecast(ctx, s, g)
	if err != nil {
		return err
	}
	now, err := f.Saved()
	if err != nil {
		return err
	}
	if begun {
		then = then.Rest(now)
	}
	return stale(then.Compare(now))
}

// StaleError has what has changed since a plan was saved.
type StaleError struct{ Changes []saved.Change }

// stale returns a *StaleError, or nil without changes.
func stale(changes []saved.Change) error {
	if len(changes) == 0 {
		return nil
	}
	return &StaleError{changes}
}

func (e *StaleError) Error() string {
	const most = 30
	lines := []string{"the saved plan is out of date:"}
	for _, c := range e.Changes[:min(len(e.Changes), most)] {
		lines = append(lines, "  "+strings.TrimPrefix(prose.ShortList(c.Hosts)+": "+c.What, ": "))
	}
	if more := len(e.Changes) - most; more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more", more))
	}
	return strings.Join(append(lines, "  next: save the plan again with `muster plan -o FILE`, and review it"), "\n")
}
