// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
)

// Agent is the connection to one host's muster-node.
type Agent interface {
	// Apply executes the steps in order, and calls each with their events. With check it
	// changes nothing, and reports what each step would do. It returns an error if the
	// connection fails. A failed step is reported as the last event.
	Apply(ctx context.Context, steps step.List, check bool, each func(step.Event)) error
}

// Recorder is an Agent that keeps a record of the tasks that it executes.
type Recorder interface {
	// Execute is Apply for the steps of a task, without check. If noRestart is set and a step would restart
	// a running service, it changes nothing, and reports a single event with Restarts.
	Execute(ctx context.Context, t Task, noRestart bool, each func(step.Event)) error
}

// unrecorded executes tasks on an Agent that is no Recorder.
type unrecorded struct{ Agent }

func (u unrecorded) Execute(ctx context.Context, t Task, noRestart bool, each func(step.Event)) error {
	if noRestart {
		restarts := false
		if err := u.Apply(ctx, t.Steps.UpToLastRestarter(), true, func(e step.Event) { restarts = restarts || e.Restarts }); err != nil {
			return err
		}
		if restarts {
			each(step.Event{State: step.WouldChange, Restarts: true})
			return nil
		}
	}
	return u.Apply(ctx, t.Steps, false, each)
}

// finished is the Agent of the tasks in Runner.Done.
type finished struct{}

func (finished) Apply(_ context.Context, steps step.List, check bool, each func(step.Event)) error {
	for i, s := range steps {
		if _, waits := s.(step.Condition); !waits || !check {
			each(step.Event{Index: i, Text: s.String(), State: step.Unchanged})
		}
	}
	return nil
}

// Runner executes a plan. Tasks run at the same time, each as soon as the tasks that it
// needs have succeeded and its lane has a free slot.
type Runner struct {
	// Agent connects to a host, or returns the existing connection.
	Agent func(ctx context.Context, host string) (Agent, error)
	// Events is called with each event, one call at a time. It may be nil.
	Events func(Event)
	// PerHost is how many tasks run on one host at a time; 0 means 8. Of the tasks that
	// fetch large files or images only one runs at a time: otherwise they would share the
	// bandwidth, and all would end late.
	// Tasks for other hosts, which are mostly requests to the API, have a limit of their own, 8 times as high.
	PerHost int
	// AtOnce is how many tasks work at a time on all hosts; 0 means 512. One that has begun to wait for a
	// condition no longer counts: it may wait for a task that has not begun.
	AtOnce int
	// Check reports what each step would do, and changes nothing. Needs and lanes are
	// ignored.
	Check bool
	// Done has tasks that are known to have nothing to do. They get their events without a call of their host.
	Done map[ID]bool
	// Gate tests each host before it returns its slot. It may be nil.
	Gate Gate
}

// Kind is the kind of an Event.
type Kind string

// Kinds of events.
const (
	TaskWaiting  Kind = "task-waiting" // its host needs a slot of its lane and has to wait
	TaskStarted  Kind = "task-started"
	TaskFinished Kind = "task-finished"
	StepReported Kind = "step"
)

// Event is an event of a run.
type Event struct {
	Kind Kind
	Task Task
	Step step.Event    // of StepReported
	Took time.Duration // of TaskFinished
	// Changed is how many steps of a task changed something, of TaskFinished.
	Changed int
	Err     error // of TaskFinished
	// Blocking are the hosts that a task waits for, of TaskWaiting.
	Blocking []string
}

// Error is the first failure of a task.
type Error struct {
	Host, Phase, Step string
	Cause             error
	Evidence          []string
	Remedy            string // what to do, if that is known
	For               string // as of Task
}

func (e *Error) Error() string {
	switch {
	case e.Step == "":
		return fmt.Sprintf("%s: %s: %v", e.Host, e.Phase, e.Cause)
	case e.Phase == GatePhase:
		return fmt.Sprintf("%s: %s: %s: %v", e.Host, e.Phase, e.Step, e.Cause)
	}
	about := e.Host
	if e.For != "" && e.For != e.Host {
		about = fmt.Sprintf("%s (through %s)", e.For, e.Host)
	}
	// The text of a step is the state that it wants, which would read as a fact.
	return fmt.Sprintf(`%s: %s: failed at "%s": %v`, about, e.Phase, e.Step, e.Cause)
}

