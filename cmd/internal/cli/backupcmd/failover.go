// SPDX-License-Identifier: Apache-2.0

package backupcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/session"
)

type failoverOptions struct {
	session.Flags
	failover cluster.FailoverOptions
	keys     []string
}

func (o *failoverOptions) addFlags(cmd *cobra.Command) {
	o.AddRun(cmd)
	session.AddKubeconfig(cmd, &o.failover.Kubeconfig)
	session.AddKeys(cmd, &o.keys)
	o.AddDryRun(cmd)
	o.AddYes(cmd)
}

func newFailoverCommand() *cobra.Command {
	var o failoverOptions
	cmd := &cobra.Command{
		Use: "failover", Short: "Continue the cluster at the second site, as the first one is lost", Args: cobra.NoArgs,
		Example: "muster cluster standby failover -f second.yaml --dry-run",
		Long: "Fetches the newest backup once more, says how old it is, and restores it on the hosts of the second site. What was written later is lost.\n\n" +
			"While the first site answers, nothing is changed: two clusters with the same identity would both run all pods, and write to whatever these use outside. " +
			"`muster standby switchover` stops the first site, and loses nothing.\n\n" +
			"Interrupted, the same command continues.",
		SuggestFor: []string{"activate", "promote", "takeover"},
		RunE:       o.RunE(session.Changes, o.runFailover),
	}
	o.addFlags(cmd)
	cmd.Flags().BoolVar(&o.failover.Force, "force", false, "continue although the first site answers, as for a drill; backups are not copied")
	return cmd
}

func (o *failoverOptions) runFailover(ctx context.Context, c *session.Session, _ []string) error {
	return o.move(ctx, c, c.Failover)
}

func newSwitchoverCommand() *cobra.Command {
	var o failoverOptions
	cmd := &cobra.Command{
		Use: "switchover", Short: "Stop the cluster at its first site, and continue it at the second", Args: cobra.NoArgs,
		Example: "muster cluster standby switchover -f second.yaml",
		Long: "Stops the API servers of the first site, creates a last backup, and has the second site fetch it. Then it stops all services and pods of the first site and " +
			"restores the backup at the second one. No object is lost. The content of volumes is not moved.\n\n" +
			"If it fails before the second site runs, `muster apply --start-stopped` with the first site's inventory starts the cluster there again. Interrupted, the same command continues.",
		RunE: o.RunE(session.Changes, o.runSwitchover),
	}
	o.addFlags(cmd)
	return cmd
}

func (o *failoverOptions) runSwitchover(ctx context.Context, c *session.Session, _ []string) error {
	return o.move(ctx, c, c.Switchover)
}

func (o *failoverOptions) move(ctx context.Context, c *session.Session, workflow func(context.Context, cluster.FailoverOptions) (cluster.Result, error)) error {
	keys, err := session.ReadKeys(ctx, o.keys)
	if err != nil {
		return err
	}
	o.failover.Keys, o.failover.Ignore = keys, o.Ignore
	if err := c.Report(workflow(ctx, o.failover)); err != nil || o.DryRun {
		return err
	}
	if o.failover.Force { // the entry of the kubeconfig stays that of the cluster that serves
		c.Say("Cluster %s runs at the second site, too. `muster kubeconfig -f %s --context drill` lets you in, and `muster reset -f %[2]s` ends it.", c.Inventory.Cluster, c.File)
		return nil
	}
	err = c.LogIn(ctx, o.failover.Kubeconfig)
	c.Say("Cluster %s runs at the second site, and %s is its inventory now. Next: have clients use %s. docs/operations/second-site.md has the way back.",
		c.Inventory.Cluster, c.File, c.Inventory.API.Endpoint)
	return err
}
