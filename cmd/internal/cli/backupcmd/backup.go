// SPDX-License-Identifier: Apache-2.0

// Package backupcmd has the commands for backups, restores and a second site.
package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"filippo.io/age"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/cmdline"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/internal/volumes/mirror"
)

// NewBackupCommand returns the command backup.
func NewBackupCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "backup", Short: "List, create and download backups of the cluster",
		Long: "List, create and download backups of the cluster.\n\n" +
			"Every control plane creates backups automatically, as configured by `backup:` in the inventory. A backup contains the etcd database, the CA keys and the " +
			"inventory. Each backup is encrypted, and is verified immediately by a test restore. Two other hosts keep replicas. `muster restore` restores the cluster from a backup.\n\n" +
			"Local volumes are backed up on the same schedule, and by `muster backup create`. `muster volumes list` shows their backups.",
	}
	console.AddGroup(cmd, console.Changing, newBackupCreateCommand())
	console.AddGroup(cmd, console.Reading, NewBackupListCommand("list"), newBackupDownloadCommand())
	return cmd
}

type backupListOptions struct{ session.Flags }

// NewBackupListCommand is also `muster etcd snapshots`.
func NewBackupListCommand(name string) *cobra.Command {
	var o backupListOptions
	cmd := &cobra.Command{
		Use: name, Short: "List the backups, and whether each can be restored", Args: cobra.NoArgs,
		Example: "muster backup list",
		RunE:    o.RunE(session.Reads, o.run),
	}
	o.Add(cmd)
	console.AddOutput(cmd, &o.Output)
	return cmd
}

func (o *backupListOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	all, unreadable, failed := c.Backups().List(ctx)
	for _, problem := range unreadable {
		c.Notef("%s", problem)
	}
	var err error
	if o.Output.Structured() {
		err = console.Encode(c.Out, o.Output, struct {
			Schema  string           `json:"schema"`
			Backups []cluster.Backup `json:"backups"`
		}{"muster/backups/v1", append([]cluster.Backup{}, all...)})
	} else if len(all) > 0 || failed == nil {
		err = printBackups(c.Out, all, time.Now())
	}
	return errors.Join(err, failed)
}

// printBackups prints the backups of all control planes. Their names end with the host that
// has created them.
func printBackups(out io.Writer, all []cluster.Backup, now time.Time) error {
	if len(all) == 0 {
		_, err := fmt.Fprintln(out, "There is no backup yet: `muster backup create` creates one.")
		return err
	}
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"BACKUP", "AGE", "DATABASE", "REVISION", "RESTORABLE"})
	var below strings.Builder
	replicas := map[string]int{} // by host
	for _, b := range all {
		name, restorable := strings.TrimSuffix(b.Backup.Name, ".backup"), "yes"
		if !b.Restorable {
			restorable = "NO"
			below.WriteString("\n" + prose.Wrap("", name+": "+b.Problem))
		}
		for _, host := range b.Replicas {
			replicas[host]++
		}
		t.AppendRow(table.Row{name, prose.Ago(now.Sub(b.Created)), atomicfile.Size(b.Backup.Size), b.Revision, restorable})
	}
	t.Render()
	for _, host := range slices.Sorted(maps.Keys(replicas)) {
		fmt.Fprintf(out, "%s has replicas of %d of %s.\n", host, replicas[host], prose.Plural(len(all), "backup"))
	}
	_, err := io.WriteString(out, below.String())
	return err
}

type backupCreateOptions struct {
	session.Flags
	to       string
	keyFiles []string
}

func newBackupCreateCommand() *cobra.Command {
	var o backupCreateOptions
	cmd := &cobra.Command{
		Use: "create", Short: "Create and test a backup now", Args: cobra.NoArgs,
		Example: "muster backup create --to backups/",
		RunE:    o.RunE(session.Reads, o.run),
	}
	o.Add(cmd)
	session.AddKeys(cmd, &o.keyFiles)
	cmd.Flags().StringVar(&o.to, "to", "", "directory to download the backup to")
	return cmd
}

func (o *backupCreateOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	keys, err := readKeys(ctx, c.Cluster, o.keyFiles)
	if err != nil {
		return err
	}
	made, err := c.CreateBackup(ctx)
	if made.Backup.Name == "" {
		return err
	}
	tested := ""
	if made.Restorable {
		tested = "; it has passed a test restore"
	}
	c.Say("%s on %s: revision %d, %s%s", made.Backup.Name, made.On, made.Revision, atomicfile.Size(made.Backup.Size), tested)
	if o.to == "" || !made.Restorable {
		c.Warn(made.KeyWarning(keys))
		return err
	}
	return errors.Join(err, downloadVolumes(ctx, c, o.to, false), download(ctx, c, made, o.to, keys))
}

