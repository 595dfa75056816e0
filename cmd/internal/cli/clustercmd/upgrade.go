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
	"github.com/muster-project/muster/kubernetes"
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
		Long: "Checks that the cluster can take VERSION, asks, writes it into the inventory file, and does what `muster apply` does: a backup, then the API servers, " +
			"then the nodes in turn. Without VERSION it is the one in the file, and nothing is asked. `muster bundle versions` lists the versions; minor versions are upgraded one at a time.\n\n" +
			"After a failure or an interruption, the same command continues. `muster rollback` returns to the version before, " +
			"until `muster apply --accept-upgrade` switches to the APIs of the new one.",
		Args: cobra.MaximumNArgs(1),
		RunE: o.RunE(session.Switches, o.run),
	}
	for _, r := range kubernetes.Releases() {
		cmd.ValidArgs = append(cmd.ValidArgs, r.Version)
	}
	o.AddRun(cmd)
	o.version.Drain = new(leave.Drain)
	session.AddDrain(cmd, o.version.Drain)
	o.AddYes(cmd)
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "run the checks, and change nothing")
	return cmd
}

func (o *upgradeOptions) run(ctx context.Context, c *session.Session, args []string) error {
	if slices.Contains(args, "") {
		return errors.New("the version is empty: omit the argument for that of the inventory")
	}
	o.version.To, o.version.Ignore = strings.Join(args, ""), o.Ignore
	r, err := c.Upgrade(ctx, o.version)
	switch err := c.Report(r, err); {
	case err != nil || o.DryRun:
		return err
	case r.Before.Upgrades(c.Inventory):
		c.Say("Cluster %s has Kubernetes %s. `muster rollback` undoes that.", c.Inventory.Cluster, c.Inventory.Kubernetes)
		if r.Before.NeedsAcceptance(c.Inventory) {
			c.Say("Accept the new minor version once all works: `muster apply --accept-upgrade`.")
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
		Long: "Returns all hosts to the version of Kubernetes before the last upgrade, in the reverse order: nodes, controllers, API servers. " +
			"It also continues after an upgrade that has stopped in the middle. The inventory file is not changed: set the version there afterwards.\n\n" +
			"Workers that cannot be reached are left out and named; the exit code is 6 then.\n\n" +
			"A minor version can be undone until `muster apply --accept-upgrade`; after that it names the last backup from before, and the commands that restore it.\n\n" +
			"etcd keeps its minor version. With --etcd, its members return to that of a former bundle, with their data, and Kubernetes stays as it is.",
		Args: cobra.NoArgs,
		RunE: o.RunE(session.Switches, o.run),
	}
	o.AddRun(cmd)
	o.version.Drain = new(leave.Drain)
	session.AddDrain(cmd, o.version.Drain)
	o.AddYes(cmd)
	cmd.Flags().StringVar(&o.version.To, "to", "", "`version` to return to; default: the one that the control planes still have")
	cmd.Flags().StringVar(&o.etcd, "etcd", "", "return etcd instead, to the version in this former `bundle`")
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
		c.Say("Set `kubernetes: %s` in %s: the next `muster apply` upgrades to %s again otherwise.", c.Inventory.Kubernetes, c.File, wanted)
	}
	return err
}