func (e *Error) Unwrap() error { return e.Cause }

// unreachable reports whether a task failed because of the connection to its host.
func unreachable(err error) bool {
	var failed *Error
	return errors.As(err, &failed) && failed.Step == ""
}

// ErrNotRun is the error of tasks that were not started.
var ErrNotRun = errors.New("not run, because a task that it depends on failed or the run was stopped")

// Run executes the plan. After a failure it continues with the tasks that do not depend
// on the failed one, as long as their lane has a free slot. The error joins one *Error
// for each failed task, in the order of the plan, one *LaneError for each lane in which
// hosts got no slot, and the cause if ctx ended.
func (r *Runner) Run(ctx context.Context, p Plan) (Report, error) {
	if err := p.Check(); err != nil {
		return Report{}, err
	}
	run := newRun(r, p)
	run.dispatch(ctx)
	run.entering.Wait()
	report, err := run.report(p)
	if cause := context.Cause(ctx); cause != nil && report.cut() && !errors.Is(err, cause) {
		err = errors.Join(err, cause) // once for all tasks that were not started
	}
	return report, err
}

func (r *Runner) agentOf(ctx context.Context, t Task) (Agent, error) {
	if r.Done[t.ID()] {
		return finished{}, nil
	}
	return r.Agent(ctx, t.Host)
}

func (r *Runner) perHost() int {
	if r.PerHost > 0 {
		return r.PerHost
	}
	return 8
}

// run is one execution of a plan.
type run struct {
	runner     *Runner
	start      time.Time
	tasks      map[ID]*state
	queues     map[place]*queue
	working    chan struct{} // has a value for each task that counts for Runner.AtOnce
	holders    holders
	refused    []*LaneError
	canaries   canaries
	entering   sync.WaitGroup // calls of Gate.Enter
	failedGate *holder        // the first host that the gate has rejected
	mu         sync.Mutex     // one event at a time
}

// apply executes or checks a task. It calls begin before the first event, and idle when a step waits. If the
// task needs a slot first, it calls neither and sets s.restarts.
func (r *run) apply(ctx context.Context, s *state, begin, idle func()) error {
	t := s.task
	agent, err := r.runner.agentOf(ctx, t)
	if err == nil && s.prepare != nil {
		err = s.prepare()
	}
	if err != nil {
		return &Error{Host: t.Host, Phase: t.Phase, Cause: err}
	}
	var failed *Error
	each := func(e step.Event) {
		if s.ask && e.Restarts {
			s.restarts = true
			return
		}
		s.ask = false // the host has begun
		begin()
		if _, waits := t.Step(e).(step.Condition); !waits {
			s.counts[e.State]++
		}
		if e.State == step.Waiting {
			idle()
		}
		if e.State == step.WouldChange || e.State == step.Unknown {
			s.wouldChange(e)
		}
		if e.State == step.Failed {
			failed = &Error{Host: t.Host, Phase: t.Phase, Step: e.Text, Cause: errors.New(e.Cause), Evidence: e.Lines(), Remedy: e.Remedy, For: t.For}
		}
		r.emit(Event{Kind: StepReported, Task: t, Step: e})
	}
	recorder, records := agent.(Recorder)
	if !records {
		recorder = unrecorded{agent}
	}
	if r.runner.Check {
		err = agent.Apply(ctx, t.Steps, true, each)
	} else {
		err = recorder.Execute(ctx, t, s.ask, each)
	}
	if failed != nil {
		return failed
	}
	if err != nil {
		return &Error{Host: t.Host, Phase: t.Phase, Cause: err}
	}
	return nil
}

// wouldChange notes a step that a check has found not to be done.
func (s *state) wouldChange(e step.Event) {
	s.pending = append(s.pending, e)
	if d, drains := s.task.Step(e).(apistep.Drain); drains {
		s.drains = append(s.drains, d.Node)
		return
	}
	s.mayRestart = s.mayRestart || e.Restarts
}

func (r *run) emit(e Event) {
	if r.runner.Events == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.runner.Events(e)
}
