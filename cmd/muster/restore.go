// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/cluster"
)

type restoreOptions struct {
	clusterFlags
	keys    []string
	restore cluster.RestoreOptions
}

func newRestoreCommand() *cobra.Command {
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
		RunE:              runE(o.run),
	}
	o.addRun(cmd)
	addKubeconfig(cmd, &o.restore.Kubeconfig)
	addKeys(cmd, &o.keys)
	o.addDryRun(cmd)
	cmd.Flags().BoolVar(&o.restore.Untested, "untested", false, "use a backup that failed its test")
	o.addYes(cmd)
	return cmd
}

func (o *restoreOptions) run(ctx context.Context, s streams, args []string) error {
	archive, err := openBackup(ctx, args[0], o.keys)
	if err != nil {
		return errors.Join(err, cluster.ErrNothingChanged)
	}
	defer archive.Close()
	if _, err := os.Lstat(o.file); errors.Is(err, fs.ErrNotExist) && !o.dryRun {
		return cluster.ExtractInventory(archive, o.file, o.restore.Kubeconfig, newReporter(ctx, s, o.output).event)
	}
	o.restore.Ignore = o.ignore
	return o.with(ctx, s, changes, func(c *session) error {
		if err := c.report(c.Restore(ctx, archive, o.restore)); err != nil || o.dryRun {
			return err
		}
		return c.logIn(ctx, o.restore.Kubeconfig)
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
