// SPDX-License-Identifier: Apache-2.0

package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/progress"
	"github.com/muster-project/muster/cmd/internal/cli/session"
)

type restoreOptions struct {
	session.Flags
	keys    []string
	restore cluster.RestoreOptions
}

// NewRestoreCommand returns the command restore.
func NewRestoreCommand() *cobra.Command {
	var o restoreOptions
	cmd := &cobra.Command{
		Use:     "restore BACKUP",
		Short:   "Restore the cluster from a backup",
		Example: "muster cluster restore demo.backup --dry-run",
		Long: "Reads the whole backup and refuses one that is damaged before it changes anything. Then it stops the control plane on all hosts, starts etcd and an API " +
			"server with the content of the backup, and has the other hosts join them. The former data of etcd stay on each host, under another name.\n\n" +
			"Without an inventory file it only writes the one of the backup. For new machines, change the addresses there, then run it again: names and networks stay.\n\n" +
			"What was written after the backup is lost. Pods of the old hosts go on running where the backup has them.",
		SuggestFor:        []string{"recover"},
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.FixedCompletions([]string{"backup"}, cobra.ShellCompDirectiveFilterFileExt),
		RunE:              console.RunE(o.run),
	}
	o.AddRun(cmd)
	session.AddKubeconfig(cmd, &o.restore.Kubeconfig)
	session.AddKeys(cmd, &o.keys)
	o.AddDryRun(cmd)
	cmd.Flags().BoolVar(&o.restore.Untested, "untested", false, "use a backup that failed its test")
	o.AddYes(cmd)
	return cmd
}

func (o *restoreOptions) run(ctx context.Context, s console.Streams, args []string) error {
	archive, err := openBackup(ctx, args[0], o.keys)
	if err != nil {
		return errors.Join(err, cluster.ErrNothingChanged)
	}
	defer archive.Close()
	if _, err := os.Lstat(o.File); errors.Is(err, fs.ErrNotExist) && !o.DryRun {
		return cluster.ExtractInventory(archive, o.File, o.restore.Kubeconfig, progress.NewReporter(ctx, s, o.Output).Event)
	}
	o.restore.Ignore = o.Ignore
	return o.With(ctx, s, session.Changes, func(c *session.Session) error {
		if err := c.Report(c.Restore(ctx, archive, o.restore)); err != nil || o.DryRun {
			return err
		}
		return c.LogIn(ctx, o.restore.Kubeconfig)
	})
}

// openBackup reads and verifies a backup.
func openBackup(ctx context.Context, path string, keys []string) (*backup.Archive, error) {
	identities, err := requireKeys(ctx, keys)
	if err != nil {
		return nil, err
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read the backup: %w", err)
	}
	defer file.Close()
	archive, err := backup.Open(file, identities...)
	if err != nil {
		return nil, fmt.Errorf("read the backup %s: %w", path, err)
	}
	return archive, nil
}
