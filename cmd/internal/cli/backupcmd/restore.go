// SPDX-License-Identifier: Apache-2.0

package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/progress"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/cmdline"
	"github.com/muster-project/muster/internal/inventoryfile"
)

type restoreOptions struct {
	session.Flags
	keys          []string
	restore       cluster.RestoreOptions
	namespace, as string
}

// NewRestoreCommand returns the command restore.
func NewRestoreCommand() *cobra.Command {
	var o restoreOptions
	cmd := &cobra.Command{
		Use:     "restore BACKUP",
		Short:   "Restore the cluster from a backup",
		Example: "muster restore demo.backup --dry-run\nmuster restore demo.backup --namespace shop",
		Long: "Restore the cluster from a backup. Before it changes anything, muster reads the whole backup and refuses it if it is " +
			"damaged. Then muster stops the control plane on all hosts, starts etcd and one API server from the backup, and joins " +
			"the other hosts. Each host keeps its previous etcd data under another name.\n\n" +
			"If you have no inventory file, the command only writes out the inventory from the backup. To restore on new machines, " +
			"change the addresses in that file, keep the names and networks, and run the command again. muster refuses while the previous control plane still serves: to practice beside it, pass --drill.\n\n" +
			"Writes made after the backup are lost. Pods on the existing hosts keep running if the backup contains them. The local volumes of new machines are restored from their newest backups.\n\n" +
			"With --namespace, muster only creates the objects of that namespace that the cluster lacks, and restores their local volumes.",
		SuggestFor:        []string{"recover"},
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.FixedCompletions([]string{"backup"}, cobra.ShellCompDirectiveFilterFileExt),
		RunE:              console.RunE(o.run),
	}
	o.AddRun(cmd)
	session.AddKubeconfig(cmd, &o.restore.Kubeconfig)
	session.AddKeys(cmd, &o.keys)
	cmd.Flags().BoolVar(&o.restore.Untested, "untested", false, "use a backup that failed its test")
	cmd.Flags().BoolVar(&o.restore.Drill, "drill", false, "restore a copy on new machines while the cluster runs; takes its hosts, addresses and backup.copies out of the inventory file")
	cmd.Flags().Func("namespace", "restore only this `namespace`, and set nothing else back", func(name string) error {
		if o.namespace = name; name == "" { // as from a variable that is not set
			return errors.New("it is empty")
		}
		return nil
	})
	cmd.Flags().StringVar(&o.as, "as", "", "with --namespace: restore it under this `name`, with its workloads stopped")
	cmd.MarkFlagsMutuallyExclusive("namespace", "drill")
	addUnverified(cmd, &o.restore.Unverified)
	o.AddConsent(cmd)
	return cmd
}

func (o *restoreOptions) run(ctx context.Context, s console.Streams, args []string) error {
	if o.as != "" && o.namespace == "" {
		return errors.New("--as needs --namespace")
	}
	archive, err := o.openBackup(ctx, args[0])
	if err != nil {
		return errors.Join(err, cluster.ErrNothingChanged)
	}
	defer archive.Close()
	o.restore.Directory = filepath.Dir(args[0])
	return askIfUnverified(ctx, s, o.Yes, &o.restore.Unverified, func() error { return o.use(ctx, s, archive) })
}

// use restores the backup, or writes its inventory if there is none.
func (o *restoreOptions) use(ctx context.Context, s console.Streams, archive *backup.Archive) error {
	if o.namespace != "" {
		return o.With(ctx, s, session.Changes, func(c *session.Session) error {
			r, err := c.RestoreNamespace(ctx, archive, o.namespace, o.as, o.restore)
			return c.ReportLoss(r, nil, err)
		})
	}
	if _, err := os.Lstat(o.File); errors.Is(err, fs.ErrNotExist) && !o.DryRun {
		return cluster.ExtractInventory(archive, o.File, o.restore, progress.NewReporter(ctx, s, o.Output).Event)
	}
	o.restore.Ignore = o.Ignore
	return o.With(ctx, s, session.Changes, func(c *session.Session) error {
		if err := c.Report(c.Restore(ctx, archive, o.restore)); err != nil || o.DryRun {
			return err
		}
		if !o.restore.Drill {
			return c.LogIn(ctx, o.restore.Kubeconfig)
		}
		own := o.restore.Kubeconfig // whose entry stays that of the cluster that serves
		own.Context = cmp.Or(own.Context, c.Inventory.Cluster) + "-drill"
		err := c.LogIn(ctx, own)
		c.Say("`muster reset -f %s --delete-backups` ends the drill.", cmdline.Quote(c.File))
		return err
	})
}

// openBackup reads and verifies a backup.
func (o *restoreOptions) openBackup(ctx context.Context, path string) (*backup.Archive, error) {
	described := cluster.Cluster{}
	described.Inventory, _, _ = inventoryfile.ReadInstalled(o.File) // there may be none yet
	described.Options.SSH.Home, _ = os.UserHomeDir()                // DefaultKeys has the error
	identities, err := requireKeys(ctx, &described, o.keys)
	if err != nil {
		return nil, err
	}
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the backup: %w: `muster backup download NAME` saves one of `muster backup list` as a file", err)
	} else if err != nil {
		return nil, fmt.Errorf("read the backup: %w", err)
	}
	defer file.Close()
	archive, err := backup.Open(file, identities...)
	if err != nil {
		return nil, fmt.Errorf("read the backup %s: %w", path, err)
	}
	return archive, nil
}
