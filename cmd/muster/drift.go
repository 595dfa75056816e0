// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/atomicfile"
	"github.com/muster-project/muster/internal/metrics"
	"github.com/muster-project/muster/internal/prose"
	"github.com/muster-project/muster/internal/screen"
	"github.com/muster-project/muster/phases/leave"
)

const driftCodes = "The exit code is 7 if there is drift, 6 if none was found but not all could be checked, and 4 if no host answers."

func addMetrics(cmd *cobra.Command, path *string) {
	cmd.Flags().StringVar(path, "metrics", "", "also write metrics for the textfile collector of node_exporter to this `file`")
}

type driftOptions struct {
	clusterFlags
	metricsFile string
}

func newDriftCommand() *cobra.Command {
	var o driftOptions
	cmd := &cobra.Command{
		Use: "drift", Short: "Report differences from the inventory, for a timer",
		Example: "muster drift --metrics muster.prom",
		Long:    "Compares all hosts with the inventory, as `muster plan` does, and changes none of them. " + driftCodes,
		Args:    cobra.NoArgs,
		RunE:    o.runE(visits, o.run),
	}
	o.add(cmd)
	addOutput(cmd, &o.output)
	addMetrics(cmd, &o.metricsFile)
	return cmd
}

func (o *driftOptions) run(ctx context.Context, c *session, _ []string) error {
	d, err := findDrift(ctx, c.Cluster)
	if ctx.Err() != nil {
		return err
	}
	written := writeDriftMetrics(o.metricsFile, []cluster.Drift{d.Drift})
	if err != nil {
		return errors.Join(err, written)
	}
	return errors.Join(printAs(c.out, o.output, d, printDrift), written, d.Err())
}

// driftJSON is what `muster drift -o json` prints.
type driftJSON struct {
	Schema string `json:"schema"`
	cluster.Drift
}

// findDrift compares a cluster with its inventory.
func findDrift(ctx context.Context, c *cluster.Cluster) (driftJSON, error) {
	d, err := c.Drift(ctx, cluster.Converge{Drain: leave.Drain{Timeout: cluster.DefaultDrainTimeout}})
	return driftJSON{"muster/drift/v1", d}, err
}

