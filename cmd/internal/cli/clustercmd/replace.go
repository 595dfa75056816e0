// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/leave"
)

type replaceOptions struct {
	session.Flags
	with  string
	drain leave.Drain
}

// NewReplaceCommand returns the command replace.
func NewReplaceCommand() *cobra.Command {
	var o replaceOptions
	cmd := &cobra.Command{
		Use:     "replace HOST",
		Short:   "Replace a dead host, or swap a running one for a new one",
		Example: "muster replace cp-2\nmuster replace cp-3 --with cp-4",
		Long: "Replace a dead host with a new machine that has the same name and address. muster deletes the old machine's Node and etcd member, configures " +
			"the API servers to reject its certificates, and installs the new machine. Its local volumes are restored from their newest backups. The old machine must be powered off.\n\n" +
			"The new machine has a different SSH host key. muster refuses to connect until you remove the " +
			"old key from known_hosts, and prints the command that removes it.\n\n" +
			"Use --with for a host that still runs, after you have replaced its entry in the inventory with that of the new host. " +
			"The new host joins first. muster then moves the volumes and pods of the old host, and removes it.",
		Args: cobra.ExactArgs(1),
		RunE: o.RunE(session.Changes, o.run),
	}
	o.AddRun(cmd)
	o.AddConsent(cmd)
	session.AddDrain(cmd, &o.drain)
	cmd.Flags().StringVar(&o.with, "with", "", "the new `host` that takes over from a host that still runs")
	return cmd
}

func (o *replaceOptions) run(ctx context.Context, c *session.Session, hosts []string) error {
	if o.with != "" {
		return o.swap(ctx, c, hosts[0])
	}
	err := c.Report(c.Replace(ctx, cluster.Replace{Host: hosts[0], Ignore: o.Ignore, DeleteLocalData: o.drain.DeleteLocalData}))
	if err != nil || o.DryRun {
		return err
	}
	c.Say("the new machine has replaced %s in cluster %s", hosts[0], c.Inventory.Cluster)
	if o.drain.DeleteLocalData {
		console.PrintFolded(c.Err, "next: `muster apply` creates new volumes for add-ons that had theirs on the old machine")
	}
	return nil
}

func (o *replaceOptions) swap(ctx context.Context, c *session.Session, old string) error {
	r, err := c.Swap(ctx, cluster.Swap{Old: old, New: o.with, Drain: o.drain, Ignore: o.Ignore})
	if err := c.Report(r, err); err != nil || o.DryRun {
		return err
	}
	c.Say("%s has replaced %s in cluster %s", o.with, old, c.Inventory.Cluster)
	if h, _ := c.Inventory.Host(o.with); h.Has(inventory.ControlPlane) {
		c.Say("next: if your kubeconfig has the address of %s, run `muster kubeconfig`", old)
		explainKnownKeys(c, r.Before.Rotating())
	}
	return nil
}
