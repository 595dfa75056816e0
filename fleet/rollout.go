// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/internal/poll"
)

// Rollout changes clusters in waves. All clusters of a wave have to be healthy at its end, also those that had nothing
// to change: an earlier rollout may have changed them, and stopped. A cluster that fails, or is not healthy, stops the
// rollout: those that have begun are completed, and no other one begins.
type Rollout struct {
	Waves  []Wave
	AtOnce int // clusters that are changed at the same time
	// HealthTimeout is how long a cluster may take to be healthy after its change.
	HealthTimeout time.Duration
	// Settle is the time before each wave that changes something, except for the first wave. The clusters of the waves
	// before have to be healthy before and after it.
	Settle time.Duration
	Work   Work
	Events Events
}

// Work is what a rollout does to a cluster.
type Work interface {
	// Pending reports whether Change may have something to change.
	Pending(c Cluster) bool
	// Change changes a cluster, and returns how many steps have changed something.
	Change(ctx context.Context, c Cluster) (changed int, err error)
	// Check returns an error if a cluster is not healthy, and does not become so before the timeout; with 0 it tests once.
	Check(ctx context.Context, c Cluster, timeout time.Duration) error
}

// Events are notified of the progress of a rollout, one call at a time.
type Events interface {
	// Begins is called at the beginning of a wave, which is the nth, from 0.
	Begins(n int, w Wave)
	// Ended is called when the turn of a cluster has ended.
	Ended(r Result)
	// Settles is called before the time to settle, with the wave that follows.
	Settles(next Wave)
}

// State is how far a cluster is in a rollout.
type State string

// States of a Result.
const (
	Untouched   State = "untouched" // its turn has not begun
	Done        State = "done"      // changed, or nothing was to change; healthy
	Failed      State = "failed"    // its change has failed
	Unhealthy   State = "unhealthy"
	Interrupted State = "interrupted" // the end of the rollout's context was in its turn
)

// Result is how far a cluster is in a rollout.
type Result struct {
	Cluster Cluster
	Wave    string // empty if it is in none
	State   State
	Changed int           // steps that have changed something
	Took    time.Duration // its turn
	Err     error         // of Failed, Unhealthy and Interrupted
}

// Outcome is what a rollout has come to.
type Outcome struct {
	Results []Result // in the order of the waves
	// Stopped is the last wave that has begun, from 0; it is the number of waves if all are complete.
	Stopped int
}

// In returns the results with one of some states.
func (o Outcome) In(states ...State) []Result {
	return slices.DeleteFunc(slices.Clone(o.Results), func(r Result) bool { return !slices.Contains(states, r.State) })
}

// Run executes the rollout. After the end of ctx no other cluster begins.
func (r Rollout) Run(ctx context.Context) Outcome {
	var out Outcome
	for _, w := range r.Waves {
		for _, c := range w.Clusters {
			out.Results = append(out.Results, Result{Cluster: c, Wave: w.Name, State: Untouched})
		}
	}
	settled, begun := 0, 0 // results
	for i, w := range r.Waves {
		if i > 0 && slices.ContainsFunc(w.Clusters, r.Work.Pending) {
			if !r.settle(ctx, w, out.Results[settled:begun]) {
				return out
			}
			settled = begun
		}
		out.Stopped = i
		r.Events.Begins(i, w)
		wave := out.Results[begun : begun+len(w.Clusters)]
		if begun += len(wave); !r.change(ctx, wave) {
			return out
		}
	}
	out.Stopped = len(r.Waves)
	return out
}

// change changes the clusters of a wave, and reports whether all are healthy.
func (r Rollout) change(ctx context.Context, wave []Result) bool {
	var stopped atomic.Bool
	var events sync.Mutex
	Each(ctx, len(wave), r.AtOnce, func(i int) {
		if stopped.Load() {
			return
		}
		r.turn(ctx, &wave[i])
		if wave[i].State != Done {
			stopped.Store(true)
		}
		events.Lock()
		defer events.Unlock()
		r.Events.Ended(wave[i])
	})
	return !stopped.Load() && ctx.Err() == nil
}

// turn changes a cluster and waits until it is healthy.
func (r Rollout) turn(ctx context.Context, one *Result) {
	begun := time.Now()
	one.State = Failed
	if r.Work.Pending(one.Cluster) {
		one.Changed, one.Err = r.Work.Change(ctx, one.Cluster)
	}
	if one.Err == nil {
		one.State = Unhealthy
		one.Err = r.Work.Check(ctx, one.Cluster, r.HealthTimeout)
	}
	one.end(ctx)
	one.Took = time.Since(begun)
}

// end sets the final state.
func (r *Result) end(ctx context.Context) {
	switch {
	case r.Err == nil:
		r.State = Done
	case ctx.Err() != nil:
		r.State = Interrupted
	}
}

// settle waits before the next wave, and reports whether the clusters of the waves before are healthy then.
func (r Rollout) settle(ctx context.Context, next Wave, before []Result) bool {
	r.Events.Settles(next)
	if !poll.Sleep(ctx, r.Settle) {
		return false
	}
	Each(ctx, len(before), r.AtOnce, func(i int) {
		if before[i].Err = r.Work.Check(ctx, before[i].Cluster, 0); before[i].Err != nil {
			before[i].State = Unhealthy
		}
		before[i].end(ctx)
	})
	return ctx.Err() == nil && !slices.ContainsFunc(before, func(one Result) bool { return one.State != Done })
}