func printDrift(out io.Writer, d driftJSON) error {
	var text strings.Builder
	planned := make(map[string]bool)
	for _, t := range d.Report.Tasks {
		planned[t.Task.About()] = true
	}
	text.WriteString(describeChanges(d.Report, false, columnsOf(out)))
	others := make(map[string][]string) // hosts by what is to be said of them
	for _, name := range slices.Sorted(maps.Keys(d.Drifted)) {
		if !planned[name] {
			others[d.Drifted[name][0]] = append(others[d.Drifted[name][0]], name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(d.Unknown)) {
		reason := "not checked: " + screen.Line(d.Unknown[name])
		others[reason] = append(others[reason], name)
	}
	for _, what := range slices.Sorted(maps.Keys(others)) {
		fmt.Fprintln(&text, prose.Fold(cluster.ShortList(others[what])+": "+what, columnsOf(out)))
	}
	if d.Err() == nil {
		fmt.Fprintf(&text, "No drift: %d steps on %s are as the inventory says.\n", d.Report.Unchanged, prose.Plural(d.Hosts, "host"))
	}
	_, err := io.WriteString(out, text.String())
	return err
}

// writeDriftMetrics replaces the file at path, unless that is empty. It refuses a file with other content.
func writeDriftMetrics(path string, all []cluster.Drift) error {
	if path == "" {
		return nil
	}
	if old, _ := os.ReadFile(path); len(old) > 0 && !bytes.HasPrefix(old, []byte("# HELP muster_drift_")) {
		return fmt.Errorf("%s exists and has no metrics of muster drift, so it is not overwritten: choose another name", path)
	}
	gauges := []metrics.Gauge{
		{Name: "muster_drift_hosts", Help: "Hosts that differ from the inventory."},
		{Name: "muster_drift_unchecked_hosts", Help: "Hosts that could not be compared completely."},
		{Name: "muster_drift_check_timestamp_seconds", Help: "When the comparison began."},
		{Name: "muster_drift_steps", Help: "Differences of a host that has any."},
	}
	for _, d := range all {
		for i, value := range []int64{int64(len(d.Drifted)), int64(len(d.Unknown)), d.Time.Unix()} {
			gauges[i].Samples = append(gauges[i].Samples, metrics.Sample{Labels: map[string]string{"cluster": d.Cluster}, Value: float64(value)})
		}
		steps := &gauges[len(gauges)-1]
		for _, name := range slices.Sorted(maps.Keys(d.Drifted)) {
			steps.Samples = append(steps.Samples, metrics.Sample{Labels: map[string]string{"cluster": d.Cluster, "host": name}, Value: float64(len(d.Drifted[name]))})
		}
	}
	if err := atomicfile.Write(path, 0o644, metrics.Text(gauges...)); err != nil {
		return fmt.Errorf("write the metrics: %w", err)
	}
	return nil
}

type fleetDriftOptions struct {
	fleetFlags
	metricsFile string
}

func newFleetDriftCommand() *cobra.Command {
	var o fleetDriftOptions
	cmd := &cobra.Command{
		Use: "drift [PATH...]", Short: "Compare the clusters with their inventories, for a timer",
		Example: "muster fleet drift clusters/ --metrics muster.prom",
		Long:    "Runs `muster drift` for each cluster. " + driftCodes,
		RunE:    runE(o.run),
	}
	o.add(cmd)
	addBundle(cmd, &o.bundle)
	addMetrics(cmd, &o.metricsFile)
	return cmd
}

func (o *fleetDriftOptions) run(ctx context.Context, s streams, paths []string) error {
	all, err := askAll(ctx, s, &o.fleetFlags, paths, "drift", visits, func(ctx context.Context, c *cluster.Cluster) (*driftJSON, error) {
		d, err := findDrift(ctx, c)
		return &d, cmp.Or(err, reported(d.Err()))
	})
	if err != nil {
		return err
	}
	return errors.Join(reportAll(ctx, s, &o.fleetFlags, "drift", all, printDrifts, "with drift, or not checked completely"), writeDriftMetrics(o.metricsFile, drifts(all)))
}

// drifts returns the results of a fleet. All hosts of a cluster without one are unknown; if its inventory cannot be
// read, the file stands for them.
func drifts(all []fleet.Answer[driftJSON]) []cluster.Drift {
	var found []cluster.Drift
	for _, a := range all {
		if a.Value != nil {
			found = append(found, a.Value.Drift)
			continue
		}
		if slices.ContainsFunc(found, func(d cluster.Drift) bool { return d.Cluster == a.Name }) {
			continue // two files with one name: node_exporter refuses a series that is there twice
		}
		d := cluster.Drift{Cluster: a.Name, Time: time.Now(), Unknown: make(map[string]string)}
		for _, h := range a.Inventory.Hosts {
			d.Unknown[h.Name] = ""
		}
		if len(d.Unknown) == 0 {
			d.Unknown[a.File] = ""
		}
		found = append(found, d)
	}
	return found
}

func printDrifts(out io.Writer, all []fleet.Answer[driftJSON]) error {
	t := newTable(out)
	t.AppendHeader(table.Row{"CLUSTER", "DRIFTED", "NOT CHECKED"})
	for _, a := range all {
		if a.Value == nil {
			t.AppendRow(table.Row{a.Name, "-", "all"})
			continue
		}
		hosts := func(names []string) string {
			if len(names) == 0 {
				return "-"
			}
			return cluster.ShortList(names)
		}
		t.AppendRow(table.Row{a.Name, hosts(slices.Sorted(maps.Keys(a.Value.Drifted))), hosts(slices.Sorted(maps.Keys(a.Value.Unknown)))})
	}
	t.Render()
	return nil
}
