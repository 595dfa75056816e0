// SPDX-License-Identifier: Apache-2.0

// Package agent is the host side of muster: muster-node runs it for the length of an
// SSH session. It applies steps, records in a journal what they overwrite, collects
// facts, signs certificates with the host's CA keys, and restores the host on reset.
// It is the only code that changes a host.
package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/agent/host/local"
	"github.com/muster-project/muster/internal/agent/peer"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/agent/records"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
)

// Agent answers the calls of one session.
type Agent struct {
	Host    *host.Host
	Journal *Journal
	Kernel  Kernel // nil is Linux
	Version string
	// Peer serves the bundle to other hosts and fetches it from them; nil refuses that.
	Peer *peer.Peer
	// LockTimeout is the longest wait for the lock of another session. 0 is the time
	// after which a session notices that it has lost its operator.
	LockTimeout time.Duration
	// Wrap returns the handler of the calls of Serve; nil is the agent itself.
	Wrap func(protocol.Handler) protocol.Handler

	clock   atomic.Pointer[reading] // nil before the facts are read
	held    lockState
	removed remover // of the current step of a reset
	try     try
	records records.Recorder
	// handovers is locked for reading by each step.Handover that runs.
	handovers sync.RWMutex
	// tasks is locked for reading by each task of a run, which may continue for a moment after its call has ended.
	tasks sync.RWMutex
}

var _ protocol.Handler = (*Agent)(nil)

// Handle answers one call.
func (a *Agent) Handle(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	switch r.Op {
	case protocol.OpHello:
		return w.Value(protocol.Hello{Protocol: protocol.Version, Version: a.Version, Root: os.Geteuid() == 0})
	case protocol.OpFacts:
		a.clock.Store(&reading{a.Host.Now(), time.Now()})
		return w.Value(a.facts(ctx, r.Ports))
	case protocol.OpListen:
		return listen(ctx, r, w)
	case protocol.OpReach:
		return w.Value(reach(ctx, r))
	case protocol.OpCapture, protocol.OpProbe:
		return probe(ctx, r, w)
	case protocol.OpShare, protocol.OpGrant, protocol.OpFetch:
		return a.Peer.Handle(ctx, r, w)
	case protocol.OpLock:
		return a.takeLock(ctx, r.Operator, w)
	case protocol.OpApply:
		if r.Run != nil && r.Task != nil && !r.Check {
			return a.Execute(ctx, *r.Run, *r.Task, r.Steps, r.NoRestart, w.Event)
		}
		if r.Check && r.Inspect {
			return a.Apply(ctx, r.Steps, true, a.inspecting(ctx, r.Steps, w.Event))
		}
		return a.Apply(ctx, r.Steps, r.Check, w.Event)
	case protocol.OpHistory, protocol.OpRunEnd, protocol.OpUndoable:
		return a.history(ctx, r, w)
	case protocol.OpTrial, protocol.OpTakeBack, protocol.OpDecide:
		return a.handleTrial(ctx, r, w)
	case protocol.OpSnapshot:
		snapshot, err := Snapshot(ctx, a.Host, a.kernel())
		return answer(w, snapshot, err)
	case protocol.OpPod, protocol.OpPodCreate, protocol.OpPodEnter, protocol.OpPodReach, protocol.OpTry,
		protocol.OpTestService, protocol.OpReserve, protocol.OpServeHost, protocol.OpMeasure, protocol.OpWork, protocol.OpPodEnd:
		return a.tryPod(ctx, r, w)
	case protocol.OpService:
		seen, err := a.tryService(ctx, r.Service)
		return answer(w, seen, err)
	}
	return a.read(ctx, r, w)
}

