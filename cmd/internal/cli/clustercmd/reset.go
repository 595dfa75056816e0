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
	drain leave.Drain
}

// NewResetCommand returns the command reset.
func NewResetCommand() *cobra.Command {
	var o resetOptions
	cmd := &cobra.Command{
		Use:     "reset [HOST...]",
		Short:   "Delete the cluster, and clean up its hosts",
		Example: "muster reset --dry-run",

		SuggestFor: []string{"delete", "destroy", "down", "uninstall"},
		Long: "Delete the cluster, with all its workloads and data. On each host, muster reverts the changes that it has " +
			"recorded, and compares the result with the host's state before the install.\n\n" +
			"First, muster creates a backup and downloads it to this computer along with the existing backups, so that `muster restore` can " +
			"restore the cluster. That includes the local volumes that have backups, unless you pass --delete-local-data. If muster cannot save and decrypt a backup, it stops " +
			"before it changes a host, unless you pass --delete-backups.\n\n" +
			"If you name hosts, only those hosts are reset, and the rest of the cluster keeps running. Their pods are stopped without a drain. " +
			"A host with local volumes needs --delete-local-data. To drain the hosts first, use `muster remove` instead. Afterwards, delete the hosts from the inventory.",
		RunE: o.RunE(session.Changes, o.run),
	}
	o.Add(cmd)
	cmd.Flags().StringVar(&o.reset.Kubeconfig.Path, "kubeconfig", "", "kubeconfig file to remove the cluster from (default: the file that kubectl uses)")
	cmd.Flags().BoolVar(&o.reset.DeleteBackups, "delete-backups", false, "save no backup on this computer: the reset cannot be undone")
	cmd.Flags().BoolVar(&o.drain.DeleteLocalData, "delete-local-data", false, "do not save local volumes, and reset named hosts that have some; their data is lost")
	session.AddKeys(cmd, &o.keys)
	o.AddLoss(cmd)
	return cmd
}

func (o *resetOptions) run(ctx context.Context, c *session.Session, hosts []string) error {
	if len(hosts) > 0 {
		return remove(ctx, c, cluster.Remove{Hosts: hosts, Drain: o.drain})
	}
	keys, err := session.ReadKeys(ctx, o.keys)
	if err != nil {
		return err
	}
	o.reset.Keys, o.reset.DeleteVolumes = keys, o.drain.DeleteLocalData
	r, saved, err := c.Reset(ctx, o.reset)
	if printLeaving(c, r); len(saved) > 0 && len(r.Report.Tasks) > 0 {
		fmt.Fprintf(c.People, "To restore the cluster:\n  muster restore -f %s %s\n", cmdline.Quote(c.File), cmdline.Quote(saved[0].Path))
	}
	return c.ReportLoss(r, saved, err)
}
