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
		Long: "Makes the cluster, or the named hosts of it, as the inventory says: installs what is missing, mends what was changed, and restarts " +
			"only what has to be. `muster plan` says beforehand what that is.\n\n" +
			"One host of each kind goes first. If a host fails a health probe that it passed before, the run stops, and the change is taken back there.\n\n" +
			"With the FILE of `muster plan -o FILE` it does exactly that. If anything has changed since, it lists what, and changes nothing; the exit code is 8 then.\n\n" +
			"If the version of Kubernetes in the inventory has changed, all hosts are upgraded in turn, after a backup: each node is drained before. `muster rollback` returns to the version before.\n\n" +
			"A bundle with the next minor version of etcd upgrades its members first, in a run of its own.\n\n" +
			"What the inventory takes away, compared with the one that was applied last, is listed first, and a terminal is asked. " +
			"A host that loses a role is drained, reset and installed again, after a question.\n\n" +
			"Hosts that cannot be reached are left out and named; the exit code is 6 then. Without a quorum of etcd, and if this run cannot start one, nothing is changed.\n\n" +
			"It also renews certificates that are due. Hosts do that themselves, too.",
		SuggestFor: []string{"renew", "update"},
		RunE:       o.RunE(session.Changes, o.run),
	}
	o.AddRun(cmd)
	session.AddConverge(cmd, &o.apply.Converge)
	o.AddYes(cmd)
	cmd.Flags().BoolVar(&o.apply.All, "all", false, "change nothing unless every host can be reached")
	cmd.Flags().BoolVar(&o.keepFailed, "keep-failed", false, "leave the change on a host that it breaks, for debugging")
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
