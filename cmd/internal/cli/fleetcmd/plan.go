// SPDX-License-Identifier: Apache-2.0

package fleetcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/text/screen"
	"github.com/muster-project/muster/phases/preflight"
)

type fleetPlanOptions struct {
	fleetFlags
	goal cluster.Converge
}

func newFleetPlanCommand() *cobra.Command {
	var o fleetPlanOptions
	cmd := &cobra.Command{
		Use: "plan [PATH...]", Short: "Print how much apply would change, and change nothing",
		Example: "muster fleet plan clusters/",
		Long: "Show what `muster fleet apply` would do in each cluster: the number of steps with changes, of hosts that " +
			"restart services, and of nodes to drain. `muster plan` lists the steps for one cluster.",
		RunE: console.RunE(o.run),
	}
	o.add(cmd)
	session.AddBundle(cmd, &o.bundle)
	session.AddIgnore(cmd, &o.goal.Ignore)
	return cmd
}

func (o *fleetPlanOptions) run(ctx context.Context, s console.Streams, paths []string) error {
	clusters, err := o.clusters(paths)
	if err = errors.Join(err, cluster.ValidateChecks(o.goal.Ignore)); err != nil {
		return err
	}
	f, p, err := o.open(ctx, s, clusters, "plan", session.Reads)
	if err != nil {
		return err
	}
	o.goal.Drain.Timeout = cluster.DefaultDrainTimeout
	all := f.Preview(ctx, o.goal)
	p.Close()
	reportFindings(all)
	for i, a := range all {
		if a.Value != nil && a.Value.Absent != nil {
			all[i].Err = errors.Join(a.Err, &partialError{a.Value.Absent})
		}
	}
	return reportAll(ctx, s, &o.fleetFlags, "plan", all, func(out io.Writer, all []fleet.Answer[fleet.Preview]) error { return printPlans(out, all, nil) }, "with hosts that are not fit")
}

// reportFindings marks the errors that printPlans prints.
func reportFindings(all []fleet.Answer[fleet.Preview]) {
	for i, a := range all {
		if unfit, ok := errors.AsType[*cluster.UnfitError](a.Err); ok && a.Value != nil {
			all[i].Err = errors.Join(reported(unfit), errtree.Without(a.Err, unfit))
		}
	}
}

// partialError is why a plan lacks some hosts.
type partialError struct{ absent error }

func (e *partialError) Error() string { return "left out: " + screen.Line(e.absent.Error()) }

// Unwrap gives it the exit code of hosts that were left out.
func (e *partialError) Unwrap() error { return &cluster.LeftOutError{} }

// printPlans prints a row for each cluster, with its wave if waves has any, and below them what else is to be known.
func printPlans(out io.Writer, all []fleet.Answer[fleet.Preview], waves map[string]string) error {
	t := console.NewTable(out)
	row := func(name, wave string, cells ...any) table.Row {
		if waves == nil {
			return append(table.Row{name}, cells...)
		}
		return append(table.Row{name, wave}, cells...)
	}
	t.AppendHeader(row("CLUSTER", "WAVE", "KUBERNETES", "CHANGES", "RESTARTS", "DRAINS"))
	var findings []preflight.Finding
	var below strings.Builder
	for _, a := range all {
		wave := waves[a.File]
		if wave == "" {
			wave = "-"
		}
		if a.Value == nil {
			t.AppendRow(row(a.Name, wave, "-", "unknown", "-", "-"))
			continue
		}
		p := a.Value
		t.AppendRow(row(a.Name, wave, p.Version, numberOr(p.Changes(), "none"), numberOr(len(p.Restarts), "-"), numberOr(len(p.Drains), "-")))
		findings = append(findings, ofCluster(a.Name, render.Unfit(a.Err))...)
		if away := p.Applied.TakesAway(); len(away) > 0 {
			below.WriteString(prose.Wrap("", a.Name+": its inventory takes away: "+strings.Join(away, "; ")))
		}
		if p.Question != "" {
			question := cluster.Question{Text: a.Name + ": " + p.Question, Losses: p.Losses}
			for line := range strings.Lines(question.String()) {
				below.WriteString(prose.Wrap("", line))
			}
		}
	}
	t.Render()
	if below.Len() > 0 {
		fmt.Fprintln(out, "\n"+strings.TrimSuffix(below.String(), "\n"))
	}
	if len(findings) > 0 {
		fmt.Fprintln(out)
	}
	return render.Findings(out, findings)
}

func numberOr(n int, none string) string {
	if n == 0 {
		return none
	}
	return fmt.Sprint(n)
}
