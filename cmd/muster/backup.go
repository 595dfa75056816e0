// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/atomicfile"
)

func newBackupCommand(s streams) *cobra.Command {
	cmd := &cobra.Command{
		Use: "backup", Short: "List, create and download backups of the cluster",
		Long: "Every control plane creates backups by itself (`backup:` in the inventory). Each one has the database, the CA keys and the inventory, is " +
			"encrypted, and is restored on the spot to test it. `muster restore` makes a cluster of one.",
	}
	cmd.AddCommand(newBackupListCommand(s, "list"), newBackupCreateCommand(s), newBackupDownloadCommand(s))
	return cmd
}

// newBackupListCommand is also `muster etcd snapshots`.
func newBackupListCommand(s streams, name string) *cobra.Command {
	var flags clusterFlags
	var output string
	cmd := &cobra.Command{
		Use: name, Short: "List the backups, and whether each can be restored", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := flags.open(s, false)
			if err != nil {
				return err
			}
			defer c.close()
			stop := c.logPending()
			all, unreadable, failed := c.Backups(cmd.Context())
			stop()
			for _, problem := range unreadable {
				fmt.Fprintln(s.err, problem) //nolint:errcheck // a note
			}
			if output == "json" {
				err = printJSON(s.out, struct {
					Schema  string           `json:"schema"`
					Backups []cluster.Backup `json:"backups"`
				}{"muster/backups/v1", append([]cluster.Backup{}, all...)})
			} else if len(all) > 0 || failed == nil {
				err = printBackups(s.out, all, time.Now())
			}
			return errors.Join(err, failed)
		},
	}
	flags.add(cmd)
	addOutput(cmd, &output)
	return cmd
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
			below.WriteString("\n" + wrap("", name+": "+b.Problem))
		}
		t.AppendRow(table.Row{name, ago(now.Sub(b.Created)), atomicfile.Size(b.Backup.Size), b.Revision, restorable})
	}
	t.Render()
	_, err := io.WriteString(out, below.String())
	return err
}

// ago is a duration in the largest unit that says enough.
func ago(d time.Duration) string {
	switch {
	case d < 2*time.Minute:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", int(d.Hours()))
	}
	return fmt.Sprintf("%d days", int(d.Hours()/24))
}

func newBackupCreateCommand(s streams) *cobra.Command {
	var flags clusterFlags
	var to string
	cmd := &cobra.Command{
		Use: "create", Short: "Create and test a backup now", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := flags.open(s, false)
			if err != nil {
				return err
			}
			defer c.close()
			stop := c.logPending()
			made, err := c.CreateBackup(cmd.Context())
			stop()
			if made.Backup.Name == "" {
				return err
			}
			fmt.Fprintf(s.out, "%s on %s: revision %d, %s", made.Backup.Name, made.On, made.Revision, atomicfile.Size(made.Backup.Size))
			if made.Restorable {
				fmt.Fprint(s.out, ", restored and opened to test it")
			}
			fmt.Fprintln(s.out)
			if to == "" || !made.Restorable {
				return err
			}
			return errors.Join(err, c.download(cmd.Context(), made, to))
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&to, "to", "", "directory to download it to")
	return cmd
}

func newBackupDownloadCommand(s streams) *cobra.Command {
	var flags clusterFlags
	var to string
	cmd := &cobra.Command{
		Use: "download [BACKUP]", Short: "Download a backup, or the newest one that can be restored", Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := flags.open(s, false)
			if err != nil {
				return err
			}
			defer c.close()
			stop := c.logPending()
			all, _, failed := c.Backups(cmd.Context())
			stop()
			for _, b := range all {
				named := len(args) > 0 && strings.TrimSuffix(args[0], ".backup") == strings.TrimSuffix(b.Backup.Name, ".backup")
				if named || len(args) == 0 && b.Restorable {
					return c.download(cmd.Context(), b, to)
				}
			}
			if len(args) > 0 {
				return errors.Join(fmt.Errorf("no control plane has a backup %s: `muster backup list` lists them", args[0]), failed)
			}
			return errors.Join(errors.New("no control plane has a backup that can be restored: `muster backup create` creates one"), failed)
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&to, "to", ".", "directory to download it to")
	return cmd
}

// download writes a backup to a directory: completely, or not at all. It creates the directory.
func (s *session) download(ctx context.Context, b cluster.Backup, dir string) error {
	path := filepath.Join(dir, b.Backup.Name)
	if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("download %s: %w", b.Backup.Name, err)
	}
	file, err := atomicfile.Create(dir)
	if err != nil {
		return fmt.Errorf("download %s: %w", b.Backup.Name, err)
	}
	defer file.Discard()
	if err := s.Download(ctx, b, file); err != nil {
		return err
	}
	if err := file.Commit(path, 0o600); err != nil {
		return fmt.Errorf("download %s: %w", b.Backup.Name, err)
	}
	_, err = fmt.Fprintf(s.out, "%s: `muster restore %[1]s` makes a cluster of it\n", path)
	return err
}

// backupKeyPath is the private key with which this operator can open backups.
func backupKeyPath() (string, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("find the key of the backups: %w", err)
	}
	return filepath.Join(dir, "muster", "backup.key"), nil
}

// chooseBackupKey sets the key of backups where neither the inventory nor a control plane
// has one. It writes a new one to the operator's disk only for a run that changes hosts, or a saved plan.
func (s *session) chooseBackupKey(have cluster.State) error {
	if len(s.Inventory.Backup.Recipients)+len(have.BackupRecipients()) > 0 {
		return nil
	}
	path, err := backupKeyPath()
	if err != nil {
		return err
	}
	var created bool
	if s.BackupKey, created, err = backup.OperatorKey(path, s.Pool.Locked || s.saves); err != nil {
		return err
	}
	if created {
		fmt.Fprint(s.err, foldWords(newKeyText(path), columnsOf(s.err))) //nolint:errcheck // a note
	}
	return nil
}

func newKeyText(path string) string {
	return fmt.Sprintf("backups of the cluster are encrypted for a new key in %s: keep a copy of it elsewhere, as they cannot be opened without it\n", path)
}
