// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"context"
	"fmt"
	"slices"
	"strings"

	words "github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/plan/history"
)

// runs returns a source of records.
func runs(id string, read func(context.Context, Cluster) ([]history.Run, error)) source[partial[history.Run]] {
	return source[partial[history.Run]]{[]string{"history", id}, allHostsTime, func(ctx context.Context, c Cluster) (partial[history.Run], error) {
		all, err := read(ctx, c)
		found := partial[history.Run]{items: all}
		if err == nil || len(all) == 0 {
			return found, err
		}
		found.missing = errorLines(err)
		return found, nil
	}}
}

func outcome(run history.Run) cell {
	st, ok := map[history.Outcome]state{history.Succeeded: good, history.Failed: bad}[run.Outcome]
	if !ok {
		st = warn
	}
	return is(st, string(run.Outcome))
}

func runsPage(r *request) {
	r.ask(filter())
	all := runs("", func(ctx context.Context, c Cluster) ([]history.Run, error) { return c.History(ctx) })
	all.show(r, "History", func(s *section, found partial[history.Run]) {
		var rows [][]cell
		for _, run := range found.items {
			rows = append(rows, []cell{
				linked(date(run.Begun), r.to("run", "id", run.ID)), outcome(run), text(run.Operator), text(seconds(run.Seconds)), text(len(run.Hosts)), text(run.Changed), prose(run.Command),
				text(run.ID),
			})
		}
		r.table(s, "Begun, Outcome, Operator, Took, Hosts changed, Changes, Command, ID", rows, found.warn(s, "The hosts have no record of a run."))
	})
}

func runPage(r *request) {
	id := r.query.Get("id")
	r.Title = "Run " + id
	r.ask(filter())
	one := runs(id, func(ctx context.Context, c Cluster) ([]history.Run, error) { return c.Record(ctx, id) })
	one.show(r, "Summary", func(s *section, found partial[history.Run]) {
		found.warn(s, "")
		i := slices.IndexFunc(found.items, func(run history.Run) bool { return run.ID == id })
		if i < 0 {
			s.note(warn, "No host has returned a record of this run.")
			return
		}
		run := found.items[i]
		r.Title = clean(run.Command)
		s.tile("Outcome", outcome(run), "")
		s.tile("Begun", text(ago(run.Begun, s.at)), date(run.Begun))
		s.tile("Took", text(seconds(run.Seconds)), fmt.Sprintf("%d tasks", len(run.Tasks)))
		s.tile("Changes", text(run.Changed), words.ShortList(run.Hosts))
		s.tile("Operator", text(run.Operator), "muster "+run.Version)
		if run.Shortened {
			s.note(warn, "The record lacks some tasks, as its size is limited. The critical path may have been another one.")
		}
		failures(s, run)
		path := criticalPath(run.Tasks)
		r.gantt(r.section("Hosts and phases"), run, path)
		r.pathTable(path)
		r.taskTable(run)
	})
}

func failures(s *section, run history.Run) {
	failed := slices.DeleteFunc(slices.Clone(run.Tasks), func(t history.Task) bool { return t.Error == "" })
	for _, t := range failed[:min(len(failed), mostFindings)] {
		s.note(bad, string(t.ID)+" has failed", strings.Split(t.Error, "\n")...)
	}
	if more := len(failed) - mostFindings; more > 0 {
		s.note(bad, fmt.Sprintf("%d more have failed: the table of tasks has them", more))
	}
}

func (r *request) pathTable(path []leg) {
	var rows [][]cell
	for _, l := range path {
		rows = append(rows, []cell{is(taskState(l.Task), string(l.ID)), text(seconds(l.Begin)), text(seconds(l.Seconds)), {Text: l.after, Wide: true}})
	}
	r.table(r.section("Critical path"), "Task, Begins, Took, Waits for", rows, "No task has begun.")
}

func taskState(t history.Task) state {
	switch {
	case t.Error != "":
		return bad
	case t.Unfinished:
		return unknown
	}
	return plain
}

// taskTable adds the tasks that have failed, changed something, or not ended.
func (r *request) taskTable(run history.Run) {
	var rows [][]cell
	for _, t := range run.Tasks {
		if taskState(t) != plain || len(t.Changes) > 0 {
			what := cell{Text: strings.Join(t.Changes, "; "), Wide: true}
			if t.Error != "" {
				what = prose(t.Error)
			} else if t.Unfinished {
				what.Text = strings.TrimSuffix("has not ended: "+what.Text, ": ")
			}
			rows = append(rows, []cell{is(taskState(t), string(t.ID)), text(seconds(t.Begin)), text(seconds(t.Seconds)), what})
		}
	}
	r.table(r.section("Tasks with changes or errors"), "Task, Begins, Took, Changes or error", worstFirst(rows), "There are none.")
}

// seconds returns a time such as 0.4 s or 3 min 20 s.
func seconds(s float64) string {
	if s < 60 {
		return strings.TrimSuffix(fmt.Sprintf("%.1f", s), ".0") + " s"
	}
	return strings.TrimSuffix(fmt.Sprintf("%d min %d s", int(s)/60, int(s)%60), " 0 s")
}
