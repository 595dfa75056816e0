// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/agent/records"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/plan/history"
)

// Execute is Apply for a task of a run, which it records. If noRestart is set and a step would restart a running
// service, it changes and records nothing, and sends only the event of a check of that step.
func (a *Agent) Execute(ctx context.Context, run history.Run, t history.Task, steps step.List, noRestart bool, emit func(any) error) error {
	a.tasks.RLock()
	defer a.tasks.RUnlock()
	done := 0
	if noRestart {
		var restart *step.Event
		if done, restart = a.firstRestart(ctx, steps); restart != nil {
			return emit(*restart)
		}
	}
	task, err := a.records.Begin(a.Host, run, t, steps)
	if err != nil {
		return fmt.Errorf("record the run: %w", err)
	}
	cause := ""
	err = a.execute(ctx, steps, done, task, func(v any) error {
		if e, ok := v.(step.Event); ok && e.State == step.Failed && ctx.Err() == nil {
			cause = records.Describe(steps[e.Index]) + ": " + e.Cause
		}
		return emit(v)
	})
	if err == nil || cause != "" { // otherwise it was interrupted, and stays unfinished
		task.End(cause)
	}
	return err
}

// firstRestart checks steps. It returns how many of the first ones are done, and the event of the first one that
// would restart a service, or nil.
func (a *Agent) firstRestart(ctx context.Context, steps step.List) (done int, restart *step.Event) {
	_ = a.check(ctx, steps.UpToLastRestarter(), func(v any) error { // it has no errors but those of this function
		switch e := v.(step.Event); {
		case e.Restarts && restart == nil:
			restart = &e
		case e.State == step.Unchanged && e.Index == done:
			done++
		}
		return nil
	})
	return done, restart
}

// history answers the calls about records of runs.
func (a *Agent) history(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	mark, _ := os.ReadFile(a.Host.Path(facts.ClusterFile)) // a new host has none
	if err := facts.CheckFormat(string(mark)); err != nil {
		return err
	}
	switch {
	case r.Op == protocol.OpHistory:
		runs, err := records.Read(a.Host, r.Name, r.Count)
		return answer(w, runs, err)
	case r.Run == nil:
		return errors.New("the request names no run")
	case r.Op == protocol.OpUndoable:
		u, err := records.Undoable(ctx, a.Host, r.Run.Undoes)
		return answer(w, u, err)
	}
	return answer(w, protocol.Ack{}, a.records.End(a.Host, *r.Run, r.Keep))
}
