// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"errors"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/step"
)

// Report is the result of a run.
type Report struct {
	Took      time.Duration
	Changed   int // steps that changed something
	Unchanged int // steps that had nothing to change
	Tasks     []TaskReport
	// Slots has each host that needed a slot, by lane and in the order in which
	// they needed it.
	Slots []SlotReport
}

// SlotReport is one host's time in a lane.
type SlotReport struct {
	Lane    Lane
	Host    string
	Begin   time.Duration // when it needed a slot, since the run's start
	Wait    time.Duration // until it had one, or until the run ended
	Held    time.Duration // from then on
	Outcome SlotOutcome
}

// SlotOutcome is how a host's time in a lane ended.
type SlotOutcome string

// Outcomes of a SlotReport.
const (
	SlotReturned SlotOutcome = "returned" // all of its tasks in the lane succeeded
	SlotKept     SlotOutcome = "kept"     // it is down or was not finished
	SlotRefused  SlotOutcome = "refused"  // it got none, so nothing was restarted on it
)

// TaskReport is the result of one task.
type TaskReport struct {
	Task        Task
	Begin, Took time.Duration // Begin since the run's start
	Changed     int
	WouldChange []string     // with Runner.Check: steps that would change something, or whose state is unknown
	Pending     []step.Event // the events of WouldChange
	// WouldRestart is set with Runner.Check if a step would restart a service that runs, or that is unknown, and
	// WouldDrain are the nodes that the task would drain.
	WouldRestart bool
	WouldDrain   []string
	Err          error
}

func (r *run) report(p Plan) (Report, error) {
	report := Report{Took: time.Since(r.start), Tasks: slices.Grow([]TaskReport(nil), len(p.Tasks))}
	var errs []error
	for _, t := range p.Tasks {
		s := r.tasks[t.ID()]
		report.Changed += s.counts[step.Changed]
		report.Unchanged += s.counts[step.Unchanged]
		var would []string
		for _, e := range s.pending {
			would = append(would, e.Text)
		}
		report.Tasks = append(report.Tasks, TaskReport{
			Task: t, Begin: s.begin, Took: s.took, Changed: s.counts[step.Changed], WouldChange: would, Pending: s.pending,
			WouldRestart: s.mayRestart, WouldDrain: s.drains, Err: s.err,
		})
		if s.err != nil && !errors.Is(s.err, ErrNotRun) {
			errs = append(errs, s.err)
		}
	}
	for _, e := range r.refused {
		errs = append(errs, e)
	}
	report.Slots = r.holders.report(report.Took)
	return report, errors.Join(errs...)
}

// Since returns the report with its times relative to an earlier start, such as that of
// the command, which connects to the hosts before the run.
func (r Report) Since(before time.Duration) Report {
	r.Took += before
	r.Tasks = slices.Clone(r.Tasks)
	for i := range r.Tasks {
		if r.Tasks[i].Took > 0 {
			r.Tasks[i].Begin += before
		}
	}
	r.Slots = slices.Clone(r.Slots)
	for i := range r.Slots {
		r.Slots[i].Begin += before
	}
	return r
}

// cut reports whether the run ended before all tasks had begun.
func (r Report) cut() bool {
	return slices.ContainsFunc(r.Tasks, func(t TaskReport) bool { return errors.Is(t.Err, ErrNotRun) })
}

// Restarts returns the hosts whose services a plan would restart, and Drains the nodes that it would drain. Both are
// sorted, and need a report with Runner.Check.
func (r Report) Restarts() []string {
	return r.hosts(func(t TaskReport) []string {
		if t.WouldRestart {
			return []string{t.Task.About()}
		}
		return nil
	})
}

// Drains is explained at Restarts.
func (r Report) Drains() []string {
	return r.hosts(func(t TaskReport) []string { return t.WouldDrain })
}

func (r Report) hosts(of func(TaskReport) []string) []string {
	all := []string{}
	for _, t := range r.Tasks {
		all = append(all, of(t)...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// PhaseTime is when a phase worked, over all hosts.
type PhaseTime struct {
	Phase      string
	Begin, End time.Duration // since the run's start
}

// Phases returns the phases in the order they began. They overlap.
func (r Report) Phases() []PhaseTime {
	var times []PhaseTime
	for _, t := range r.Tasks {
		if t.Took == 0 {
			continue
		}
		i := slices.IndexFunc(times, func(p PhaseTime) bool { return p.Phase == t.Task.Phase })
		if i < 0 {
			times = append(times, PhaseTime{t.Task.Phase, t.Begin, t.Begin + t.Took})
			continue
		}
		times[i].Begin = min(times[i].Begin, t.Begin)
		times[i].End = max(times[i].End, t.Begin+t.Took)
	}
	slices.SortStableFunc(times, func(a, b PhaseTime) int { return int(a.Begin - b.Begin) })
	return times
}
