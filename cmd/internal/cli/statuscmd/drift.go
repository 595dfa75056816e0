// SPDX-License-Identifier: Apache-2.0

package statuscmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/metrics"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/text/screen"
	"github.com/muster-project/muster/phases/leave"
)

// DriftCodes is the help about exit codes.
const DriftCodes = "The exit code is 7 if there is drift, 6 if no drift was found but the check was incomplete, and 4 if no host answers."

// AddMetrics adds --metrics.
func AddMetrics(cmd *cobra.Command, path *string) {
	cmd.Flags().StringVar(path, "metrics", "", "also write metrics for the textfile collector of node_exporter to this `file`")
}

type driftOptions struct {
	session.Flags
	metricsFile string
}

// NewDriftCommand returns the command drift.
func NewDriftCommand() *cobra.Command {
	var o driftOptions
	cmd := &cobra.Command{
		Use: "drift", Short: "Report drift from the inventory; suited to scheduled runs",
		Example: "muster drift --metrics muster.prom",
		Long:    "Compare all hosts with the inventory, as `muster plan` does, without changing them. The hosts also probe their services, so that the report shows what the drift breaks.\n\n" + DriftCodes,
		Args:    cobra.NoArgs,
		RunE:    o.RunE(session.Visits, o.run),
	}
	o.Add(cmd)
	console.AddOutput(cmd, &o.Output)
	AddMetrics(cmd, &o.metricsFile)
	return cmd
}

func (o *driftOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	d, err := FindDrift(ctx, c.Cluster)
	if ctx.Err() != nil {
		return err
	}
	written := WriteDriftMetrics(o.metricsFile, []cluster.Drift{d.Drift})
	if err != nil {
		return errors.Join(err, written)
	}
	return errors.Join(console.PrintAs(c.Out, o.Output, d, printDrift), written, d.Err())
}

// DriftJSON is what `muster drift -o json` prints.
type DriftJSON struct {
	Schema string `json:"schema"`
	cluster.Drift
}

// FindDrift compares a cluster with its inventory.
func FindDrift(ctx context.Context, c *cluster.Cluster) (DriftJSON, error) {
	d, err := c.Drift(ctx, cluster.Converge{Drain: leave.Drain{Timeout: cluster.DefaultDrainTimeout}})
	return DriftJSON{"muster/drift/v1", d}, err
}

func printDrift(out io.Writer, d DriftJSON) error {
	var text strings.Builder
	planned := make(map[string]bool)
	for _, t := range d.Report.Tasks {
		planned[t.Task.About()] = true
	}
	text.WriteString(render.Changes(d.Report, false, console.Columns(out)))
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
		fmt.Fprintln(&text, prose.Fold(prose.ShortList(others[what])+": "+what, console.Columns(out)))
	}
	if d.Err() == nil {
		fmt.Fprintf(&text, "No drift: %d steps on %s are as the inventory says.\n", d.Report.Unchanged, prose.Plural(d.Hosts, "host"))
	}
	_, err := io.WriteString(out, text.String()+render.OtherIssues(d.Issues, fault.Drift))
	return err
}

// WriteDriftMetrics replaces the file at path, unless that is empty. It refuses a file with other content.
func WriteDriftMetrics(path string, all []cluster.Drift) error {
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
		{Name: "muster_drift_steps", Help: "Number of differences, for each host that has any."},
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
