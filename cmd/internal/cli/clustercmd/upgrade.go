// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/phases/leave"
)

type upgradeOptions struct {
	session.Flags
	version cluster.VersionOptions
}

// NewUpgradeCommand returns the command upgrade.
func NewUpgradeCommand() *cobra.Command {
	var o upgradeOptions
	cmd := &cobra.Command{
		Use:     "upgrade [VERSION]",
		Short:   "Upgrade Kubernetes",
		Example: "muster upgrade 1.37 --dry-run\nmuster upgrade 1.37.3 --yes",
		Long: "Upgrade Kubernetes to VERSION. muster checks that the cluster can be upgraded, asks you to confirm, and writes " +
			"VERSION into the inventory file. Then it proceeds as `muster apply` does: it creates a backup, upgrades the API " +
			"servers, and upgrades the nodes in turn. Only a minor upgrade drains the nodes.\n\n" +
			"VERSION defaults to the version in the inventory file. If the file already has the target version, muster does not ask you to " +
			"confirm the upgrade. `muster bundle versions` lists the available versions. You cannot skip a minor version.\n\n" +
			"If the command fails or is interrupted, run it again to resume. `muster rollback` can return to the previous " +
			"version until you enable the new version's APIs with `muster apply --accept-upgrade`.",
		Args: cobra.MaximumNArgs(1),
		RunE: o.RunE(session.Switches, o.run),
	}
	for _, r := range kubernetes.Releases() {
		cmd.ValidArgs = append(cmd.ValidArgs, r.Version)
	}
	o.AddRun(cmd)
	o.version.Drain = new(leave.Drain)
	session.AddDrain(cmd, o.version.Drain)
	o.AddConsent(cmd)
	return cmd
}

func (o *upgradeOptions) run(ctx context.Context, c *session.Session, args []string) error {
	if slices.Contains(args, "") {
		return errors.New("the version is empty: omit the argument to use the inventory's version")
	}
	o.version.To, o.version.Ignore = strings.Join(args, ""), o.Ignore
	r, err := c.Upgrade(ctx, o.version)
	switch err := c.Report(r, err); {
	case err != nil || o.DryRun:
		return err
	case r.Before.Upgrades(c.Inventory):
		c.Say("Cluster %s has Kubernetes %s. `muster rollback` undoes that.", c.Inventory.Cluster, c.Inventory.Kubernetes)
		if r.Before.NeedsAcceptance(c.Inventory) {
			c.Say("Accept the new minor version once everything works: `muster apply --accept-upgrade`.")
		}
	default:
		c.Say("Cluster %s has Kubernetes %s already. `muster bundle versions` lists the versions.", c.Inventory.Cluster, c.Inventory.Kubernetes)
	}
	return nil
}

type rollbackOptions struct {
	session.Flags
	etcd    string
	version cluster.VersionOptions
}

// NewRollbackCommand returns the command rollback.
func NewRollbackCommand() *cobra.Command {
	var o rollbackOptions
	cmd := &cobra.Command{
		Use:     "rollback",
		Short:   "Return to the previous version of Kubernetes",
		Example: "muster rollback\nmuster rollback --to 1.36.8",
		Long: "Return all hosts to the Kubernetes version that they ran before the last upgrade. muster downgrades the nodes first, then the controllers, then the API servers. " +
			"You can also roll back an upgrade that stopped partway. The inventory file is not edited, so set the previous version there afterwards.\n\n" +
			"Unreachable workers are skipped and reported, and the exit code is then 6.\n\n" +
			"You can roll back a minor upgrade until you run `muster apply --accept-upgrade`. After that, this command only " +
			"prints the last backup from before the upgrade, and the commands that restore it.\n\n" +
			"A Kubernetes rollback does not change etcd's minor version. With --etcd, muster instead downgrades the etcd members " +
			"to the version in an earlier bundle, keeps their data, and leaves Kubernetes unchanged.",
		Args: cobra.NoArgs,
		RunE: o.RunE(session.Switches, o.run),
	}
	o.AddRun(cmd)
	o.version.Drain = new(leave.Drain)
	session.AddDrain(cmd, o.version.Drain)
	o.AddConsent(cmd)
	cmd.Flags().StringVar(&o.version.To, "to", "", "`version` to return to (default: the previous version, which is still stored on the control planes)")
	cmd.Flags().StringVar(&o.etcd, "etcd", "", "roll back etcd instead of Kubernetes, to the version in this earlier `bundle`")
	cmd.MarkFlagsMutuallyExclusive("to", "etcd")
	return cmd
}

func (o *rollbackOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	if o.etcd != "" {
		return c.Report(c.RollbackEtcd(ctx, o.etcd))
	}
	wanted := c.Inventory.Kubernetes
	o.version.Ignore = o.Ignore
	r, err := c.Rollback(ctx, o.version)
	if err = c.Report(r, err); r.Done && c.Inventory.Kubernetes != wanted {
		c.Say("Set `kubernetes: %s` in %s, or the next `muster apply` upgrades to %s again.", c.Inventory.Kubernetes, c.File, wanted)
	}
	return err
}
