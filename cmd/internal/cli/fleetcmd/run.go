// SPDX-License-Identifier: Apache-2.0

package fleetcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/cmd/internal/cli/progress"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/text/screen"
)

// fleetRun is a run of `muster fleet apply`, and the fleet.Events of its rollout.
type fleetRun struct {
	console.Streams
	flags *fleetApplyOptions
	fleet.Proposal
	logs     string // directory; empty if nothing changes
	progress *progress.Fleet
}

// rollout executes the waves, and reports how far each cluster is.
func (r *fleetRun) rollout(ctx context.Context) error {
	var clusters []fleet.Cluster
	for _, w := range r.Waves {
		clusters = append(clusters, w.Clusters...)
	}
	f, p, err := r.flags.open(ctx, r.Streams, clusters, "", session.Changes)
	if err != nil {
		return err
	}
	r.progress, f.Options.Confirm = p, r.confirm
	f.Follow = func(c fleet.Cluster, a fleet.Activity, work func(func(cluster.Event)) error) error {
		if a == fleet.Changing {
			return r.logged(ctx, c, work)
		}
		return p.Follow(c, a, work)
	}
	out := f.Apply(ctx, r.Proposal, r.flags.settle, r)
	r.progress.Close()
	if r.flags.output.Structured() {
		return errors.Join(console.Encode(r.Out, r.flags.output, r.json(out)), r.errors(ctx, out))
	}
	return errors.Join(printOutcome(r.Out, out), r.errors(ctx, out))
}

// confirm answers a question that the proposal has not shown.
func (r *fleetRun) confirm(_ context.Context, q cluster.Question) error {
	shown := func(a fleet.Answer[fleet.Preview]) bool { return a.Value != nil && a.Value.Question == q.Text }
	if r.flags.consent.Yes || q.Optional || slices.ContainsFunc(r.Previews, shown) {
		return nil
	}
	return fmt.Errorf("not confirmed: %s Run the same command again to review it", q.Text)
}

// logged does the work on a cluster with a log of its own.
func (r *fleetRun) logged(ctx context.Context, c fleet.Cluster, work func(func(cluster.Event)) error) error {
	file, err := os.OpenFile(r.log(c), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("write the log of the cluster: %w", err)
	}
	text := screen.New(file)
	log := progress.NewReporter(ctx, console.Streams{Out: text, Err: text}, "")
	if err = log.PrintFindings(r.progress.FollowChange(c, log, work)); err != nil {
		exit.Print(log.Streams, err)
	}
	return errors.Join(err, text.Flush(), file.Close())
}

// log returns the path of the log of a cluster.
func (r *fleetRun) log(c fleet.Cluster) string { return filepath.Join(r.logs, c.Name+".log") }

// Begins is explained at fleet.Events.
func (r *fleetRun) Begins(n int, w fleet.Wave) {
	name := fmt.Sprintf("wave %d of %d (%s)", n+1, len(r.Waves), w.Name)
	r.progress.Does(name)
	r.progress.Line(name + ": " + prose.ShortList(strings.Split(clusterNames(w.Clusters), ", ")))
}

// Ended is explained at fleet.Events.
func (r *fleetRun) Ended(one fleet.Result) {
	r.progress.Ended(one.State == fleet.Done)
	const longest = 100 // the end of the command has all of it
	switch {
	case one.State == fleet.Interrupted:
		r.progress.Line(fmt.Sprintf("%-12s interrupted", one.Cluster.Name))
	case one.Err != nil:
		r.progress.Line(fmt.Sprintf("%-12s %s: %s", one.Cluster.Name, strings.ToUpper(string(one.State)), text.Snip(screen.Line(one.Err.Error()), longest, "...")))
	case one.Changed > 0:
		r.progress.Line(fmt.Sprintf("%-12s done in %.1fs, %d changed", one.Cluster.Name, one.Took.Seconds(), one.Changed))
	}
}

// Settles is explained at fleet.Events.
func (r *fleetRun) Settles(next fleet.Wave) {
	r.progress.Does(fmt.Sprintf("wave %s begins at %s", next.Name, time.Now().Add(r.flags.settle).Format(time.TimeOnly)))
	r.progress.Line(fmt.Sprintf("all healthy; wave %s begins in %s if they stay healthy", next.Name, r.flags.settle))
}

