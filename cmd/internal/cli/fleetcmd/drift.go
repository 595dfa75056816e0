// SPDX-License-Identifier: Apache-2.0

package fleetcmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/cmd/internal/cli/statuscmd"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/text/prose"
)

type fleetDriftOptions struct {
	fleetFlags
	metricsFile string
}

func newFleetDriftCommand() *cobra.Command {
	var o fleetDriftOptions
	cmd := &cobra.Command{
		Use: "drift [PATH...]", Short: "Report drift in each cluster; suited to scheduled runs",
		Example: "muster fleet drift clusters/ --metrics muster.prom",
		Long:    "Run `muster drift` for each cluster.\n\n" + statuscmd.DriftCodes,
		RunE:    console.RunE(o.run),
	}
	o.add(cmd)
	session.AddBundle(cmd, &o.bundle)
	statuscmd.AddMetrics(cmd, &o.metricsFile)
	return cmd
}

func (o *fleetDriftOptions) run(ctx context.Context, s console.Streams, paths []string) error {
	all, err := askAll(ctx, s, &o.fleetFlags, paths, "drift", session.Visits, func(ctx context.Context, c *cluster.Cluster) (*statuscmd.DriftJSON, error) {
		d, err := statuscmd.FindDrift(ctx, c)
		return &d, cmp.Or(err, reported(d.Err()))
	})
	if err != nil {
		return err
	}
	return errors.Join(reportAll(ctx, s, &o.fleetFlags, "drift", all, printDrifts, "with drift, or not checked completely"), statuscmd.WriteDriftMetrics(o.metricsFile, drifts(all)))
}

// drifts returns the results of a fleet. All hosts of a cluster without one are unknown; if its inventory cannot be
// read, the file stands for them.
func drifts(all []fleet.Answer[statuscmd.DriftJSON]) []cluster.Drift {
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

func printDrifts(out io.Writer, all []fleet.Answer[statuscmd.DriftJSON]) error {
	t := console.NewTable(out)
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
			return prose.ShortList(names)
		}
		t.AppendRow(table.Row{a.Name, hosts(slices.Sorted(maps.Keys(a.Value.Drifted))), hosts(slices.Sorted(maps.Keys(a.Value.Unknown)))})
	}
	t.Render()
	return nil
}
