// SPDX-License-Identifier: Apache-2.0

package main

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
	"github.com/muster-project/muster/fleet"
)

func newFleetVulnerabilitiesCommand(s streams) *cobra.Command {
	var flags fleetFlags
	var database string
	cmd := &cobra.Command{
		Use: "vulnerabilities [PATH...]", Short: "Show which clusters have known vulnerabilities",
		Long: "Shows for each cluster how many known vulnerabilities its installed programs have, and how many of them `muster apply` removes with the present bundle. " +
			"`muster vulnerabilities` describes those of a cluster.\n\n" +
			"The exit code is 0 if there are none, and all hosts have listed their programs.",
		RunE: func(cmd *cobra.Command, paths []string) error {
			clusters, err := flags.clusters(paths)
			if err != nil {
				return err
			}
			p := newFleetProgress(cmd.Context(), s, "vulnerabilities", len(clusters))
			all := askAll(cmd.Context(), &flags, clusters, p, func(ctx context.Context, c fleet.Cluster) (*cluster.Vulnerabilities, error) {
				one, err := flags.openGuest(c, p)
				if err != nil {
					return nil, err
				}
				defer one.close()
				v, err := one.Vulnerabilities(ctx, database, one.Names())
				if err != nil {
					return nil, err
				}
				if err := vulnerable(v); err != nil {
					return &v, reportedError{err}
				}
				return &v, nil
			})
			return reportAll(cmd.Context(), s, &flags, "vulnerabilities", all, printFleetVulnerabilities, "vulnerable, or not known")
		},
	}
	flags.add(cmd)
	addBundle(cmd, &flags.bundle)
	addDatabase(cmd, &database)
	return cmd
}

// printFleetVulnerabilities prints a row for each cluster, and then the clusters of each vulnerability.
func printFleetVulnerabilities(out io.Writer, all []answer[cluster.Vulnerabilities]) error {
	t := newTable(out)
	t.AppendHeader(table.Row{"CLUSTER", "VULNERABILITIES", "REMOVED BY APPLY", "UNKNOWN HOSTS"})
	clusters := make(map[string][]string) // by vulnerability
	for _, a := range all {
		if a.value == nil {
			t.AppendRow(table.Row{a.Name, "-", "-", "-"})
			continue
		}
		found, stay := make(map[string]bool), make(map[string]bool)
		for _, v := range a.value.Found {
			if !found[v.ID] {
				title := v.ID + " (" + v.Summary + ")"
				found[v.ID], clusters[title] = true, append(clusters[title], a.Name)
			}
			if slices.ContainsFunc(v.Programs, func(p cluster.VulnerableProgram) bool { return p.Bundle != cluster.BundleFixed }) {
				stay[v.ID] = true
			}
		}
		t.AppendRow(table.Row{a.Name, fmt.Sprint(len(found)), fmt.Sprint(len(found) - len(stay)), fmt.Sprint(len(a.value.Unknown))})
	}
	t.Render()
	text := ""
	for _, title := range slices.Sorted(maps.Keys(clusters)) {
		text += wrap("", title+": "+strings.Join(clusters[title], ", "))
	}
	if text == "" {
		return nil
	}
	_, err := io.WriteString(out, "\n"+text)
	return err
}
