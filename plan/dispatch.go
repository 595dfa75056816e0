// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/step"
)

// state is the state of one task during a run. It is used by the dispatcher, and by the
// task's own goroutine while that runs.
type state struct {
	task       Task
	order      int      // in the plan
	blocked    int      // number of its needs that have not succeeded
	dependents []*state // tasks that need it
	settled    bool     // it has ended, or will not run
	err        error    // ErrNotRun until it has run
	took       time.Duration
	begin      time.Duration
	counts     map[step.State]int
	pending    []step.Event // with Runner.Check: the steps that are not done
	mayRestart bool         // with Runner.Check: a step would restart a service
	drains     []string     // with Runner.Check: nodes that would be drained

	holder    *holder // nil if it is in no lane
	ask       bool    // the host has no slot, and executes the task only if that restarts no service
	restarts  bool    // it would, so the host needs a slot
	succeeded bool    // used only by the dispatcher
	awaited   bool    // hosts take no slot before it has succeeded

	prepare  func() error // that of the holder when the task began
	gated    bool         // the gate was asked after it
	rejected bool         // and has returned an error
}

// place names the queue of a task. A control plane has thousands of tasks for other hosts, which must not delay its own.
type place struct {
	host      string
	forOthers bool
}

func (t Task) place() place { return place{t.Host, t.About() != t.Host} }

func comparePlaces(a, b place) int {
	if a.host != b.host || a.forOthers == b.forOthers {
		return cmp.Compare(a.host, b.host)
	}
	if a.forOthers {
		return 1
	}
	return -1
}

// queue has the tasks of a place whose needs have succeeded and that have not begun, in the order of
// the plan, and the number of those that are running.
type queue struct {
	waiting  []*state
	running  int
	fetching int
}

func (q *queue) add(s *state) {
	i, _ := slices.BinarySearchFunc(q.waiting, s, func(a, b *state) int { return cmp.Compare(a.order, b.order) })
	q.waiting = slices.Insert(q.waiting, i, s)
}

// largeTransfer is the size in bytes from which a host transfers the blobs of one task
// at a time.
const largeTransfer = 1 << 20

// fetchesMuch reports whether a task fetches blobs of at least largeTransfer bytes in
// total.
func (t Task) fetchesMuch() bool {
	var size int64
	for _, s := range t.Steps {
		if f, ok := s.(step.Fetcher); ok {
			for _, b := range f.Blobs() {
				size += b.Transfer
			}
		}
	}
	return size >= largeTransfer
}

func newRun(r *Runner, p Plan) *run {
	run := &run{runner: r, start: time.Now(), tasks: make(map[ID]*state, len(p.Tasks)), queues: make(map[place]*queue)}
	run.working = make(chan struct{}, cmp.Or(r.AtOnce, 512))
	run.canaries = newCanaries(r.Gate)
	for i, t := range p.Tasks {
		s := &state{task: t, order: i, err: ErrNotRun, restarts: t.Disrupts, counts: make(map[step.State]int)}
		run.tasks[t.ID()] = s
		if run.queues[t.place()] == nil {
			run.queues[t.place()] = &queue{}
		}
		if r.Check || len(t.Needs) == 0 {
			run.queues[t.place()].add(s)
		}
	}
	if r.Check { // nothing is changed, so no task has to wait
		return run
	}
	for _, t := range p.Tasks {
		s := run.tasks[t.ID()]
		s.blocked = len(t.Needs)
		for _, n := range t.Needs {
			run.tasks[n].dependents = append(run.tasks[n].dependents, s)
		}
	}
	run.holders = newHolders(p, run.tasks)
	return run
}

// dispatch starts tasks until all have ended or will not run. When ctx ends it starts
// no more tasks, and waits for the running ones.
func (r *run) dispatch(ctx context.Context) {
	returned := make(chan *state)
	var ended []*state // of Runner.Done: a thousand hosts have too many for a goroutine each
	running := 0
	start := func(at place) {
		for _, s := range r.next(ctx, at) {
			running++
			if r.runner.Done[s.task.ID()] {
				r.task(ctx, s)
				ended = append(ended, s)
				continue
			}
			go func() {
				r.task(ctx, s)
				returned <- s
			}()
		}
	}
	for _, at := range slices.SortedFunc(maps.Keys(r.queues), comparePlaces) {
		start(at)
	}
	for running > 0 {
		var s *state
		if len(ended) > 0 {
			s, ended = ended[0], ended[1:]
		} else {
			s = <-returned
		}
		if s.needsGate() {
			go func() {
				r.leave(ctx, s)
				returned <- s
			}()
			continue
		}
		running--
		touched := r.end(s)
		if ctx.Err() != nil {
			continue
		}
		for _, at := range touched {
			start(at)
		}
		if running == 0 && r.canaries.releaseAiling() {
			for _, at := range r.awaitingSlots() {
				start(at)
			}
		}
	}
	r.giveUp(ctx.Err() != nil)
}

