// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/prose"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
)

// reporter prints the events of a cluster's workflows.
type reporter struct {
	streams
	// people is for results as text: standard output, unless a program reads that.
	people io.Writer
	// onTask is also called with the progress of runs, unless it is nil.
	onTask func(plan.Event)

	ctx   context.Context
	begun time.Time
	run   atomic.Pointer[runProgress] // nil between runs
}

// newReporter returns a reporter for a command with a format of its output.
func newReporter(ctx context.Context, s streams, output format) *reporter {
	r := &reporter{streams: s, people: s.out, ctx: ctx, begun: time.Now()}
	if output.structured() {
		r.people = s.err
	}
	return r
}

// say prints a result for people.
func (r *reporter) say(format string, args ...any) {
	printFolded(r.people, fmt.Sprintf(format, args...))
}

// event is a cluster.Options.Events.
func (r *reporter) event(e cluster.Event) {
	switch run := r.run.Load(); e.Kind {
	case cluster.EventNote, cluster.EventKeyCreated:
		printFolded(r.err, e.Text)
	case cluster.EventWarning:
		r.warn(e.Text)
	case cluster.EventAchieved:
		printFolded(r.people, e.Text)
	case cluster.EventFindings:
		_ = printFindings(r.err, together(e.Findings)) // progress that is not read is no fault
	case cluster.EventProgress:
		if run == nil && !asking() {
			printTimed(r.err, r.begun, e.Text)
		}
	case cluster.EventRunStarted:
		printTimed(r.err, r.begun, prose.Plural(len(e.Plan.Hosts()), "host")+" reached")
		r.run.Store(newProgress(r.ctx, r.streams, e.Plan, r.begun))
	case cluster.EventTask:
		if r.onTask != nil {
			r.onTask(e.Task)
		}
		run.event(e.Task)
	case cluster.EventHostEnded:
		if run != nil {
			run.ended(e.Text)
		}
	case cluster.EventRunEnded:
		r.run.Swap(nil).stop()
	}
}

// explain prints the findings in an error, and returns what is left to print of it.
func (r *reporter) explain(err error) error {
	if failed, ok := errors.AsType[*cluster.PodsError](err); ok {
		fmt.Fprintln(r.err, podFaults(failed))
	}
	if findings := unfit(err); len(findings) > 0 {
		return errors.Join(printFindings(r.err, findings), countFindings(errtree.Without(err, cluster.ErrNothingChanged)))
	}
	return err
}

// countFindings replaces the findings in an error by their number.
func countFindings(err error) error {
	all := errtree.Flatten(err)
	for i, e := range all {
		if unfit, ok := e.(*cluster.UnfitError); ok { //nolint:errorlint // what wraps it has to be printed
			all[i] = &preflightError{errors: preflight.Errors(unfit.Findings)}
		}
	}
	return errors.Join(all...)
}
