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
	addUnverified(cmd, &o.failover.Unverified)
	o.AddConsent(cmd)
}

func newFailoverCommand() *cobra.Command {
	var o failoverOptions
	cmd := &cobra.Command{
		Use: "failover", Short: "Fail over to the standby site after the primary site is lost", Args: cobra.NoArgs,
		Example: "muster standby failover -f second.yaml --dry-run",
		Long: "Start the cluster at the standby site after the primary site is lost. muster tries once more to fetch the newest backup, prints the " +
			"backup's age, and restores it on the hosts of the standby site. Writes made after that backup are lost.\n\n" +
			"muster refuses to fail over while the primary site is reachable, because two clusters with the same identity would both run every pod and write to the " +
			"same external systems. In that case use `muster standby switchover`, which stops the primary site and loses no writes.\n\n" +
			"If the command is interrupted, run it again to resume.",
		SuggestFor: []string{"activate", "promote", "takeover"},
		RunE:       o.RunE(session.Changes, o.runFailover),
	}
	o.addFlags(cmd)
	cmd.Flags().BoolVar(&o.failover.Force, "force", false, "fail over even if the primary site is reachable, as in a drill; backup.copies is then ignored")
	return cmd
}

func (o *failoverOptions) runFailover(ctx context.Context, c *session.Session, _ []string) error {
	return o.move(ctx, c, c.Failover)
}

func newSwitchoverCommand() *cobra.Command {
	var o failoverOptions
	cmd := &cobra.Command{
		Use: "switchover", Short: "Stop the primary site, and move the cluster to the standby site", Args: cobra.NoArgs,
		Example: "muster standby switchover -f second.yaml",
		Long: "Move the running cluster to the standby site. muster stops the API servers at the primary site and creates a final backup, " +
			"which the standby site fetches. Then muster stops all services and pods at the primary site, and restores the backup at the " +
			"standby site. No API object is lost, but the contents of volumes are not moved.\n\n" +
			"If the switchover fails before the standby site is running, you can restart the primary site: run " +
			"`muster apply --start-stopped` with the primary site's inventory.\n\n" +
			"If the command is interrupted, run it again to resume.",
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
	err = askIfUnverified(ctx, c.Streams, o.Yes, &o.failover.Unverified, func() error { return c.Report(workflow(ctx, o.failover)) })
	if err != nil || o.DryRun {
		return err
	}
	if o.failover.Force { // the entry of the kubeconfig stays that of the cluster that serves
		c.Say("Cluster %s runs at the standby site, too. `muster kubeconfig -f %s --context drill` gives you access, and `muster reset -f %[2]s` ends the drill.", c.Inventory.Cluster, c.File)
		return nil
	}
	err = c.LogIn(ctx, o.failover.Kubeconfig)
	c.Say("Cluster %s runs at the standby site, and %s is its inventory now. Next: point your clients at %s. `muster help disaster-recovery` describes how to fail back.",
		c.Inventory.Cluster, c.File, c.Inventory.API.Endpoint)
	return err
}
