// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"slices"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/agent/records"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/plan/history"
)

// takeBack undoes a run on this host, together with the interrupted runs that it has continued, and records that as a run.
func (a *Agent) takeBack(ctx context.Context, t protocol.Trial) (step.Undoable, error) {
	a.tasks.Lock()
	defer a.tasks.Unlock()
	runs, err := a.continuedRuns(t.Run.ID)
	if err != nil {
		return step.Undoable{}, err
	}
	u, err := records.Undoable(ctx, a.Host, runs)
	if err == nil && len(u.Targets) == 0 && len(runs) > 1 { // an earlier one may be the obstacle
		runs = []string{t.Run.ID}
		u, err = records.Undoable(ctx, a.Host, runs)
	}
	// What others have changed since is theirs.
	u.Targets = slices.DeleteFunc(u.Targets, func(target step.Target) bool {
		return slices.Contains(u.Changed, target) || t.OnlyObjects && target.Kind != step.TargetObject
	})
	if err != nil || len(u.Targets) == 0 {
		return u, err
	}
	var steps step.List
	for _, target := range u.Targets {
		steps = append(steps, step.Revert{Runs: runs, Target: target})
	}
	if t.OnlyObjects { // without a record, so that `muster undo` can still restore the rest
		return u, a.revert(ctx, steps, nil)
	}
	now := a.Host.Now()
	undo := history.Run{
		ID: history.NewID(now), Operator: t.Run.Operator, Command: "automatic undo", Version: a.Version, Begun: now,
		Outcome: history.Unfinished, Goal: "Undo", Undoes: runs,
	}
	task, err := a.records.Begin(a.Host, undo, history.Task{ID: "undo", Phase: "undo"}, steps)
	if err != nil {
		return u, err
	}
	undo.Outcome, undo.Effective = history.Succeeded, true
	if err = a.revert(ctx, steps, task); err != nil {
		undo.Outcome = history.Failed
	}
	return u, errors.Join(err, a.records.End(a.Host, undo, true))
}

// continuedRuns returns a run after the interrupted ones directly before it.
func (a *Agent) continuedRuns(id string) ([]string, error) {
	all, err := records.Read(a.Host, "", 0)
	runs := []string{id}
	for _, r := range all[slices.IndexFunc(all, func(r history.Run) bool { return r.ID == id })+1:] {
		if r.Outcome != history.Unfinished || len(r.Undoes) > 0 {
			break
		}
		runs = slices.Insert(runs, 0, r.ID)
	}
	return runs, err
}

// revert executes steps, and returns the cause of the one that fails.
func (a *Agent) revert(ctx context.Context, steps step.List, task *records.Task) error {
	cause := ""
	err := a.execute(ctx, steps, 0, task, func(v any) error {
		if e, is := v.(step.Event); is && e.State == step.Failed {
			cause = e.Text + ": " + e.Cause
		}
		return nil
	})
	task.End(cause)
	if cause != "" {
		return errors.New(cause)
	}
	return err
}
