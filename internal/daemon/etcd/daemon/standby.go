// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/standby"
	"github.com/muster-project/muster/internal/backupcopy/target"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

// share serves the backups of this control plane to a host of the second site, whose key
// runs this command only.
func (c *command) share() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use: "share", Short: "Let another host read the backups by SFTP on the standard streams", Args: arguments("share", ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if _, err := os.Stat(volumeController); err == nil {
				return syscall.Exec(storage, []string{storage, "share"}, os.Environ())
			}
			conf, err := backup.Load(file)
			if err != nil {
				return err
			}
			return target.Share(cmd.Context(), conf.Directory, nil, target.Streams{Reader: c.in, Writer: c.out})
		},
	}
	cmd.Flags().StringVar(&file, "config", backup.DefaultPath, "configuration of the backups")
	return cmd
}

// standby makes the commands of a host of the second site. They work as the owner of the
// copies, who can do nothing else.
func (c *command) standby() *cobra.Command {
	all := group("standby", "Copies of the backups of a cluster at another site")
	for _, one := range []struct {
		use, short string
		do         func(ctx context.Context, conf standby.Config, name string) error
	}{
		{"fetch", "Fetch the newest backup, and delete old copies", c.fetch},
		{"status", "List the copies, and what is wrong", c.standbyStatus},
		{"test BACKUP", "Restore a copy for a test; its key is read from standard input", c.testCopy},
		{"key", "Print the public key with which this host logs in to the control planes", c.standbyKey},
	} {
		var file string
		name, arg, _ := strings.Cut(one.use, " ")
		cmd := &cobra.Command{
			Use: one.use, Short: one.short, Args: arguments(name, arg),
			RunE: func(cmd *cobra.Command, args []string) error {
				conf, err := standby.Load(file)
				if err != nil {
					return err
				}
				if err := becomeOwner(conf.Directory); err != nil {
					return err
				}
				return one.do(cmd.Context(), conf, strings.Join(args, ""))
			},
		}
		cmd.Flags().StringVar(&file, "config", standby.DefaultPath, "configuration of the copies")
		all.AddCommand(c.reports(cmd))
	}
	return all
}

func (c *command) fetch(ctx context.Context, conf standby.Config, _ string) error {
	unlock, err := awaitLock(ctx, conf.Directory)
	if err != nil {
		return err
	}
	defer unlock()
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	run := standby.Fetcher{
		Config: conf, Open: target.Use, Store: backup.Directory(conf.Directory), Now: time.Now, Volumes: true,
		Free: func() (int64, error) { return free(conf.Directory) },
	}.Run(ctx)
	if err := writeJSON(filepath.Join(conf.Directory, standby.LastRun), run); err != nil {
		return err
	}
	if err := writeMetrics(conf); err != nil {
		return err
	}
	if run.Problem != "" {
		return errors.New(run.Problem)
	}
	return show(c, run, func(out io.Writer, r standby.Run) error {
		text := "there is no newer backup"
		if r.Fetched != "" {
			text = "fetched " + r.Fetched
		}
		return printLines(out, []string{text})
	})
}

// awaitLock waits until no other run uses the directory.
func awaitLock(ctx context.Context, dir string) (unlock func(), err error) {
	err = poll.Until(ctx, func(context.Context) (bool, error) {
		unlock, err = lock(dir)
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return false, nil
		}
		return true, err
	})
	return unlock, err
}

func free(dir string) (int64, error) {
	space, err := backup.SpaceOf(dir)
	return space.Free, err
}

func writeJSON(path string, v any) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(path, 0o600, text)
}

func writeMetrics(conf standby.Config) error {
	// Without the context, which may have ended the run.
	report, err := reportOf(context.Background(), conf)
	return errors.Join(err, atomicfile.Write(conf.Metrics, 0o644, []byte(report.Metrics())))
}

// reportOf describes the copies. What was never written is missing in it.
func reportOf(ctx context.Context, conf standby.Config) (standby.Report, error) {
	r := standby.Report{Schema: standby.Schema, MaxAgeSeconds: conf.MaxAge.Seconds()}
	found, list := backup.List(ctx, backup.Directory(conf.Directory), conf.Cluster)
	r.Backups = found.Entries
	r.Unreadable = slices.Concat(found.Unreadable, readResult(filepath.Join(conf.Directory, standby.LastRun), &r.LastRun),
		readResult(filepath.Join(conf.Directory, standby.LastTest), &r.LastTest))
	var space error
	r.FreeBytes, space = free(conf.Directory)
	return r, errors.Join(list, space)
}

