// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/phases/preflight"
)

func newFleetCheckCommand(s streams) *cobra.Command {
	var flags fleetFlags
	var ignore []string
	cmd := &cobra.Command{
		Use: "check [PATH...]", Short: "Check the inventories, and that their hosts are fit",
		Long: "Reports all faults of the inventories, and clusters that share a name or a machine. The hosts of all others are checked as `muster check` does it.\n\n" +
			"The exit code is 2 if a host is not fit, and 3 if an inventory has faults.",
		RunE: func(cmd *cobra.Command, paths []string) error {
			clusters, err := flags.clusters(paths)
			if err = errors.Join(err, known(ignore)); err != nil {
				return err
			}
			p := newFleetProgress(cmd.Context(), s, "check", len(clusters))
			all := askAll(cmd.Context(), &flags, clusters, p, func(ctx context.Context, c fleet.Cluster) (*checkJSON, error) {
				one, err := flags.open(c, silent(), false, p)
				if err != nil {
					return nil, err
				}
				defer one.close()
				return one.judge(ctx, ignore)
			})
			return reportAll(cmd.Context(), s, &flags, "check", all, printFleetCheck, "with hosts that are not fit")
		},
	}
	flags.add(cmd)
	addBundle(cmd, &flags.bundle)
	cmd.Flags().StringSliceVar(&ignore, "ignore", nil, "checks whose errors only warn")
	return cmd
}

// judge checks all hosts of a cluster. Errors that are findings are reported ones.
func (s *session) judge(ctx context.Context, ignore []string) (*checkJSON, error) {
	have, err := s.inspect(ctx, s.Names())
	if err != nil {
		return nil, err
	}
	findings := s.Findings(have, s.Names(), ignore)
	report := newCheckJSON(len(have.Facts), findings)
	err = have.Unreachable(s.Names()...)
	if n := preflight.Errors(findings); n > 0 {
		err = errors.Join(err, reportedError{&preflightError{errors: n}})
	}
	return &report, err
}

// printFleetCheck prints a row for each cluster, and below them the findings of all.
func printFleetCheck(out io.Writer, all []answer[checkJSON]) error {
	t := newTable(out)
	t.AppendHeader(table.Row{"CLUSTER", "HOSTS", "ERRORS", "WARNINGS"})
	var findings []preflight.Finding
	for _, a := range all {
		if a.value == nil {
			t.AppendRow(table.Row{a.Name, "-", "-", "-"})
			continue
		}
		errors := preflight.Errors(a.value.Findings)
		t.AppendRow(table.Row{a.Name, fmt.Sprintf("%d of %d", a.value.Hosts, len(a.Inventory.Hosts)), fmt.Sprint(errors), fmt.Sprint(len(a.value.Findings) - errors)})
		findings = append(findings, ofCluster(a.Name, a.value.Findings)...)
	}
	t.Render()
	if len(findings) == 0 {
		return nil
	}
	fmt.Fprintln(out)
	return printFindings(out, findings)
}

// ofCluster returns findings with the name of the cluster before that of the host.
func ofCluster(name string, findings []preflight.Finding) []preflight.Finding {
	findings = slices.Clone(findings)
	for i := range findings {
		findings[i].Host = name + "/" + findings[i].Host
	}
	return findings
}
