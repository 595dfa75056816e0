// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/screen"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/phases/preflight"
)

func newFleetPlanCommand(s streams) *cobra.Command {
	var flags fleetFlags
	var goal cluster.Converge
	cmd := &cobra.Command{
		Use: "plan [PATH...]", Short: "Print how much apply would change, and change nothing",
		Long: "Prints for each cluster how many steps `muster fleet apply` would change, on how many hosts it restarts services, and how many nodes it drains before. " +
			"`muster plan` lists the steps for one cluster.",
		RunE: func(cmd *cobra.Command, paths []string) error {
			clusters, err := flags.clusters(paths)
			if err = errors.Join(err, known(goal.Ignore)); err != nil {
				return err
			}
			goal.Drain = leave.Drain{Timeout: drainTimeout}
			all := flags.plan(cmd.Context(), s, clusters, goal)
			for i, a := range all {
				if a.value != nil && a.value.absent != nil {
					all[i].err = errors.Join(a.err, &partialError{a.value.absent})
				}
			}
			return reportAll(cmd.Context(), s, &flags, "plan", all, func(out io.Writer, all []answer[clusterPlan]) error { return printPlans(out, all, nil) }, "with hosts that are not fit")
		},
	}
	flags.add(cmd)
	addBundle(cmd, &flags.bundle)
	cmd.Flags().StringSliceVar(&goal.Ignore, "ignore", nil, "checks whose errors only warn")
	return cmd
}

// partialError is why a plan lacks some hosts.
type partialError struct{ absent error }

func (e *partialError) Error() string { return "left out: " + screen.Line(e.absent.Error()) }

// Unwrap gives it the exit code of hosts that were left out.
func (e *partialError) Unwrap() error { return &cluster.LeftOutError{} }

// clusterPlan is what apply would change in a cluster.
type clusterPlan struct {
	planJSON
	version   string              // of Kubernetes, also the present one if that changes
	loses     string              // cluster.Reinstalls
	absent    error               // of hosts that could not be reached
	findings  []preflight.Finding // that keep apply from beginning
	backupKey bool                // whether backups need a key of this operator
}

// plan returns what apply would change in each cluster.
func (f *fleetFlags) plan(ctx context.Context, s streams, clusters []fleet.Cluster, g cluster.Converge) []answer[clusterPlan] {
	p := newFleetProgress(ctx, s, "plan", len(clusters))
	return askAll(ctx, f, clusters, p, func(ctx context.Context, c fleet.Cluster) (*clusterPlan, error) {
		one, err := f.open(c, silent(), false, p)
		if err != nil {
			return nil, err
		}
		defer one.close()
		one.LeaveOut = cluster.Absent
		found, err := one.forecast(ctx, g)
		if err != nil {
			return nil, err
		}
		return one.summarize(found)
	})
}

// summarize returns a forecast without the state of the hosts, and what would keep apply from beginning.
func (s *session) summarize(f cluster.Forecast) (*clusterPlan, error) {
	p := &clusterPlan{planJSON: forecastJSON(f), version: s.Inventory.Kubernetes, findings: unfit(f.Obstacle), backupKey: s.BackupKey != "", loses: cluster.Reinstalls(f.Plan)}
	var from []string
	for _, server := range f.State.APIServers {
		if server.Version != s.Inventory.Kubernetes {
			from = append(from, server.Version)
		}
	}
	if len(from) > 0 {
		p.version = slices.Min(from) + " to " + p.version
	}
	p.absent = f.State.Unreachable(slices.Sorted(maps.Keys(f.State.LeftOut))...)
	if n := preflight.Errors(p.findings); n > 0 {
		return p, reportedError{&preflightError{errors: n}}
	}
	return p, f.Obstacle
}

// printPlans prints a row for each cluster, with its wave if waves has any, and below them what else is to be known.
func printPlans(out io.Writer, all []answer[clusterPlan], waves map[string]string) error {
	t := newTable(out)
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
		if a.value == nil {
			t.AppendRow(row(a.Name, wave, "-", "unknown", "-", "-"))
			continue
		}
		p := a.value
		t.AppendRow(row(a.Name, wave, p.version, numberOr(p.changes(), "none"), numberOr(len(p.Restarts), "-"), numberOr(len(p.Drains), "-")))
		findings = append(findings, ofCluster(a.Name, p.findings)...)
		if away := p.Applied.TakesAway(); len(away) > 0 {
			below.WriteString(wrap("", a.Name+": its inventory takes away: "+strings.Join(away, "; ")))
		}
		if p.loses != "" {
			below.WriteString(wrap("", a.Name+": "+p.loses))
		}
	}
	t.Render()
	if below.Len() > 0 {
		fmt.Fprintln(out, "\n"+strings.TrimSuffix(below.String(), "\n"))
	}
	if len(findings) > 0 {
		fmt.Fprintln(out)
	}
	return printFindings(out, findings)
}

func numberOr(n int, none string) string {
	if n == 0 {
		return none
	}
	return fmt.Sprint(n)
}
