// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/plan/history"
)

func end(t history.Task) float64 { return t.Begin + t.Seconds }

// leg is a task on the critical path.
type leg struct {
	history.Task
	after string // what it has waited for
}

// slack is the time in seconds within which the runner starts a task that can start.
const slack = 0.1

// criticalPath returns the chain of tasks that has determined the length of a run. It goes back from the last one to
// end. Before each task is the last to end of those that it needs. If the task has begun later than that, it has waited for
// a slot of its lane or its host, which the record does not name: then it is the task that has ended right before.
func criticalPath(tasks []history.Task) []leg {
	byEnd := slices.SortedStableFunc(slices.Values(tasks), func(a, b history.Task) int { return cmp.Compare(end(a), end(b)) })
	index := map[history.TaskID]int{}
	for i, t := range byEnd {
		index[t.ID] = i
	}
	var path []leg
	seen := make([]bool, len(byEnd)) // a record with a circle must end, too
	for at := len(byEnd) - 1; at >= 0 && !seen[at]; {
		seen[at] = true
		t, before, after := byEnd[at], -1, ""
		for _, id := range t.Needs {
			if i, ok := index[id]; ok && i > before {
				before, after = i, string(id)
			}
		}
		if before < 0 && t.Begin > slack || before >= 0 && t.Begin-end(byEnd[before]) > slack {
			// Times are rounded, so the end may seem to follow the beginning.
			i, _ := slices.BinarySearchFunc(byEnd[:at], t.Begin+slack/10, func(other history.Task, limit float64) int { return cmp.Compare(end(other), limit) })
			if i > 0 && t.Begin-end(byEnd[i-1]) <= slack {
				before, after = i-1, "its turn, after "+string(byEnd[i-1].ID)
			}
		}
		path, at = append(path, leg{t, after}), before
	}
	slices.Reverse(path)
	return path
}

// chart is a Gantt chart. Positions are in percent of the run's time.
type chart struct {
	Ticks  []tick
	Legend []bar
	Rows   []chartRow
	pager
}

type tick struct{ X, Label string }

// chartRow has the tasks of a host, on as many lines as ran at the same time.
type chartRow struct {
	Host   cell
	Height int // pixels
	Bars   []bar
}

type bar struct {
	X, Width, Label, Title string
	Y, Colour              int
	Critical, Failed       bool
}

const (
	lineHeight = 20  // pixels
	mostBars   = 200 // of a host, which may have sent any number
	colours    = 12  // of static/style.css
)

// gantt adds the chart of a run. If its hosts need several pages, those with failures and on the critical path are first.
func (r *request) gantt(s *section, run history.Run, path []leg) {
	if len(run.Tasks) == 0 {
		s.note(plain, "No task has begun.")
		return
	}
	c := &chart{}
	total, critical, rank := 0.001, map[history.TaskID]bool{}, map[string]int{}
	for _, l := range path {
		critical[l.ID], rank[l.Host] = true, -1
	}
	var hosts []string
	byHost, colour := map[string][]history.Task{}, map[string]int{}
	for _, t := range slices.SortedStableFunc(slices.Values(run.Tasks), func(a, b history.Task) int { return cmp.Compare(a.Begin, b.Begin) }) {
		total = max(total, end(t))
		if _, ok := colour[t.Phase]; !ok {
			colour[t.Phase] = len(colour) % colours
			c.Legend = append(c.Legend, bar{Label: t.Phase, Colour: colour[t.Phase]})
		}
		if byHost[t.Host] == nil && strings.Contains(t.Host, strings.TrimSpace(r.query.Get("q"))) {
			hosts = append(hosts, t.Host)
		}
		byHost[t.Host] = append(byHost[t.Host], t)
		if t.Error != "" {
			rank[t.Host] = -2
		}
	}
	slices.Sort(hosts)
	if len(hosts) > pageRows {
		slices.SortStableFunc(hosts, func(a, b string) int { return rank[a] - rank[b] })
	}
	hosts, c.pager = paged(r, s, hosts)
	for _, host := range hosts {
		tasks := byHost[host]
		if len(tasks) > mostBars {
			s.note(warn, fmt.Sprintf("Of the %d tasks of %s, the chart has the first %d.", len(tasks), host, mostBars))
			tasks = tasks[:mostBars]
		}
		row := chartRow{Host: r.hostLink(host)}
		for i, line := range lines(tasks, total/500) {
			b := newBar(tasks[i], total)
			b.Y, b.Colour, b.Critical = line*lineHeight, colour[tasks[i].Phase], critical[tasks[i].ID]
			row.Bars, row.Height = append(row.Bars, b), max(row.Height, b.Y+lineHeight)
		}
		c.Rows = append(c.Rows, row)
	}
	c.Legend = c.Legend[:min(len(c.Legend), mostBars)]
	c.Ticks, s.Chart = ticks(total), c
}

// lines returns for each task the first line that is free at its beginning, or within some seconds of it. The tasks are
// sorted by that.
func lines(tasks []history.Task, within float64) []int {
	var all []int
	var ends []float64 // of the last task on each line
	for _, t := range tasks {
		line := slices.IndexFunc(ends, func(e float64) bool { return e <= t.Begin+within })
		if line < 0 {
			line, ends = len(ends), append(ends, 0)
		}
		ends[line], all = end(t), append(all, line)
	}
	return all
}

func newBar(t history.Task, total float64) bar {
	const narrowest, labelled = 0.003, 0.05 // of the chart
	b := bar{
		X: percent(min(t.Begin/total, 1-narrowest)), Width: percent(max(t.Seconds/total, narrowest)), Failed: t.Error != "",
		Title: fmt.Sprintf("%s: %s, from %s", t.ID, seconds(t.Seconds), seconds(t.Begin)),
	}
	if t.Seconds/total > labelled {
		b.Label = t.Phase
	}
	if b.Failed {
		b.Label, b.Title = "✕ "+b.Label, b.Title+", failed"
	} else if t.Unfinished {
		b.Label, b.Title = "? "+b.Label, b.Title+", has not ended"
	}
	return b
}

func percent(share float64) string { return fmt.Sprintf("%.2f%%", 100*min(max(share, 0), 1)) }

// ticks returns up to eight round times.
func ticks(total float64) []tick {
	const most = 8
	step := total / most
	for _, round := range []float64{0.1, 0.2, 0.5, 1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600} {
		if round >= step {
			step = round
			break
		}
	}
	var all []tick
	for i := 0.0; i < most && i*step < 0.95*total; i++ {
		all = append(all, tick{percent(i * step / total), seconds(i * step)})
	}
	return all
}
