// SPDX-License-Identifier: Apache-2.0

// Package clustercmd has the commands that install, change and delete a cluster.
package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/session"
)

type applyOptions struct {
	session.Flags
	apply      cluster.ApplyOptions
	keepFailed bool
}

// NewApplyCommand returns the command apply.
func NewApplyCommand() *cobra.Command {
	var o applyOptions
	cmd := &cobra.Command{
		Use:     "apply [HOST... | FILE]",
		Short:   "Change the cluster to match the inventory",
		Example: "muster apply\nmuster apply w-1 w-2\nmuster apply friday.plan",
		Long: "Change the cluster, or the named hosts, to match the inventory. muster installs what is missing, repairs drift, " +
			"and restarts only the services that need it. `muster plan` previews the changes.\n\n" +
			"In each group of similar hosts, one host gets the change first. If a host fails a health probe that " +
			"it passed before, muster stops and reverts the change on that host.\n\n" +
			"With a FILE saved by `muster plan -o FILE`, muster applies exactly that plan. If the plan is out of " +
			"date, muster lists the differences, changes nothing and exits with code 8.\n\n" +
			"If the Kubernetes version in the inventory has changed, muster creates a backup and upgrades the hosts in turn. A minor upgrade drains each node first, " +
			"unless no other node could take its pods. A patch upgrade leaves pods running. `muster rollback` returns to the previous version.\n\n" +
			"If the bundle has the next minor version of etcd, muster first upgrades the etcd members in a separate run.\n\n" +
			"If the inventory omits something that the last applied inventory had, muster lists these removals first and, on a terminal, " +
			"asks you to confirm. An outdated inventory, and a change that loses data, always need your confirmation or --yes. A host that loses a role is drained, reset and reinstalled after you confirm.\n\n" +
			"Unreachable hosts are skipped and reported, and the exit code is then 6. If etcd has no " +
			"quorum and this run cannot restore it, muster changes nothing.\n\n" +
			"The command also renews certificates that are due, although hosts normally renew their own.",
		SuggestFor: []string{"renew", "update"},
		RunE:       o.RunE(session.Changes, o.run),
	}
	o.AddRun(cmd)
	session.AddConverge(cmd, &o.apply.Converge)
	o.AddConsent(cmd)
	cmd.Flags().BoolVar(&o.apply.All, "all", false, "change nothing unless every host can be reached")
	cmd.Flags().BoolVar(&o.keepFailed, "keep-failed", false, "do not revert a change that breaks a host, so that you can debug it")
	return cmd
}

func (o *applyOptions) run(ctx context.Context, c *session.Session, args []string) error {
	then, err := savedPlan(c, args)
	if err != nil {
		return err
	}
	o.apply.Hosts, o.apply.Ignore, o.apply.Saved = args, o.Ignore, then
	c.Options.KeepFailed = o.keepFailed
	return c.Report(c.Apply(ctx, o.apply))
}