// errors returns why the rollout has stopped, or nil.
func (r *fleetRun) errors(ctx context.Context, out fleet.Outcome) error {
	if out.Stopped == len(r.Waves) {
		return nil
	}
	var all fleetErrorList
	var failed []string
	for _, one := range out.In(fleet.Failed, fleet.Unhealthy) {
		all.add(one.Cluster.Name, one.Err, false)
		failed = append(failed, one.Cluster.Name)
	}
	stopped := r.stoppedText(out)
	if ctx.Err() != nil {
		return &fleetError{append(all.errs, &exit.InterruptedError{Text: stopped + below("next: run the same command again to resume")}), exit.Interrupted}
	}
	all.errs = append(all.errs, errors.New(stopped+below("next: correct the cause, and run the same command again: it continues with the clusters that are left. "+
		"--skip "+strings.Join(failed, ",")+" leaves out what has failed")))
	return all.error()
}

// stoppedText returns where the rollout has stopped, and how far all clusters are that are not done.
func (r *fleetRun) stoppedText(out fleet.Outcome) string {
	lines := fmt.Sprintf("the rollout has stopped in wave %d of %d (%s): %d of %s done", out.Stopped+1, len(r.Waves), r.Waves[out.Stopped].Name,
		len(out.In(fleet.Done)), prose.Plural(len(out.Results), "cluster"))
	for _, one := range out.In(fleet.Interrupted) {
		lines += below(one.Cluster.Name + ": " + exit.LastWord(one.Err))
	}
	var untouched []fleet.Cluster
	for _, one := range out.In(fleet.Untouched) {
		untouched = append(untouched, one.Cluster)
	}
	if len(untouched) > 0 {
		lines += below("untouched: " + clusterNames(untouched))
	}
	if entries, err := os.ReadDir(r.logs); err == nil && len(entries) > 0 {
		lines += "\n  logs: " + r.logs
	}
	return lines
}

// below returns a text for the lines below another one.
func below(line string) string { return "\n" + strings.TrimSuffix(prose.Wrap("  ", line), "\n") }

// hasLog reports whether a cluster was changed in this run.
func (r *fleetRun) hasLog(c fleet.Cluster) bool {
	_, err := os.Stat(r.log(c))
	return r.logs != "" && err == nil
}

// printOutcome prints how far each cluster is.
func printOutcome(out io.Writer, o fleet.Outcome) error {
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"CLUSTER", "WAVE", "STATE", "CHANGED", "TIME"})
	for _, one := range o.Results {
		took := "-"
		if one.Took > 0 {
			took = one.Took.Round(time.Second).String()
		}
		state := string(one.State)
		if one.Err != nil {
			state = strings.ToUpper(state)
		}
		t.AppendRow(table.Row{one.Cluster.Name, one.Wave, state, numberOr(one.Changed, "-"), took})
	}
	t.Render()
	return nil
}

// rolloutJSON is what `muster fleet apply -o json` prints.
type rolloutJSON struct {
	Schema   string              `json:"schema"` // muster/fleet-apply/v1
	Complete bool                `json:"complete"`
	Waves    []string            `json:"waves"`
	Clusters []rolloutResultJSON `json:"clusters"` // in the order of the waves
}

type rolloutResultJSON struct {
	Cluster  string            `json:"cluster"`
	File     string            `json:"file"`
	Labels   map[string]string `json:"labels"`
	Wave     string            `json:"wave"`
	State    fleet.State       `json:"state"`
	Changed  int               `json:"changed"` // steps
	Seconds  float64           `json:"seconds"`
	ExitCode int               `json:"exitCode"` // of `muster apply` for this cluster alone
	Error    string            `json:"error,omitempty"`
	Log      string            `json:"log,omitempty"`
}

func (r *fleetRun) json(out fleet.Outcome) rolloutJSON {
	doc := rolloutJSON{Schema: "muster/fleet-apply/v1", Complete: out.Stopped == len(r.Waves), Waves: []string{}, Clusters: []rolloutResultJSON{}}
	for _, w := range r.Waves {
		doc.Waves = append(doc.Waves, w.Name)
	}
	for _, one := range out.Results {
		c := one.Cluster
		row := rolloutResultJSON{
			Cluster: c.Name, File: c.File, Labels: labelsOf(c), Wave: one.Wave, State: one.State, Changed: one.Changed, Seconds: render.Seconds(one.Took),
		}
		if one.Err != nil {
			row.ExitCode, row.Error = exit.Code(one.Err), one.Err.Error()
		}
		if r.hasLog(c) {
			row.Log = r.log(c)
		}
		doc.Clusters = append(doc.Clusters, row)
	}
	return doc
}