// giveUp settles the remaining tasks: no task is running that they could wait for.
func (r *run) giveUp(cancelled bool) {
	refused := make(map[Lane]*LaneError)
	for _, q := range r.queues {
		for _, s := range q.waiting {
			if !s.restarts || cancelled {
				continue
			}
			at := s.holder.seat
			if refused[at.lane] == nil {
				refused[at.lane] = &LaneError{Lane: at.lane}
			}
			e := refused[at.lane]
			e.Hosts = append(e.Hosts, at.host)
			e.Blocking = append(e.Blocking, r.blocking(s.holder)...)
			s.err = e
		}
	}
	for _, lane := range slices.Sorted(maps.Keys(refused)) {
		e := refused[lane]
		slices.Sort(e.Hosts)
		slices.Sort(e.Blocking)
		e.Hosts, e.Blocking = slices.Compact(e.Hosts), slices.Compact(e.Blocking)
		r.refused = append(r.refused, e)
	}
}

// end records the result of a task. It returns the places that may start further tasks,
// sorted.
func (r *run) end(s *state) []place {
	q := r.queues[s.task.place()]
	q.running--
	if s.task.fetchesMuch() {
		q.fetching--
	}
	touched := []place{s.task.place()}
	if !s.settled { // it needs a slot
		q.add(s)
		return touched
	}
	s.succeeded = s.err == nil
	for _, d := range s.dependents {
		if !s.succeeded {
			break // they are never queued
		}
		if d.blocked--; d.blocked == 0 {
			r.queues[d.task.place()].add(d)
			touched = append(touched, d.task.place())
		}
	}
	if r.freesSlots(s) {
		touched = append(touched, r.awaitingSlots()...)
	}
	slices.SortFunc(touched, comparePlaces)
	return slices.Compact(touched)
}

// freesSlots updates the lanes after a task, and reports whether hosts that wait for a
// slot may get one now.
func (r *run) freesSlots(s *state) bool {
	now := time.Since(r.start)
	if s.rejected {
		r.failedGate = cmp.Or(r.failedGate, s.holder)
	}
	if unreachable(s.err) {
		r.holders.lost(s.task.Host, now)
		return true // a dead host may leave more slots than one under repair; see Slots.Spare
	}
	returned := s.succeeded && s.holder != nil && s.holder.succeeded(now)
	if returned && s.gated {
		r.canaries.passed(s.holder)
	}
	return returned || s.succeeded && s.awaited
}

// awaitingSlots returns the places with tasks that wait for a slot.
func (r *run) awaitingSlots() []place {
	var places []place
	for at, q := range r.queues {
		if slices.ContainsFunc(q.waiting, func(s *state) bool { return s.restarts }) {
			places = append(places, at)
		}
	}
	return places
}

// next removes the tasks that can start now from a queue and returns them, in the order of the plan.
func (r *run) next(ctx context.Context, at place) []*state {
	q, limit := r.queues[at], r.runner.perHost()
	if at.forOthers {
		limit *= 8
	}
	var turn, passed []*state
	for _, s := range q.waiting {
		if q.running >= limit {
			break
		}
		fetches := s.task.fetchesMuch()
		if fetches && q.fetching > 0 || !r.admit(ctx, s) {
			passed = append(passed, s)
			continue
		}
		q.running++
		if fetches {
			q.fetching++
		}
		if s.holder != nil {
			s.prepare = s.holder.prepare
		}
		turn = append(turn, s)
	}
	q.waiting = q.waiting[len(turn):] // the rest of a long queue is not moved
	copy(q.waiting, passed)
	return turn
}

// admit reports whether a task may begin, and takes a slot for its host if it needs one. A
// task that may restart a service is first started without a slot; see Recorder.
func (r *run) admit(ctx context.Context, s *state) bool {
	h := s.holder
	if s.ask = false; h == nil || h.status == holding && !r.canaries.holdsBack(h) || !s.task.mayRestart() {
		return true
	}
	if !s.restarts {
		s.ask = true
		return true
	}
	asked := h.waits
	if r.enter(ctx, s) {
		return true
	}
	if !asked {
		r.emit(Event{Kind: TaskWaiting, Task: s.task, Blocking: r.blocking(h)})
	}
	return false
}

// task executes one task, in a goroutine of its own. A task that turns out to need a slot
// returns without being settled, and is queued again.
func (r *run) task(ctx context.Context, s *state) {
	select {
	case r.working <- struct{}{}:
	case <-ctx.Done():
		s.settled = true
		return
	}
	idle := sync.OnceFunc(func() { <-r.working })
	defer idle()
	s.begin = time.Since(r.start)
	begin := sync.OnceFunc(func() { r.emit(Event{Kind: TaskStarted, Task: s.task}) })
	if !s.ask {
		begin()
	}
	err := r.apply(ctx, s, begin, idle)
	if s.ask && s.restarts && err == nil {
		return
	}
	begin()
	s.err, s.settled = err, true
	s.took = time.Since(r.start) - s.begin
	r.emit(Event{Kind: TaskFinished, Task: s.task, Took: s.took, Err: s.err, Changed: s.counts[step.Changed]})
}