// read answers the calls that have one answer, and leave nothing in the session.
func (a *Agent) read(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	switch r.Op {
	case protocol.OpDone:
		done, err := a.done(ctx, r)
		return answer(w, done, err)
	case protocol.OpExamine:
		return w.Value(a.examine(ctx, r))
	case protocol.OpQuery:
		out, err := a.query(ctx, r.Argv)
		return answer(w, out, err)
	case protocol.OpSign:
		cert, err := a.sign(r)
		return answer(w, protocol.Data{Data: cert}, err)
	case protocol.OpAuthority:
		cert, err := a.authority(r.Name)
		return answer(w, protocol.Data{Data: cert}, err)
	case protocol.OpSharedKey:
		key, err := a.sharedKey(r.Name)
		return answer(w, protocol.Data{Data: key}, err)
	case protocol.OpEncryptionKey:
		key, err := a.encryptionKey(r.Name)
		return answer(w, protocol.Data{Data: key}, err)
	case protocol.OpGet:
		object, err := a.Host.API.Call(ctx, r.As, kube.Call{Method: http.MethodGet, Path: r.Name})
		if err != nil {
			return err
		}
		return w.Bytes(bytes.NewReader(object))
	case protocol.OpAPIUse:
		report, err := a.apiUse(ctx, r.As)
		return answer(w, report, err)
	default:
		return fmt.Errorf("no such call %q", r.Op)
	}
}

func (a *Agent) query(ctx context.Context, argv []string) (protocol.Output, error) {
	if len(argv) == 0 {
		return protocol.Output{}, errors.New("the request names no program")
	}
	out, err := a.Host.Exec.Run(ctx, nil, argv...)
	if exit, ok := errors.AsType[*local.ExitError](err); ok && exit.Code > 0 {
		return protocol.Output{Stdout: out, Stderr: exit.Stderr, Code: exit.Code}, nil
	}
	return protocol.Output{Stdout: out}, err
}

func answer(w *protocol.Writer, v any, err error) error {
	if err != nil {
		return err
	}
	return w.Value(v)
}

func (a *Agent) kernel() Kernel {
	if a.Kernel == nil {
		return Linux{}
	}
	return a.Kernel
}

// errStep ends a task. The reason was sent before, as an event.
var errStep = errors.New("a step failed")

// Apply executes the steps that are not done yet, in order, and sends an event for each.
// With check it changes nothing, and reports which steps would. It stops at the first
// failure.
func (a *Agent) Apply(ctx context.Context, steps step.List, check bool, emit func(any) error) error {
	if check {
		return a.check(ctx, steps, emit)
	}
	return a.execute(ctx, steps, 0, nil, emit)
}

// execute executes steps, and records their changes unless task is nil. The first done of them have just been
// found to be done.
func (a *Agent) execute(ctx context.Context, steps step.List, done int, task *records.Task, emit func(any) error) error {
	for i, s := range steps {
		e := applier{agent: a, index: i, done: i < done, later: steps[i+1:], task: task, emit: emit}
		err := e.watched(ctx, s)
		if err != nil {
			return err
		}
	}
	return nil
}

// check reports which steps would change the host, and which would restart a service.
// It skips conditions, which may hold only after the steps.
func (a *Agent) check(ctx context.Context, steps step.List, emit func(any) error) error {
	var planned []step.Touch
	for i, s := range steps {
		if _, waits := s.(step.Condition); waits {
			continue
		}
		start := time.Now()
		event := a.preview(ctx, s, planned)
		event.Index, event.Took = i, time.Since(start)
		if event.State != step.Unchanged && !a.keeps(ctx, s) {
			planned = append(planned, s.Touches()...)
		}
		if err := emit(event); err != nil {
			return err
		}
	}
	return nil
}

// inspecting returns emit for the events of a check, to which it adds what each step would overwrite.
func (a *Agent) inspecting(ctx context.Context, steps step.List, emit func(any) error) func(any) error {
	return func(v any) error {
		e, is := v.(step.Event)
		if is && e.State == step.WouldChange {
			e.Present, e.Difference = step.Inspect(ctx, a.Host, steps[e.Index])
			e.Refusal = step.Refusal(ctx, a.Host, steps[e.Index])
			return emit(e)
		}
		return emit(v)
	}
}

// keeps reports whether a step would leave the content of what it touches as it is.
func (a *Agent) keeps(ctx context.Context, s step.Step) bool {
	k, may := s.(step.Keeper)
	if !may {
		return false
	}
	keeps, err := k.Keeps(ctx, a.Host)
	return err == nil && keeps
}