type backupDownloadOptions struct {
	session.Flags
	to       string
	keyFiles []string
	volumes  bool
}

func newBackupDownloadCommand() *cobra.Command {
	var o backupDownloadOptions
	cmd := &cobra.Command{
		Use: "download [BACKUP]", Short: "Download a backup, or the newest one that can be restored", Args: cobra.MaximumNArgs(1),
		Example:           "muster backup download --to backups/",
		ValidArgsFunction: o.complete,
		RunE:              o.RunE(session.Reads, o.run),
	}
	o.Add(cmd)
	session.AddKeys(cmd, &o.keyFiles)
	cmd.Flags().StringVar(&o.to, "to", ".", "directory to download the backup to")
	cmd.Flags().BoolVar(&o.volumes, "volumes", false, "also download the backups of the volumes, or what an earlier download lacks of them")
	return cmd
}

func (o *backupDownloadOptions) run(ctx context.Context, c *session.Session, args []string) error {
	keys, err := readKeys(ctx, c.Cluster, o.keyFiles)
	if err != nil {
		return err
	}
	all, _, failed := c.Backups().List(ctx)
	// While all control planes answer, the newest backup is on one of them, whatever another host claims.
	original := failed == nil && slices.ContainsFunc(all, func(b cluster.Backup) bool { return b.Restorable && !b.IsReplica() })
	for _, b := range all {
		named := len(args) > 0 && strings.TrimSuffix(args[0], ".backup") == strings.TrimSuffix(b.Backup.Name, ".backup")
		if named || len(args) == 0 && b.Restorable && (!original || !b.IsReplica()) {
			return errors.Join(downloadVolumes(ctx, c, o.to, o.volumes), download(ctx, c, b, o.to, keys))
		}
	}
	if len(args) > 0 {
		return errors.Join(fmt.Errorf("no host has a backup %s: `muster backup list` lists them", args[0]), failed)
	}
	return errors.Join(errors.New("no host has a backup that can be restored: `muster backup create` creates one"), failed)
}

// downloadVolumes downloads the backups of the volumes, or else warns if nothing outside the cluster has them.
func downloadVolumes(ctx context.Context, c *session.Session, dir string, wanted bool) error {
	if wanted {
		count, err := c.Backups().SaveVolumes(ctx, dir, func(progress string) { c.Notef("%s", progress) })
		c.Say("The backups of %s are in %s.", prose.Plural(count, "volume"), filepath.Join(dir, mirror.Directory))
		return err
	}
	if len(c.Inventory.Backup.Copies) == 0 {
		if s, _ := volumes.ReadSurvey(c.Backups().Get(ctx)); len(s.Records) > 0 { // a download needs no API server
			c.Warn("the backups of the volumes stay in the cluster: for the loss of all machines, also run `muster backup download --volumes`")
		}
	}
	return nil
}

// complete lists the backups of the control planes that answer soon. It asks for no password.
func (o *backupDownloadOptions) complete(cmd *cobra.Command, _ []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	ctx, cancel := context.WithTimeout(cmd.Context(), 5*time.Second)
	defer cancel()
	if c, err := cluster.Open(o.File, cluster.Options{Guest: true, Need: cluster.NeedNothing}); err == nil {
		defer c.Close()
		all, _, _ := (&backups.Cluster{Inventory: c.Inventory, Pool: c.Pool}).List(ctx)
		for _, b := range all {
			names = append(names, strings.TrimSuffix(b.Backup.Name, ".backup"))
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// download saves a backup in a directory.
func download(ctx context.Context, c *session.Session, b cluster.Backup, dir string, keys []age.Identity) error {
	saved, err := c.Backups().Save(ctx, b, dir, keys)
	if err != nil {
		return err
	}
	if saved.Untested == "" {
		fmt.Fprintln(c.Err, "The file was decrypted on this computer to test it.")
	} else {
		c.Warn(cmp.Or(b.KeyWarning(keys), "the backup cannot be restored from here: "+saved.Untested))
	}
	return c.Resultf("saved %s; `muster restore %s` restores the whole cluster, or with --namespace one namespace", saved.Path, cmdline.Quote(saved.Path))
}

// readKeys returns the named private keys or the default ones, and the SSH keys of the inventory.
func readKeys(ctx context.Context, c *cluster.Cluster, paths []string) ([]age.Identity, error) {
	keys, err := session.ReadKeys(ctx, paths)
	return backups.WithLoginKeys(c.Inventory, c.Options.SSH.Home, keys), err
}

// requireKeys is readKeys for a command that needs one.
func requireKeys(ctx context.Context, c *cluster.Cluster, paths []string) ([]age.Identity, error) {
	keys, err := readKeys(ctx, c, paths)
	if err == nil && len(keys) == 0 {
		return cluster.DefaultKeys() // for its error
	}
	return keys, err
}
