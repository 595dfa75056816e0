// SPDX-License-Identifier: Apache-2.0

package progress

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/text/screen"
	"github.com/muster-project/muster/plan"
)

// runState is how far a run has got, made from its events.
type runState struct {
	begun  time.Time
	hosts  []*hostState // in the plan's order
	byName map[string]*hostState
	tasks  map[plan.ID]*taskState
	names  int // the width of the longest name
	// stopping says that the run was interrupted and waits for hosts.
	stopping bool
}

type hostState struct {
	name  string
	tasks []*taskState
	cut   bool // an interruption found it in the middle of a task
	// changed is how many steps changed something.
	changed int
	// turnAfter are the hosts that restart services now, while this one waits
	// for a slot.
	turnAfter []string
}

type taskState struct {
	plan.Task
	running, done bool
	err           error
	step          string // under way
	since         time.Time
	waits         bool   // the step is a condition
	answer        string // what the condition's last answer was
	logged        string // the last answer that a log has
}

func newRunState(p plan.Plan, begun time.Time) *runState {
	r := &runState{begun: begun, byName: make(map[string]*hostState), tasks: make(map[plan.ID]*taskState, len(p.Tasks))}
	for _, t := range p.Tasks {
		h := r.byName[t.Host]
		if h == nil {
			h = &hostState{name: t.Host}
			r.byName[t.Host] = h
			r.hosts = append(r.hosts, h)
			r.names = max(r.names, text.StringWidth(t.Host))
		}
		state := &taskState{Task: t}
		h.tasks = append(h.tasks, state)
		r.tasks[t.ID()] = state
	}
	r.names = min(r.names, longestName)
	return r
}

// longestName is the width of the column of hosts at most.
const longestName = 20

func (r *runState) event(e plan.Event, now time.Time) {
	t := r.tasks[e.Task.ID()]
	switch e.Kind {
	case plan.TaskWaiting:
		r.byName[t.Host].turnAfter = e.Blocking
	case plan.TaskStarted:
		t.running, r.byName[t.Host].turnAfter = true, nil
		t.begin(0, now)
	case plan.TaskFinished:
		t.running, t.done, t.err = false, e.Err == nil, e.Err
		r.byName[t.Host].changed += e.Changed
	case plan.StepReported:
		switch e.Step.State {
		case step.Waiting:
			t.answer = screen.Line(e.Step.Cause)
		case step.Unchanged, step.Changed:
			t.begin(e.Step.Index+1, now)
		}
	}
}

// begin notes which step of the task the host is at.
func (t *taskState) begin(index int, now time.Time) {
	if index >= len(t.Steps) {
		return
	}
	_, t.waits = t.Steps[index].(step.Condition)
	t.step, t.since, t.answer = screen.Line(t.Steps[index].String()), now, ""
}

// interrupted notes that an interruption found a host in the middle of a task.
func (r *runState) interrupted(t plan.Task) {
	r.tasks[t.ID()].running = false
	r.stopping = true
	r.byName[t.Host].cut = true
}

// ended notes that a host has ended what it was at then.
func (r *runState) ended(host string) {
	if h := r.byName[host]; h != nil {
		h.cut = false
	}
}

// finished returns the state of a host that has done all its tasks, and nil for
// any other.
func (r *runState) finished(host string) *hostState {
	h := r.byName[host]
	if h == nil || slices.ContainsFunc(h.tasks, func(t *taskState) bool { return !t.done }) {
		return nil
	}
	return h
}

// stoppingLine says what an interrupted run waits for.
func (r *runState) stoppingLine() string {
	var cut []string
	for _, h := range r.hosts {
		if h.cut {
			cut = append(cut, h.name)
		}
	}
	if len(cut) == 0 {
		return "Interrupted."
	}
	return "Interrupted: " + exit.Finishing(cut) + ". Ctrl-C again ends at once."
}

// current is the task that a host's line is about: of those under way the one
// that has been at its step the longest, and one that does something before one
// that waits.
func (h *hostState) current() *taskState {
	var at *taskState
	for _, t := range h.tasks {
		if !t.running {
			continue
		}
		if at == nil || at.waits && !t.waits || at.waits == t.waits && t.since.Before(at.since) {
			at = t
		}
	}
	return at
}

// busy returns the tasks that hosts are at, the one that takes longest first.
func (r *runState) busy() []*taskState {
	var all []*taskState
	for _, h := range r.hosts {
		if t := h.current(); t != nil {
			all = append(all, t)
		}
	}
	slices.SortStableFunc(all, func(a, b *taskState) int { return a.since.Compare(b.since) })
	return all
}

// view returns the lines that show the run on a window of some size: half of
// its height is left to the lines above.
func (r *runState) view(now time.Time, width, height int) []string {
	if r.stopping {
		return []string{r.stoppingLine()}
	}
	room := max(height/2, 3) - 1
	var lines []string
	if len(r.hosts) <= room {
		lines = r.everyHost(now, width, room)
	} else {
		lines = r.busyHosts(now, width, room)
	}
	return append(lines, r.summary(now))
}

