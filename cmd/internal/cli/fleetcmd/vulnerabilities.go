// SPDX-License-Identifier: Apache-2.0

package fleetcmd

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/cmd/internal/cli/statuscmd"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/text/prose"
)

type fleetVulnerabilitiesOptions struct {
	fleetFlags
	database string
}

func newFleetVulnerabilitiesCommand() *cobra.Command {
	var o fleetVulnerabilitiesOptions
	cmd := &cobra.Command{
		Use: "vulnerabilities [PATH...]", Short: "Show which clusters have known vulnerabilities",
		Example: "muster fleet vulnerabilities clusters/",
		Long: "Show how many known vulnerabilities the installed binaries of each cluster have, and how many of them `muster apply` " +
			"would fix with the current bundle. `muster vulnerabilities` shows the details for one cluster.\n\n" +
			"The exit code is 0 if every host reported its binaries and no vulnerability was found.",
		RunE: console.RunE(o.run),
	}
	o.add(cmd)
	session.AddBundle(cmd, &o.bundle)
	statuscmd.AddDatabase(cmd, &o.database)
	return cmd
}

func (o *fleetVulnerabilitiesOptions) run(ctx context.Context, s console.Streams, paths []string) error {
	all, err := askAll(ctx, s, &o.fleetFlags, paths, "vulnerabilities", session.Visits, func(ctx context.Context, c *cluster.Cluster) (*inspect.Vulnerabilities, error) {
		v, err := session.Inspect(c).Vulnerabilities(ctx, o.database, c.Inventory.Names())
		if err != nil {
			return nil, err
		}
		return &v, reported(statuscmd.Vulnerable(v))
	})
	if err != nil {
		return err
	}
	return reportAll(ctx, s, &o.fleetFlags, "vulnerabilities", all, printFleetVulnerabilities, "vulnerable, or not known")
}

// printFleetVulnerabilities prints a row for each cluster, and then the clusters of each vulnerability.
func printFleetVulnerabilities(out io.Writer, all []fleet.Answer[inspect.Vulnerabilities]) error {
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"CLUSTER", "VULNERABILITIES", "REMOVED BY APPLY", "UNKNOWN HOSTS"})
	clusters := make(map[string][]string) // by vulnerability
	for _, a := range all {
		if a.Value == nil {
			t.AppendRow(table.Row{a.Name, "-", "-", "-"})
			continue
		}
		found, stay := make(map[string]bool), make(map[string]bool)
		for _, v := range a.Value.Found {
			if !found[v.ID] {
				title := v.ID + " (" + v.Summary + ")"
				found[v.ID], clusters[title] = true, append(clusters[title], a.Name)
			}
			if slices.ContainsFunc(v.Programs, func(p inspect.VulnerableProgram) bool { return p.Bundle != inspect.BundleFixed }) {
				stay[v.ID] = true
			}
		}
		t.AppendRow(table.Row{a.Name, fmt.Sprint(len(found)), fmt.Sprint(len(found) - len(stay)), fmt.Sprint(len(a.Value.Unknown))})
	}
	t.Render()
	text := ""
	for _, title := range slices.Sorted(maps.Keys(clusters)) {
		text += prose.Wrap("", title+": "+strings.Join(clusters[title], ", "))
	}
	if text == "" {
		return nil
	}
	_, err := io.WriteString(out, "\n"+text)
	return err
}
