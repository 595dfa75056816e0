// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/plan"
)

const (
	// tasksPerCall is more than a host has of its own. A control plane has thousands for others.
	tasksPerCall = 64
	callsPerHost = 8
	// doneTimeout, for tasksPerCall, limits by how much a program that hangs delays its repair.
	doneTimeout = 30 * time.Second
)

// Done returns the tasks in which a check would find nothing, for plan.Runner.Done. It asks each host about all of
// its tasks at once. Errors leave tasks out, and the Runner meets them again.
func (p *Pool) Done(ctx context.Context, run plan.Plan) map[plan.ID]bool {
	return p.done(ctx, run, true)
}

// AllDone is Done for a run that changes hosts, and includes conditions. It returns all tasks, or nil: any
// change may give work to the tasks after it.
func (p *Pool) AllDone(ctx context.Context, run plan.Plan) map[plan.ID]bool {
	return p.done(ctx, run, false)
}

func (p *Pool) done(ctx context.Context, run plan.Plan, check bool) map[plan.ID]bool {
	byHost := make(map[string][]*plan.Task)
	for i, t := range run.Tasks {
		byHost[t.Host] = append(byHost[t.Host], &run.Tasks[i])
	}
	var mu sync.Mutex
	all := make(map[plan.ID]bool, len(run.Tasks))
	group, asking := errgroup.WithContext(ctx)
	group.SetLimit(maxAsking)
	for name, own := range byHost {
		for tasks := range slices.Chunk(own, max(tasksPerCall, len(own)/callsPerHost+1)) {
			group.Go(func() error {
				done, err := p.askDone(ctx, asking, name, tasks, check)
				mu.Lock()
				defer mu.Unlock()
				for i, is := range done {
					all[tasks[i].ID()] = is
				}
				if check {
					return nil
				}
				return err
			})
		}
	}
	if group.Wait() != nil {
		return nil
	}
	return all
}

// askDone makes one call, which ends with asking. The CAs are fetched with ctx, as later calls share them.
func (p *Pool) askDone(ctx, asking context.Context, name string, tasks []*plan.Task, check bool) ([]bool, error) {
	c, ok := p.host(name).agent.made()
	if !ok || asking.Err() != nil {
		return nil, ErrNotConnected
	}
	var steps step.List
	for _, t := range tasks {
		steps = append(steps, t.Steps...)
	}
	steps = p.withAuthorities(ctx, name, steps) // in one round trip
	lists := make([]step.List, len(tasks))
	for i, t := range tasks {
		lists[i], steps = steps[:len(t.Steps)], steps[len(t.Steps):]
	}
	data, err := protocol.PackTasks(lists)
	if err != nil {
		return nil, err
	}
	done, err := ask[[]bool](asking, c, doneTimeout*time.Duration(1+len(tasks)/tasksPerCall), protocol.Request{Op: protocol.OpDone, Data: data, Check: check})
	if err != nil || len(done) != len(tasks) {
		return nil, errors.Join(err, errors.New("no answer for each task"))
	}
	return done, nil
}