// everyHost has a line for each host, in the plan's order, so that none moves.
// What is left of the room shows the last answers of conditions.
func (r *runState) everyHost(now time.Time, width, room int) []string {
	var lines []string
	room -= len(r.hosts)
	for _, h := range r.hosts {
		t := h.current()
		if t == nil {
			lines = append(lines, fmt.Sprintf("  %s  %s", r.column(h.name), r.idle(h)))
			continue
		}
		lines = append(lines, r.row(t, now, width))
		if t.answer == "" || room <= 0 {
			continue
		}
		indent := strings.Repeat(" ", r.names+6)
		answer := prose.Lines(t.answer, max(width-len(indent), 20), "")
		for _, line := range answer[:min(len(answer), room, 3)] {
			lines = append(lines, indent+strings.TrimSpace(line))
			room--
		}
	}
	return lines
}

// busyHosts has the hosts that work, as many as there is room for.
func (r *runState) busyHosts(now time.Time, width, room int) []string {
	var lines []string
	busy := r.busy()
	more := 0
	if len(busy) > room {
		more = len(busy) - (room - 1)
		busy = busy[:room-1]
	}
	for _, t := range busy {
		lines = append(lines, r.row(t, now, width))
	}
	if more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more at work", more))
	}
	return lines
}

// row is a host, what it does, and for how long.
func (r *runState) row(t *taskState, now time.Time, width int) string {
	return activityRow(r.column(t.Host), t.activity(), now.Sub(t.since), width)
}

// activityRow is a line of a view: a name, what is done there, and for how long.
func activityRow(name, does string, since time.Duration, width int) string {
	took := fmt.Sprintf("%4.0fs", since.Seconds())
	what := fmt.Sprintf("  %s  %s", name, does)
	room := max(width-len(took)-1, 1)
	if text.StringWidth(what) > room {
		what = text.Trim(what, room-3) + "..."
	}
	return text.Pad(what, room, ' ') + " " + took
}

func (t *taskState) activity() string {
	if t.waits {
		return taskName(t.Task) + ": waits until " + t.step
	}
	return taskName(t.Task) + ": " + t.step
}

func (r *runState) column(host string) string { return column(host, r.names) }

func column(name string, width int) string { return text.Pad(text.Trim(name, width), width, ' ') }

// idle says why a host does nothing.
func (r *runState) idle(h *hostState) string {
	for _, t := range h.tasks {
		if t.err != nil {
			return "failed: " + taskName(t.Task)
		}
	}
	switch n := len(h.turnAfter); {
	case n == 1:
		return "waiting for its turn to restart services, after " + h.turnAfter[0]
	case n > 1:
		return fmt.Sprintf("waiting for its turn to restart services, after %d hosts", n)
	}
	for _, t := range h.tasks {
		if n := r.blocker(t); n != nil {
			return fmt.Sprintf("waiting for %s: %s", n.Host, taskName(n.Task))
		}
	}
	return "done"
}

// blocker is the task that t waits for in the end: one that is under way, that
// failed, or whose turn has not come. It is nil for a task that waits for none.
func (r *runState) blocker(t *taskState) *taskState {
	if t.done {
		return nil
	}
	for _, id := range t.Needs {
		if n := r.tasks[id]; !n.done {
			return cmp.Or(r.blocker(n), n)
		}
	}
	return nil
}

// summary counts.
func (r *runState) summary(now time.Time) string {
	done, failed, busy := 0, 0, 0
	for _, h := range r.hosts {
		if h.current() != nil {
			busy++
		}
		for _, t := range h.tasks {
			if t.done {
				done++
			}
			if t.err != nil {
				failed++
			}
		}
	}
	line := fmt.Sprintf("%d of %s done", done, prose.Plural(len(r.tasks), "task"))
	if failed > 0 {
		line += fmt.Sprintf(", %d failed", failed)
	}
	return fmt.Sprintf("%s; %d of %s at work; %.0fs", line, busy, prose.Plural(len(r.hosts), "host"), now.Sub(r.begun).Seconds())
}

// brief describes the run in one line: how far it is, and the step that takes longest.
func (r *runState) brief() string {
	if r.stopping {
		return r.stoppingLine()
	}
	done := 0
	for _, t := range r.tasks {
		if t.done {
			done++
		}
	}
	text := fmt.Sprintf("%d/%d tasks", done, len(r.tasks))
	if busy := r.busy(); len(busy) > 0 {
		text += "; " + busy[0].Host + " " + busy[0].activity()
	}
	return text
}

// longest describes the steps that take longest, for a log.
func (r *runState) longest(now time.Time) []string {
	const most = 3
	var lines []string
	busy := r.busy()
	for _, t := range busy[:min(len(busy), most)] {
		lines = append(lines, t.logLine(now))
	}
	if more := len(busy) - most; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more at work", more))
	}
	return lines
}

// newReasons describes the first waits whose reasons a log does not have.
func (r *runState) newReasons(now time.Time) []string {
	const most = 3
	var lines []string
	for _, h := range r.hosts {
		for _, t := range h.tasks {
			if t.running && t.answer != "" && t.answer != t.logged && now.Sub(t.since) >= briefSilence && len(lines) < most {
				lines = append(lines, t.logLine(now))
			}
		}
	}
	return lines
}

func (t *taskState) logLine(now time.Time) string {
	t.logged = t.answer
	line := fmt.Sprintf("%-12s %s, for %.0fs", t.Host, t.activity(), now.Sub(t.since).Seconds())
	if t.answer != "" {
		line += ": " + t.answer
	}
	return line
}
