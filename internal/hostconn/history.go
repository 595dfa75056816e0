// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"context"
	"errors"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/history"
)

// Recording returns a function like Agent, whose hosts record their tasks as those of run.
func (p *Pool) Recording(run history.Run) func(ctx context.Context, name string) (plan.Agent, error) {
	return func(ctx context.Context, name string) (plan.Agent, error) {
		c, err := p.current(ctx, name)
		return recorder{c, &run}, err
	}
}

// recorder is a plan.Recorder.
type recorder struct {
	*Conn
	run *history.Run
}

func (r recorder) Execute(ctx context.Context, t plan.Task, noRestart bool, each func(step.Event)) error {
	task := history.Task{ID: t.ID(), Host: t.Host, Phase: t.Phase, Needs: t.Needs}
	return r.send(ctx, protocol.Request{Op: protocol.OpApply, Steps: t.Steps, Run: r.run, Task: &task, NoRestart: noRestart}, each)
}

// runEndTimeout is how long a host may take to record the outcome of a run.
const runEndTimeout = 20 * time.Second

// EndRun sends the outcome of a run to those of the named hosts that are still connected. Hosts for which keep
// returns true record the run even if it has not changed them. The error joins one *HostError for each host that
// has refused.
func (p *Pool) EndRun(ctx context.Context, run history.Run, names []string, keep func(host string) bool) error {
	return each(names, func(name string) error {
		c, ok := p.host(name).agent.made()
		if !ok {
			return nil
		}
		_, err := ask[protocol.Ack](ctx, c, runEndTimeout, protocol.Request{Op: protocol.OpRunEnd, Run: &run, Keep: keep(name)})
		if refused := new(protocol.RemoteError); errors.As(err, &refused) {
			return err
		}
		return nil // it is lost, and the others have the outcome
	})
}

// Bytes of records that History requests with their tasks, of all hosts and of one.
const (
	historyBudget     = 64 << 20
	hostHistoryBudget = 16 << 20
)

// History returns the records of the named hosts, each newest first: all, or those of the run with the given ID. Of
// many hosts, older runs lack their tasks. The error joins one *HostError for each host that is missing in the map.
func (p *Pool) History(ctx context.Context, names []string, id string) (map[string][]history.Run, error) {
	budget := hostHistoryBudget
	if id == "" {
		budget = min(budget, historyBudget/max(len(names), 1))
	}
	return collect(names, func(name string) ([]history.Run, error) {
		c, err := p.Host(ctx, name)
		if errors.Is(err, ErrNotInstalled) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		return ask[[]history.Run](ctx, c, answerTimeout, protocol.Request{Op: protocol.OpHistory, Name: id, Count: budget})
	})
}

// Undoable returns what each named host has for an undo of runs, which are given oldest first. The error joins one
// *HostError for each host that is missing in the map.
func (p *Pool) Undoable(ctx context.Context, names, runs []string) (map[string]step.Undoable, error) {
	return collect(names, func(name string) (step.Undoable, error) {
		c, err := p.Host(ctx, name)
		if err != nil {
			return step.Undoable{}, err
		}
		return ask[step.Undoable](ctx, c, answerTimeout, protocol.Request{Op: protocol.OpUndoable, Run: &history.Run{Undoes: runs}})
	})
}
