// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

// backups makes the commands that need no member.
func (c *command) backups() []*cobra.Command {
	configured := func(use, short string, do func(context.Context, backup.Config) error) *cobra.Command {
		var file string
		cmd := &cobra.Command{
			Use: use, Short: short, Args: arguments(use, ""),
			RunE: func(cmd *cobra.Command, _ []string) error {
				conf, err := backup.Load(file)
				if err != nil {
					return err
				}
				return do(cmd.Context(), conf)
			},
		}
		cmd.Flags().StringVar(&file, "config", backup.DefaultPath, "configuration of the backups")
		return c.reports(cmd)
	}
	verify := &cobra.Command{
		Use: "verify FILE", Short: "Restore a snapshot of etcd into a directory beside it, and compare", Args: arguments("verify", "FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			summary, err := member.Verify(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return show(c, summary, func(out io.Writer, s member.Summary) error {
				_, err := fmt.Fprintf(out, "%s can be restored: revision %d, %d keys\n", args[0], s.Revision, s.Keys)
				return err
			})
		},
	}
	return []*cobra.Command{
		configured("backup", "Make a backup of the cluster, test that it can be restored, and copy it", c.backup),
		configured("snapshots", "List the backups on this host", c.snapshots),
		c.reports(verify),
	}
}

// backup makes a backup. The files of the run's result are written even if it fails.
func (c *command) backup(ctx context.Context, conf backup.Config) error {
	if err := atomicfile.MkdirAll(conf.Directory, 0o700); err != nil {
		return err
	}
	unlock, err := lock(conf.Directory)
	if err != nil {
		return err
	}
	defer unlock()
	run, err := create(ctx, conf, c.log)
	// Earlier backups are copied even if there is no new one.
	err = errors.Join(err, copyToAll(ctx, conf, &run, copyTo))
	if run.Backup == nil {
		return err
	}
	return errors.Join(err, show(c, run, printRun))
}

// create makes a backup and deletes old ones. The error is the Problem of the run.
func create(ctx context.Context, conf backup.Config, log io.Writer) (backup.Run, error) {
	run := backup.Run{Schema: backup.Schema, Host: conf.Host, Copies: []backup.Copied{}}
	prune := func() error {
		return backup.PruneBy(ctx, backup.Directory(conf.Directory), conf.Cluster, func(all []backup.Entry) []backup.Entry { return retained(conf, all) })
	}
	request := filepath.Join(conf.Directory, backup.Request)
	manual := os.Remove(request) == nil
	// Also before, so that a lower keep frees a full disk. What cannot be deleted is tried again
	// below, and reported there.
	_ = prune()
	entry, err := repeated(ctx, request, log, func() (backup.Entry, error) { return makeBackup(ctx, conf, manual) })
	if err == nil {
		run.Backup = &entry
		if !entry.Restorable {
			err = fmt.Errorf("backup %s cannot be restored: %s", entry.Backup.Name, entry.Problem)
		}
	}
	if err = errors.Join(err, prune()); err != nil {
		run.Problem = err.Error()
	}
	return run, err
}

// retained returns the backups that stay on this host. The history gives way to the next backup and to the node's pods.
func retained(conf backup.Config, newestFirst []backup.Entry) []backup.Entry {
	kept := backup.Retained(newestFirst, conf.Keep)
	history := backup.History(newestFirst, conf.Keep)
	space, err := spaceOf(conf.Directory)
	if err != nil || len(history) == 0 {
		return append(kept, history...)
	}
	space.Free += backup.Bytes(newestFirst) - backup.Bytes(kept)
	room := space.Free - needed(newestFirst[0].Size)
	if room < 0 { // something else fills the disk, and the loss of the history would not help
		return append(kept, history...)
	}
	return append(kept, backup.Fitting(history, min(room, space.Spare()))...)
}

// triggerEnv names the timer that has started this run. Other runs, and those of a systemd before 252,
// do not have it (systemd.exec(5)).
const triggerEnv = "TRIGGER_UNIT"

