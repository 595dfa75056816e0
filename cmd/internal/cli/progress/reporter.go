// SPDX-License-Identifier: Apache-2.0

package progress

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/text/screen"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
)

// Reporter prints the events of a cluster's workflows.
type Reporter struct {
	console.Streams
	// People is for results as text: standard output, unless a program reads that.
	People io.Writer
	// OnTask is also called with the progress of runs, unless it is nil.
	OnTask func(plan.Event)

	ctx   context.Context
	begun time.Time
	run   atomic.Pointer[runProgress] // nil between runs
}

// NewReporter returns a reporter for a command with a format of its output.
func NewReporter(ctx context.Context, s console.Streams, output console.Format) *Reporter {
	r := &Reporter{Streams: s, People: s.Out, ctx: ctx, begun: time.Now()}
	if output.Structured() {
		r.People = s.Err
	}
	return r
}

// Say prints a result for people.
func (r *Reporter) Say(format string, args ...any) {
	console.PrintFolded(r.People, fmt.Sprintf(format, args...))
}

// Event is a cluster.Options.Events.
func (r *Reporter) Event(e cluster.Event) {
	switch run := r.run.Load(); e.Kind {
	case cluster.EventNote, cluster.EventKeyCreated:
		console.PrintFolded(r.Err, e.Text)
	case cluster.EventWarning:
		r.Warn(e.Text)
	case cluster.EventAchieved:
		console.PrintFolded(r.People, e.Text)
	case cluster.EventFindings:
		_ = render.Findings(r.Err, render.Together(e.Findings)) // progress that is not read is no fault
	case cluster.EventProgress:
		if run == nil && !console.Asking() {
			console.PrintTimed(r.Err, r.begun, e.Text)
		}
	case cluster.EventRunStarted:
		console.PrintTimed(r.Err, r.begun, prose.Plural(len(e.Plan.Hosts()), "host")+" reached")
		r.run.Store(newProgress(r.ctx, r.Streams, e.Plan, r.begun))
	case cluster.EventTask:
		if r.OnTask != nil {
			r.OnTask(e.Task)
		}
		run.event(e.Task)
	case cluster.EventGate:
		if run != nil {
			run.Line(screen.Line(e.Text))
		}
	case cluster.EventHostEnded:
		if run != nil {
			run.ended(e.Text)
		}
	case cluster.EventRunEnded:
		r.run.Swap(nil).stop()
	}
}

// PrintFindings prints the findings in an error, and returns what is left to print of it.
func (r *Reporter) PrintFindings(err error) error {
	if failed, ok := errors.AsType[*cluster.PodsError](err); ok {
		fmt.Fprintln(r.Err, render.PodFaults(failed))
	}
	if findings := render.Unfit(err); len(findings) > 0 {
		return errors.Join(render.Findings(r.Err, findings), countFindings(errtree.Without(err, cluster.ErrNothingChanged)))
	}
	return err
}

// countFindings replaces the findings in an error by their number.
func countFindings(err error) error {
	all := errtree.Flatten(err)
	for i, e := range all {
		if unfit, ok := e.(*cluster.UnfitError); ok { //nolint:errorlint // what wraps it has to be printed
			all[i] = &exit.PreflightError{Errors: preflight.Errors(unfit.Findings)}
		}
	}
	return errors.Join(all...)
}
