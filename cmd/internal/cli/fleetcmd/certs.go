// SPDX-License-Identifier: Apache-2.0

package fleetcmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/accesscmd"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/daemon/renewal"
)

type fleetCertsOptions struct{ fleetFlags }

func newFleetCertsCommand() *cobra.Command {
	var o fleetCertsOptions
	cmd := &cobra.Command{
		Use: "certs [PATH...]", Short: "Show which certificates expire first",
		Example: "muster fleet certs clusters/",
		Long: "Show which certificate and which CA expire first in each cluster, and how many certificates are overdue " +
			"for renewal. `muster certs status` lists all certificates of one cluster.\n\n" +
			"The exit code is 0 if no renewal is overdue.",
		RunE: console.RunE(o.run),
	}
	o.add(cmd)
	session.AddBundle(cmd, &o.bundle)
	return cmd
}

func (o *fleetCertsOptions) run(ctx context.Context, s console.Streams, paths []string) error {
	all, err := askAll(ctx, s, &o.fleetFlags, paths, "certificates", session.Visits, func(ctx context.Context, c *cluster.Cluster) (*accesscmd.CertsReport, error) {
		hosts := session.Inspect(c).Certificates(ctx, c.Inventory.Names())
		return &accesscmd.CertsReport{Schema: "muster/certificates/v1", Cluster: c.Inventory.Cluster, Hosts: hosts, Rotation: cluster.RotationOf(hosts)}, accesscmd.NotRenewed(hosts, time.Now())
	})
	if err != nil {
		return err
	}
	return reportAll(ctx, s, &o.fleetFlags, "certs", all, printFleetCerts, "")
}

// printFleetCerts prints a row for each cluster.
func printFleetCerts(out io.Writer, all []fleet.Answer[accesscmd.CertsReport]) error {
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"CLUSTER", "FIRST TO EXPIRE", "IN", "FIRST CA IN", "LATE"})
	now := time.Now()
	for _, a := range all {
		if a.Value == nil {
			t.AppendRow(table.Row{a.Name, "-", "-", "-", "-"})
			continue
		}
		first, ca := table.Row{"-", "-"}, "-"
		var end, endOfCA time.Time
		late := 0
		for _, h := range a.Value.Hosts {
			late += len(h.Late(now))
			for _, c := range h.Certificates {
				switch {
				case c.Keeper == renewal.None && (endOfCA.IsZero() || c.Until.Before(endOfCA)):
					endOfCA, ca = c.Until, accesscmd.LeftText(c.Until.Sub(now))
				case c.Keeper != renewal.None && (end.IsZero() || c.Until.Before(end)):
					end, first = c.Until, table.Row{fmt.Sprintf("%s on %s", accesscmd.CertificateName(c), h.Host), accesscmd.LeftText(c.Until.Sub(now))}
				}
			}
		}
		t.AppendRow(append(append(table.Row{a.Name}, first...), ca, fmt.Sprint(late)))
	}
	t.Render()
	return nil
}