// repeated calls a function once or, in a run that a timer has started, until it succeeds or for a
// quarter of an hour: the next run is hours later, and no member of etcd may answer while a cluster
// starts. It does not repeat after a full disk, or once the file request exists: a manual backup waits for this run.
func repeated(ctx context.Context, request string, log io.Writer, f func() (backup.Entry, error)) (backup.Entry, error) {
	if os.Getenv(triggerEnv) == "" {
		return f()
	}
	pauses := backoff.NewExponentialBackOff()
	pauses.MaxInterval = 10 * time.Second
	return backoff.Retry(ctx, func() (backup.Entry, error) {
		entry, err := f()
		full := errors.As(err, new(*atomicfile.NoSpaceError)) // each attempt could fill the disk of etcd again
		if _, absent := os.Stat(request); err != nil && (full || absent == nil) {
			err = backoff.Permanent(err)
		}
		return entry, err
	}, backoff.WithBackOff(pauses), backoff.WithMaxElapsedTime(15*time.Minute), backoff.WithNotify(func(err error, _ time.Duration) {
		fmt.Fprintln(log, "muster-etcd: trying again after:", err)
	}))
}

// writeResult sets the time of the run, and writes the files that others read: the run, and the metrics.
func writeResult(conf backup.Config, run *backup.Run) error {
	run.Time = time.Now().UTC() // not rounded: `muster backup create` tells results apart by it
	text, err := json.MarshalIndent(run, "", "  ")
	if err != nil {
		return err
	}
	// Without the context, which may have ended the run.
	found, err := backup.List(context.Background(), backup.Directory(conf.Directory), conf.Cluster)
	return errors.Join(err,
		atomicfile.Write(filepath.Join(conf.Directory, backup.LastRun), 0o600, text),
		atomicfile.Write(conf.Metrics, 0o644, []byte(run.Metrics(found.Entries))))
}

func printRun(out io.Writer, run backup.Run) error {
	lines := []string{fmt.Sprintf("%s: revision %d, %d keys, restorable: %s",
		run.Backup.Backup.Name, run.Backup.Revision, run.Backup.Keys, yes(run.Backup.Restorable))}
	for _, c := range run.Copies {
		if c.Problem == "" {
			lines = append(lines, "copied to "+c.Target)
		}
	}
	return printLines(out, lines)
}

func (c *command) snapshots(ctx context.Context, conf backup.Config) error {
	found, err := backup.List(ctx, backup.Directory(conf.Directory), conf.Cluster)
	if errors.Is(err, fs.ErrNotExist) { // no backup was made yet
		err = nil
	}
	markDamaged(ctx, conf.Directory, found.Entries)
	list := backup.Snapshots{Schema: backup.Schema, Backups: found.Entries}
	list.Unreadable = slices.Concat(found.Unreadable, readResult(filepath.Join(conf.Directory, backup.LastRun), &list.LastRun))
	return errors.Join(err, show(c, list, printSnapshots))
}

// markDamaged finds the backups whose files have changed since they were tested. It compares all sizes, and the checksum of the
// one that a restore would take, if that can be read within seconds.
func markDamaged(ctx context.Context, dir string, newestFirst []backup.Entry) {
	const maxRead = 256 << 20
	found := false
	for i, e := range newestFirst {
		info, err := os.Stat(filepath.Join(dir, e.Backup.Name))
		switch {
		case !e.Restorable:
			continue
		case err != nil:
		case info.Size() != e.Backup.Size:
			err = fmt.Errorf("it has %d bytes instead of %d", info.Size(), e.Backup.Size)
		case !found && info.Size() <= maxRead:
			err = backup.Check(ctx, backup.Directory(dir), e)
		}
		if err != nil {
			newestFirst[i].Restorable, newestFirst[i].Problem = false, "its file is damaged: "+err.Error()
		}
		found = found || err == nil
	}
}

func printSnapshots(out io.Writer, list backup.Snapshots) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "CREATED\tRESTORABLE\tREVISION\tKEYS\tSIZE\tFILE")
	for _, e := range list.Backups {
		fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%s\t%s\n",
			e.Created.Format("2006-01-02 15:04 MST"), yes(e.Restorable), e.Revision, e.Keys, atomicfile.Size(e.Backup.Size), e.Backup.Name)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	lines := list.AllUnreadable()
	if list.LastRun == nil {
		return printLines(out, lines)
	}
	if list.LastRun.Problem != "" {
		lines = append(lines, "the latest run: "+list.LastRun.Problem)
	}
	for _, c := range list.LastRun.Copies {
		if c.Problem != "" {
			lines = append(lines, "the latest run: copy to "+c.Target+": "+c.Problem)
		}
	}
	return printLines(out, lines)
}

func yes(b bool) string {
	if b {
		return "yes"
	}
	return "NO"
}