// preview reports what a step would do, given what the steps before it would change.
func (a *Agent) preview(ctx context.Context, s step.Step, planned []step.Touch) step.Event {
	done, err := s.Done(ctx, a.Host)
	restarter, mayRestart := s.(step.Restarter)
	restarts := false
	if mayRestart && err == nil {
		restarts, err = restarter.Restarts(ctx, a.Host, planned)
	}
	event := step.Event{Text: s.String(), State: step.Unchanged, Restarts: restarts}
	switch {
	case err != nil:
		event.State, event.Cause, event.Restarts = step.Unknown, err.Error(), mayRestart
	case restarts || !done:
		event.State = step.WouldChange
	}
	return event
}

// applier executes one step and reports on it.
type applier struct {
	agent *Agent
	index int
	done  bool      // the step is known to be
	later step.List // the rest of the task
	task  *records.Task
	emit  func(any) error
	start time.Time
	// looping is set to a unit that crashes in a loop since a change that can be taken back. It may be nil.
	looping *atomic.Pointer[string]
}

func (e applier) one(ctx context.Context, s step.Step) error {
	e.start = time.Now()
	if c, ok := s.(step.Condition); ok {
		return e.await(ctx, c)
	}
	if err := e.agent.steadyFor(s); err != nil {
		return e.fail(ctx, s, err)
	}
	done, err := e.isDone(ctx, s)
	if u, undoes := s.(step.Undo); undoes && err == nil {
		return e.undo(ctx, u, done)
	}
	if err != nil {
		return e.fail(ctx, s, fmt.Errorf("check the current state: %w", err))
	}
	if done {
		if err := e.agent.Journal.Claim(ctx, e.agent.Host, e.agent.kernel(), s); err != nil {
			return e.fail(ctx, s, fmt.Errorf("journal: %w", err))
		}
		step.NoteDone(e.agent.Host, s)
		return e.report(s, step.Unchanged, nil)
	}
	if err := e.report(s, step.Started, nil); err != nil {
		return err
	}
	if err := e.agent.steadyFor(s); err != nil { // the report may have taken long
		return e.fail(ctx, s, err)
	}
	if err := e.agent.Journal.Intend(ctx, e.agent.Host, e.agent.kernel(), s); err != nil {
		return e.fail(ctx, s, fmt.Errorf("journal: %w", err))
	}
	if err := e.task.Change(ctx, e.host(), s); err != nil {
		return e.fail(ctx, s, fmt.Errorf("record the run: %w", err))
	}
	if err := e.keepEdits(ctx, s); err != nil {
		return e.fail(ctx, s, err)
	}
	relabel, released := step.Relabel(e.agent.Host, s), step.Released(e.agent.Host, s)
	if err := e.do(ctx, s); err != nil {
		return e.fail(ctx, s, err)
	}
	step.NoteWritten(e.agent.Host, s)
	if err := relabel(ctx); err != nil {
		return e.fail(ctx, s, fmt.Errorf("set SELinux labels: %w", err))
	}
	if err := errors.Join(e.agent.Journal.release(released), e.agent.Journal.Did(s)); err != nil {
		return e.fail(ctx, s, fmt.Errorf("journal: %w", err))
	}
	return e.report(s, step.Changed, nil)
}

// keepEdits saves and reports what others have changed and the step overwrites.
func (e applier) keepEdits(ctx context.Context, s step.Step) error {
	warnings, err := step.KeepEdits(ctx, e.host(), s)
	for _, text := range warnings {
		err = errors.Join(err, e.report(s, step.Warning, errors.New(text)))
	}
	return err
}

func (e applier) isDone(ctx context.Context, s step.Step) (done bool, err error) {
	if e.done {
		return true, nil
	}
	err = e.admitted(ctx, s, func() (err error) {
		done, err = s.Done(ctx, e.host())
		return err
	})
	return done, err
}

