// SPDX-License-Identifier: Apache-2.0

package fleetcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/cmd/internal/cli/statuscmd"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/phases/preflight"
)

type fleetCheckOptions struct {
	fleetFlags
	ignore []string
}

func newFleetCheckCommand() *cobra.Command {
	var o fleetCheckOptions
	cmd := &cobra.Command{
		Use: "check [PATH...]", Short: "Validate the inventories, and check their hosts",
		Example: "muster fleet check clusters/",
		Long: "Validate all inventories, and report clusters that share a name or a machine. For the clusters " +
			"without such errors, muster then checks the hosts as `muster check` does.\n\n" +
			"The exit code is 2 if a host fails a check, and 3 if an inventory has errors.",
		RunE: console.RunE(o.run),
	}
	o.add(cmd)
	session.AddBundle(cmd, &o.bundle)
	session.AddIgnore(cmd, &o.ignore)
	return cmd
}

func (o *fleetCheckOptions) run(ctx context.Context, s console.Streams, paths []string) error {
	if err := cluster.ValidateChecks(o.ignore); err != nil {
		return err
	}
	all, err := askAll(ctx, s, &o.fleetFlags, paths, "check", session.Reads, func(ctx context.Context, c *cluster.Cluster) (*statuscmd.CheckJSON, error) {
		have, findings, err := c.Check(ctx, nil, o.ignore...)
		if err != nil {
			return nil, err
		}
		err = have.Unreachable(c.Inventory.Names()...)
		if n := preflight.Errors(findings); n > 0 {
			err = errors.Join(err, reported(&exit.PreflightError{Errors: n}))
		}
		result := statuscmd.NewCheckJSON(len(have.Facts), findings)
		result.Issues = have.Issues
		return &result, err
	})
	if err != nil {
		return err
	}
	return reportAll(ctx, s, &o.fleetFlags, "check", all, printFleetCheck, "with hosts that are not fit")
}

// printFleetCheck prints a row for each cluster, and below them the findings of all.
func printFleetCheck(out io.Writer, all []fleet.Answer[statuscmd.CheckJSON]) error {
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"CLUSTER", "HOSTS", "ERRORS", "WARNINGS"})
	var findings []preflight.Finding
	for _, a := range all {
		if a.Value == nil {
			t.AppendRow(table.Row{a.Name, "-", "-", "-"})
			continue
		}
		errors := preflight.Errors(a.Value.Findings)
		t.AppendRow(table.Row{a.Name, fmt.Sprintf("%d of %d", a.Value.Hosts, len(a.Inventory.Hosts)), fmt.Sprint(errors), fmt.Sprint(len(a.Value.Findings) - errors)})
		findings = append(findings, ofCluster(a.Name, a.Value.Findings)...)
	}
	t.Render()
	if len(findings) == 0 {
		return nil
	}
	fmt.Fprintln(out)
	return render.Findings(out, findings)
}

// ofCluster returns findings with the name of the cluster before that of the host.
func ofCluster(name string, findings []preflight.Finding) []preflight.Finding {
	findings = slices.Clone(findings)
	for i := range findings {
		findings[i].Host = name + "/" + findings[i].Host
	}
	return findings
}
