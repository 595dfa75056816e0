// SPDX-License-Identifier: Apache-2.0

package render

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/plan"
)

// Limits of what is printed of a plan. `muster plan HOST` and -o json have the rest.
const (
	mostEqualTasks     = 3  // more are printed as one
	mostDifferences    = 3  // of one step of such tasks
	mostDifferingLines = 60 // of one difference
)

// Changes returns the steps of a check that would change something, with their differences, and with unknown
// also those whose state could not be read. Lines other than those of files are folded; see prose.Fold.
func Changes(r plan.Report, unknown bool, columns int) string {
	d := description{shown: make(map[string]plan.ID), columns: columns}
	for _, equal := range equalTasks(r.Tasks, unknown) {
		if len(equal) > mostEqualTasks {
			d.tasks(equal)
			continue
		}
		for i := range equal {
			d.tasks(equal[i : i+1])
		}
	}
	return d.String()
}

// equalTasks groups tasks whose changes differ only in the name of their host.
func equalTasks(tasks []plan.TaskReport, unknown bool) [][]plan.TaskReport {
	var groups [][]plan.TaskReport
	index := make(map[string]int)
	for _, t := range tasks {
		t.Pending = slices.DeleteFunc(slices.Clone(t.Pending), func(e step.Event) bool { return e.State == step.Unknown && !unknown })
		if len(t.Pending) == 0 {
			continue
		}
		key := t.Task.Phase + "/" + t.Task.Part
		for _, e := range t.Pending {
			key += "\n" + e.Text
		}
		key = fmt.Sprint(len(t.Pending), anyHost(t, key))
		if _, known := index[key]; !known {
			index[key], groups = len(groups), append(groups, nil)
		}
		groups[index[key]] = append(groups[index[key]], t)
	}
	return groups
}

func anyHost(t plan.TaskReport, text string) string {
	return strings.ReplaceAll(text, t.Task.About(), "\x00")
}

// description is the text of a plan's changes.
type description struct {
	strings.Builder
	shown   map[string]plan.ID // the first task with a difference, by its signature
	columns int                // see prose.Fold
}

// tasks adds tasks with equal steps as one.
func (d *description) tasks(equal []plan.TaskReport) {
	first := equal[0]
	title := string(first.Task.ID())
	about := hostsOf(equal, plan.Task.About)
	if len(about) > 1 {
		title += ", and the same for " + prose.ShortList(about[1:])
	}
	if len(about) < len(equal) { // several hosts do it for the same one
		title += ", on " + prose.ShortList(hostsOf(equal, func(t plan.Task) string { return t.Host }))
	}
	fmt.Fprintln(d, prose.Fold(title, d.columns))
	for i, e := range first.Pending {
		if e.State == step.Unknown {
			e.Text += " (not checked)"
		}
		fmt.Fprintln(d, prose.Fold("  + "+e.Text, d.columns))
		d.differences(equal, i)
	}
}

// hostsOf returns a host of each task, without repeats.
func hostsOf(tasks []plan.TaskReport, host func(plan.Task) string) []string {
	var hosts []string
	seen := make(map[string]bool)
	for _, t := range tasks {
		if name := host(t.Task); !seen[name] {
			seen[name], hosts = true, append(hosts, name)
		}
	}
	return hosts
}

// differences adds those of one step of equal tasks.
func (d *description) differences(equal []plan.TaskReport, i int) {
	var order []string
	bySignature := make(map[string][]plan.TaskReport)
	for _, t := range equal {
		if s := signature(t, t.Pending[i]); s != "" {
			if bySignature[s] == nil {
				order = append(order, s)
			}
			bySignature[s] = append(bySignature[s], t)
		}
	}
	for _, s := range order[:min(len(order), mostDifferences)] {
		tasks := bySignature[s]
		if len(tasks) < len(equal) {
			fmt.Fprintf(d, "    on %s:\n", prose.ShortList(hostsOf(tasks, plan.Task.About)))
		}
		if before, shown := d.shown[s]; shown {
			fmt.Fprintf(d, "      (as in %s)\n", before)
			continue
		}
		d.shown[s] = tasks[0].Task.ID()
		d.lines(tasks[0].Pending[i].Difference)
	}
	if more := len(order) - mostDifferences; more > 0 {
		fmt.Fprintf(d, "    and %s, which `muster plan HOST` shows\n", prose.Plural(more, "other difference"))
	}
}

// signature returns the lines that a step adds or removes, or "" if it has no difference.
func signature(t plan.TaskReport, e step.Event) string {
	if e.Difference == "" {
		return ""
	}
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(e.Difference)), func(line string) bool { return line[0] == ' ' || line[0] == '@' })
	return anyHost(t, e.Text+"\n"+strings.Join(lines, ""))
}

func (d *description) lines(difference string) {
	lines := strings.Split(strings.TrimSuffix(difference, "\n"), "\n")
	for _, line := range lines[:min(len(lines), mostDifferingLines)] {
		fmt.Fprintln(d, strings.TrimRight("      "+line, " "))
	}
	if more := len(lines) - mostDifferingLines; more > 0 {
		fmt.Fprintf(d, "      (%s; -o json has up to 16 KiB)\n", prose.Plural(more, "more line"))
	}
}

// Plan prints what a plan would change.
func Plan(out io.Writer, r plan.Report) error {
	changes := cluster.Summarize(r).Changes()
	if changes == 0 {
		return console.Streams{Out: out}.Resultf("Everything is as the inventory says: %d steps checked, nothing would change.", r.Unchanged)
	}
	_, err := fmt.Fprintf(out, "%s%s would change something, %d would not.\n", Changes(r, true, console.Columns(out)), prose.Plural(changes, "step"), r.Unchanged)
	return err
}