// undo executes a step of a reset. The journal gets no entry for it, as the step undoes
// the journal. A step that is done already runs too: the host may have lost its journal.
func (e applier) undo(ctx context.Context, s step.Undo, done bool) error {
	if err := e.report(s, step.Started, nil); err != nil {
		return err
	}
	if !done && !step.Unrecorded.Of(s) {
		_ = e.task.Change(ctx, e.host(), s) // a host with a full disk can be reset, too
	}
	left, err := e.agent.undo(ctx, s)
	if err != nil {
		return e.fail(ctx, s, err)
	}
	event := step.Event{Index: e.index, Text: s.String(), State: step.Changed, Took: time.Since(e.start), Evidence: left}
	if done {
		event.State = step.Unchanged
	}
	return e.emit(event)
}

// do executes the step, and sends what it waits for if the step reports that.
func (e applier) do(ctx context.Context, s step.Step) error {
	if err := step.NoteEdits(e.agent.Host, s, e.later); err != nil {
		return err
	}
	if _, is := s.(step.Handover); is {
		e.agent.handovers.RLock()
		defer e.agent.handovers.RUnlock()
	}
	r, ok := s.(step.Reporter)
	if !ok {
		return e.admitted(ctx, s, func() error { return s.Do(ctx, e.host()) })
	}
	return e.waiting(ctx, s, func(ctx context.Context, report func(string)) error {
		return r.DoReporting(ctx, e.agent.Host, report)
	})
}

// host returns the host for steps that do not wait by themselves. Its API calls are
// repeated while the API server is unavailable.
func (e applier) host() *host.Host {
	return e.agent.Host.WithAPI(kube.RetryingAPI{API: e.agent.Host.API})
}

// waiting calls wait with a function that sends what the step waits for. If sending
// fails, the connection to the operator is lost, and the context is cancelled.
func (e applier) waiting(ctx context.Context, s step.Step, wait func(ctx context.Context, report func(waitsFor string)) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	return wait(ctx, func(waitsFor string) {
		if err := e.report(s, step.Waiting, errors.New(waitsFor)); err != nil {
			cancel(err)
		}
	})
}

// await waits until a condition holds.
func (e applier) await(ctx context.Context, c step.Condition) error {
	err := e.waiting(ctx, c, func(ctx context.Context, report func(string)) error {
		return e.agent.within(ctx, c.Within(), report, func(ctx context.Context) (string, error) {
			done, err := c.Done(ctx, e.agent.Host)
			switch {
			case done:
				return "", nil
			case e.looping != nil && e.looping.Load() != nil:
				return "", fmt.Errorf("%s %w", *e.looping.Load(), errLoops)
			case err == nil:
				return "it does not hold yet", nil
			}
			return err.Error(), nil
		})
	})
	var late *poll.TimeoutError
	switch {
	case err == nil:
		return e.report(c, step.Unchanged, nil)
	case errors.As(err, &late), errors.Is(err, errLoops):
		return e.fail(ctx, c, err)
	}
	return err
}

func (e applier) report(s step.Step, state step.State, err error) error {
	event := step.Event{Index: e.index, Text: s.String(), State: state, Took: time.Since(e.start)}
	if err != nil {
		event.Cause = err.Error()
	}
	return e.emit(event)
}

// explain adds evidence for the cause of a failed step to its event.
func (e applier) explain(ctx context.Context, s step.Step, event *step.Event) {
	switch s := s.(type) {
	case step.Condition:
		f := diagnose.Wait(ctx, e.agent.Host, s)
		event.Broken, event.Evidence, event.Remedy = &step.BrokenLink{Link: f.Link, Says: f.Says}, f.Evidence, f.Remedy
	case step.Explainer:
		event.Evidence = s.Explain(ctx, e.agent.Host)
	}
}

func (e applier) fail(ctx context.Context, s step.Step, err error) error {
	event := step.Event{
		Index: e.index, Text: s.String(), State: step.Failed, Took: time.Since(e.start), Cause: err.Error(),
	}
	if kube.IsWebhookDown(err) {
		event.Remedy = diagnose.NotCreated("object", err).Remedy + "; then run the same command again"
	} else if ctx.Err() == nil {
		e.explain(ctx, s, &event)
	}
	if err := e.emit(event); err != nil {
		return err
	}
	return errStep
}