// readResult reads the result of a run, if there is one. It returns why it cannot, which is no
// reason to hide the backups.
func readResult[T any](path string, result **T) []string {
	if err := readJSON(path, result); err != nil {
		*result = nil
		return []string{err.Error()}
	}
	return nil
}

func readJSON(path string, v any) error {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, v); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}

func (c *command) standbyStatus(ctx context.Context, conf standby.Config, _ string) error {
	report, err := reportOf(ctx, conf)
	return errors.Join(err, show(c, report, func(out io.Writer, r standby.Report) error {
		if err := printSnapshots(out, backup.Snapshots{Backups: r.Backups}); err != nil {
			return err
		}
		return printLines(out, r.Problems(time.Now()))
	}))
}

func (c *command) standbyKey(_ context.Context, conf standby.Config, _ string) error {
	line, err := target.PublicKey(conf.Sources[0].Key)
	if err != nil {
		return err
	}
	return printLines(c.out, []string{line})
}

// testCopy restores a copy. Its key, in hexadecimal, opens no other one.
func (c *command) testCopy(ctx context.Context, conf standby.Config, name string) error {
	text, err := io.ReadAll(io.LimitReader(c.in, 1<<10))
	if err != nil {
		return fmt.Errorf("read the key of the backup: %w", err)
	}
	key, err := hex.DecodeString(strings.TrimSpace(string(text)))
	if err != nil {
		return errors.New("the key of the backup is not hexadecimal") // which the cause would quote
	}
	unlock, err := awaitLock(ctx, conf.Directory)
	if err != nil {
		return err
	}
	defer unlock()
	begun := time.Now()
	err = restoreCopy(ctx, conf.Directory, name, age.NewInjectedFileKeyIdentity(key))
	if ctx.Err() != nil {
		return ctx.Err()
	}
	test := standby.Test{Schema: standby.Schema, Backup: name, Time: time.Now().UTC().Truncate(time.Second), Seconds: time.Since(begun).Round(time.Millisecond).Seconds()}
	if err != nil {
		test.Problem = err.Error()
	}
	if err := writeJSON(filepath.Join(conf.Directory, standby.LastTest), test); err != nil {
		return err
	}
	// systemd creates the directory of the metrics for the first run after a boot.
	if err := writeMetrics(conf); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err != nil {
		return err
	}
	return show(c, test, func(out io.Writer, t standby.Test) error {
		return printLines(out, []string{fmt.Sprintf("%s was restored in %.0f s", t.Backup, t.Seconds)})
	})
}

// restoreCopy opens a copy, restores its database into a temporary directory, and compares
// it with what the control plane had.
func restoreCopy(ctx context.Context, dir, name string, key age.Identity) error {
	file, err := backup.Directory(dir).Get(ctx, name)
	if err != nil {
		return err
	}
	defer file.Close()
	archive, err := backup.Open(file, key)
	if err != nil {
		return err
	}
	defer archive.Close()
	work, err := os.MkdirTemp(dir, workPrefix)
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	content, err := archive.Open(backup.Database)
	if err != nil {
		return err
	}
	database := filepath.Join(work, backup.Database)
	if err := writeFrom(database, content); err != nil {
		return atomicfile.Explain(err, dir, dir, archive.Manifest.Size)
	}
	got, err := verify(ctx, database)
	if err != nil {
		return err
	}
	if m := archive.Manifest; got.Hash != m.Hash || got.Keys != m.Keys || got.Revision != m.Revision {
		return fmt.Errorf("it has %d keys at revision %d, and the control plane had %d at revision %d with other content", got.Keys, got.Revision, m.Keys, m.Revision)
	}
	return nil
}

func writeFrom(path string, content io.Reader) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}

// Where the unit of the controller of volumes exists, its program shares the backups, with those of the volumes.
const volumeController, storage = "/etc/systemd/system/muster-volume-controller.service", "/opt/muster/bin/muster-storage"
