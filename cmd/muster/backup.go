// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"filippo.io/age"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/atomicfile"
	"github.com/muster-project/muster/internal/cmdline"
	"github.com/muster-project/muster/internal/prose"
)

func newBackupCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "backup", Short: "List, create and download backups of the cluster",
		Long: "Every control plane creates backups by itself (`backup:` in the inventory). Each one has the database, the CA keys and the inventory, is " +
			"encrypted, and is restored on the spot to test it. `muster restore` makes a cluster of one.",
	}
	addGroup(cmd, changing, newBackupCreateCommand())
	addGroup(cmd, reading, newBackupListCommand("list"), newBackupDownloadCommand())
	return cmd
}

type backupListOptions struct{ clusterFlags }

// newBackupListCommand is also `muster etcd snapshots`.
func newBackupListCommand(name string) *cobra.Command {
	var o backupListOptions
	cmd := &cobra.Command{
		Use: name, Short: "List the backups, and whether each can be restored", Args: cobra.NoArgs,
		Example: "muster backup list",
		RunE:    o.runE(reads, o.run),
	}
	o.add(cmd)
	addOutput(cmd, &o.output)
	return cmd
}

func (o *backupListOptions) run(ctx context.Context, c *session, _ []string) error {
	all, unreadable, failed := c.Backups(ctx)
	for _, problem := range unreadable {
		c.notef("%s", problem)
	}
	var err error
	if o.output.structured() {
		err = encode(c.out, o.output, struct {
			Schema  string           `json:"schema"`
			Backups []cluster.Backup `json:"backups"`
		}{"muster/backups/v1", append([]cluster.Backup{}, all...)})
	} else if len(all) > 0 || failed == nil {
		err = printBackups(c.out, all, time.Now())
	}
	return errors.Join(err, failed)
}

// printBackups prints the backups of all control planes. Their names end with the host that
// has them.
func printBackups(out io.Writer, all []cluster.Backup, now time.Time) error {
	if len(all) == 0 {
		_, err := fmt.Fprintln(out, "There is no backup yet: `muster backup create` creates one.")
		return err
	}
	t := newTable(out)
	t.AppendHeader(table.Row{"BACKUP", "AGE", "DATABASE", "REVISION", "RESTORABLE"})
	var below strings.Builder
	for _, b := range all {
		name, restorable := strings.TrimSuffix(b.Backup.Name, ".backup"), "yes"
		if !b.Restorable {
			restorable = "NO"
			below.WriteString("\n" + prose.Wrap("", name+": "+b.Problem))
		}
		t.AppendRow(table.Row{name, prose.Ago(now.Sub(b.Created)), atomicfile.Size(b.Backup.Size), b.Revision, restorable})
	}
	t.Render()
	_, err := io.WriteString(out, below.String())
	return err
}

type backupCreateOptions struct {
	clusterFlags
	to       string
	keyFiles []string
}

func newBackupCreateCommand() *cobra.Command {
	var o backupCreateOptions
	cmd := &cobra.Command{
		Use: "create", Short: "Create and test a backup now", Args: cobra.NoArgs,
		Example: "muster backup create --to backups/",
		RunE:    o.runE(reads, o.run),
	}
	o.add(cmd)
	addKeys(cmd, &o.keyFiles)
	cmd.Flags().StringVar(&o.to, "to", "", "directory to download it to")
	return cmd
}

func (o *backupCreateOptions) run(ctx context.Context, c *session, _ []string) error {
	keys, err := readKeys(ctx, o.keyFiles)
	if err != nil {
		return err
	}
	made, err := c.CreateBackup(ctx)
	if made.Backup.Name == "" {
		return err
	}
	tested := ""
	if made.Restorable {
		tested = ", restored and opened to test it"
	}
	c.say("%s on %s: revision %d, %s%s", made.Backup.Name, made.On, made.Revision, atomicfile.Size(made.Backup.Size), tested)
	if o.to == "" || !made.Restorable {
		c.warn(made.KeyWarning(keys))
		return err
	}
	return errors.Join(err, download(ctx, c, made, o.to, keys))
}

type backupDownloadOptions struct {
	clusterFlags
	to       string
	keyFiles []string
}

func newBackupDownloadCommand() *cobra.Command {
	var o backupDownloadOptions
	cmd := &cobra.Command{
		Use: "download [BACKUP]", Short: "Download a backup, or the newest one that can be restored", Args: cobra.MaximumNArgs(1),
		Example:           "muster backup download --to backups/",
		ValidArgsFunction: o.complete,
		RunE:              o.runE(reads, o.run),
	}
	o.add(cmd)
	addKeys(cmd, &o.keyFiles)
	cmd.Flags().StringVar(&o.to, "to", ".", "directory to download it to")
	return cmd
}

func (o *backupDownloadOptions) run(ctx context.Context, c *session, args []string) error {
	keys, err := readKeys(ctx, o.keyFiles)
	if err != nil {
		return err
	}
	all, _, failed := c.Backups(ctx)
	for _, b := range all {
		named := len(args) > 0 && strings.TrimSuffix(args[0], ".backup") == strings.TrimSuffix(b.Backup.Name, ".backup")
		if named || len(args) == 0 && b.Restorable {
			return download(ctx, c, b, o.to, keys)
		}
	}
	if len(args) > 0 {
		return errors.Join(fmt.Errorf("no control plane has a backup %s: `muster backup list` lists them", args[0]), failed)
	}
	return errors.Join(errors.New("no control plane has a backup that can be restored: `muster backup create` creates one"), failed)
}

// complete lists the backups of the control planes that answer soon. It asks for no password.
func (o *backupDownloadOptions) complete(cmd *cobra.Command, _ []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	ctx, cancel := context.WithTimeout(cmd.Context(), 5*time.Second)
	defer cancel()
	if c, err := cluster.Open(o.file, cluster.Options{Guest: true, Need: cluster.NeedNothing}); err == nil {
		defer c.Close()
		all, _, _ := c.Backups(ctx)
		for _, b := range all {
			names = append(names, strings.TrimSuffix(b.Backup.Name, ".backup"))
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// download saves a backup in a directory.
func download(ctx context.Context, c *session, b cluster.Backup, dir string, keys []age.Identity) error {
	saved, err := c.SaveBackup(ctx, b, dir, keys)
	if err != nil {
		return err
	}
	if saved.Untested == "" {
		fmt.Fprintln(c.err, "The file was decrypted on this computer to test it.")
	} else {
		c.warn(cmp.Or(b.KeyWarning(keys), "the backup cannot be restored from here: "+saved.Untested))
	}
	return c.resultf("%s: `muster restore %s` makes a cluster of it", saved.Path, cmdline.Quote(saved.Path))
}

// requireKeys is readKeys for a command that needs one.
func requireKeys(ctx context.Context, paths []string) ([]age.Identity, error) {
	if len(paths) == 0 {
		return cluster.DefaultKeys()
	}
	return readKeys(ctx, paths)
}
