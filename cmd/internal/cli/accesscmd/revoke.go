// SPDX-License-Identifier: Apache-2.0

package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/access"
)

// LoginsReport is what `muster certs logins -o json` prints.
type LoginsReport struct {
	Schema  string         `json:"schema"`
	Cluster string         `json:"cluster"`
	Logins  []access.Login `json:"logins"`
}

type loginsOptions struct{ session.Flags }

func newLoginsCommand() *cobra.Command {
	var o loginsOptions
	cmd := &cobra.Command{
		Use:     "logins",
		Short:   "List the certificates of people",
		Example: "muster certs logins",
		Long: "List the certificates that `muster kubeconfig` has issued and that have not expired.\n\n" +
			"A certificate with an unknown validity is not in the cluster's records, because an earlier release or another program has issued it. " +
			"It is listed as long as the audit logs show its use.",
		Args: cobra.NoArgs,
		RunE: o.RunE(session.Reads, o.run),
	}
	o.Add(cmd)
	console.AddOutput(cmd, &o.Output)
	return cmd
}

func (o *loginsOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	if _, err := c.Running(ctx); err != nil {
		return err
	}
	all, err := c.Access().Logins(ctx)
	if err != nil {
		return err
	}
	if o.Output.Structured() {
		return console.Encode(c.Out, o.Output, LoginsReport{"muster/logins/v1", c.Inventory.Cluster, all})
	}
	return printLogins(c.Out, all, time.Now())
}

func printLogins(out io.Writer, all []access.Login, now time.Time) error {
	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "ID\tUSER\tISSUED\tLEFT\tGROUPS")
	for _, l := range all {
		issued, left := "unknown", "unknown"
		if !l.Until.IsZero() {
			issued = l.Issued.UTC().Format(time.DateOnly)
			left = LeftText(l.Until.Sub(now))
		}
		if l.Revoked {
			left = "REVOKED"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", l.ID, l.User, issued, left, cmp.Or(strings.Join(l.Groups, ", "), "-"))
	}
	return table.Flush()
}

type revokeOptions struct{ session.Flags }

func newRevokeCommand() *cobra.Command {
	var o revokeOptions
	cmd := &cobra.Command{
		Use:     "revoke USER|ID...",
		Short:   "Revoke the certificates of a person",
		Example: "muster certs revoke alice@laptop\nmuster certs revoke 7c436e519afa",
		Long: "Have the API servers refuse all certificates that a user has now, or the one with an ID from `muster certs logins`. " +
			"A user's certificates are refused even if they are not in that list. `muster kubeconfig` can issue a new one afterwards.\n\n" +
			"No service restarts. The API servers load the change within a minute.",
		Args: cobra.MinimumNArgs(1),
		RunE: o.RunE(session.Changes, o.run),
	}
	o.Add(cmd)
	console.AddOutput(cmd, &o.Output)
	o.AddConsent(cmd)
	return cmd
}

func (o *revokeOptions) run(ctx context.Context, c *session.Session, names []string) error {
	err := c.Report(c.Revoke(ctx, names))
	if err == nil && !o.DryRun {
		c.Say("The API servers refuse these certificates within a minute. If an SSH key was lost with them, remove it from the hosts, too.")
	}
	return err
}
