// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/cmdline"
	"github.com/muster-project/muster/phases/leave"
)

type resetOptions struct {
	session.Flags
	reset cluster.ResetOptions
	keys  []string
}

// NewResetCommand returns the command reset.
func NewResetCommand() *cobra.Command {
	var o resetOptions
	cmd := &cobra.Command{
		Use:     "reset [HOST...]",
		Short:   "Delete the cluster, and clean up its hosts",
		Example: "muster cluster reset --dry-run",

		SuggestFor: []string{"delete", "destroy", "down", "uninstall"},
		Long: "Ends everything that runs in the cluster, deletes its data, replays the journal of\n" +
			"each host backwards, and compares the host with how it was before the install.\n\n" +
			"Before that it saves a new backup and the existing ones on this computer, from which\n" +
			"`muster restore` continues the cluster. The content of volumes is in no backup.\n" +
			"If none can be saved and opened, a terminal is asked; --yes continues after a warning.\n\n" +
			"With names it takes these hosts out of the cluster, which goes on without them.\n" +
			"Their pods end at once, and their volumes of local-path are deleted: `muster remove`\n" +
			"moves pods away first. Afterwards take the hosts out of the inventory.",
		RunE: o.RunE(session.Changes, o.run),
	}
	o.Add(cmd)
	cmd.Flags().StringVar(&o.reset.Kubeconfig.Path, "kubeconfig", "", "file to take the cluster from (default: as kubectl has it)")
	cmd.Flags().BoolVar(&o.reset.DeleteBackups, "delete-backups", false, "save no backup on this computer: the reset cannot be undone")
	session.AddKeys(cmd, &o.keys)
	o.AddLoss(cmd)
	return cmd
}

func (o *resetOptions) run(ctx context.Context, c *session.Session, hosts []string) error {
	if len(hosts) > 0 {
		return remove(ctx, c, cluster.Remove{Hosts: hosts, Drain: leave.Drain{DeleteLocalData: true}})
	}
	keys, err := session.ReadKeys(ctx, o.keys)
	if err != nil {
		return err
	}
	o.reset.Keys = keys
	r, saved, err := c.Reset(ctx, o.reset)
	if printLeaving(c, r); len(saved) > 0 && len(r.Report.Tasks) > 0 {
		fmt.Fprintf(c.People, "To restore the cluster:\n  muster restore -f %s %s\n", cmdline.Quote(c.File), cmdline.Quote(saved[0].Path))
	}
	return c.ReportLoss(r, saved, err)
}
