// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/cenkalti/backoff/v5"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

// workPrefix is that of directories with an unencrypted database during a run.
const workPrefix = "run-"

// lock makes sure that there is one run at a time, and removes what one has left that was
// killed.
func lock(dir string) (unlock func(), err error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w: another run is using it: try again once it has ended", dir, err)
	}
	entries, err := f.ReadDir(-1)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), workPrefix) || atomicfile.IsUnfinished(e.Name()) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("remove files of an interrupted backup: %w", err)
	}
	return func() { f.Close() }, nil
}

// makeBackup takes a snapshot, tests it, and stores it with the other files. The error
// means that there is no backup; one that cannot be restored has a Problem.
func makeBackup(ctx context.Context, conf backup.Config, manual bool) (backup.Entry, error) {
	files, missing := backup.Expand(conf.Files) // without them, the database is still worth a backup
	work, err := os.MkdirTemp(conf.Directory, workPrefix)
	if err != nil {
		return backup.Entry{}, err
	}
	defer os.RemoveAll(work)
	// Before the snapshot: the keys of that moment decrypt the Secrets in it.
	if err := copyAll(files, work); err != nil {
		return backup.Entry{}, err
	}
	database := filepath.Join(work, backup.Database)
	tls := etcd.TLS{Cert: conf.Etcd.Cert, Key: conf.Etcd.Key, CA: conf.Etcd.CA}
	taken, err := member.Snapshot(ctx, conf.Etcd.Endpoints, tls, database, func(size int64) error { return fits(conf.Directory, size) })
	if err != nil {
		return backup.Entry{}, err
	}
	m := backup.Manifest{
		Cluster: conf.Cluster, Created: time.Now(), Host: conf.Host, Manual: manual, Revision: taken.Revision,
		EtcdVersion: taken.Version, Kubernetes: conf.Versions.Kubernetes, Emulated: conf.Versions.Emulated, Muster: conf.Versions.Muster,
	}
	summary, err := verify(ctx, database)
	if ctx.Err() != nil {
		return backup.Entry{}, ctx.Err()
	}
	if err == nil {
		m.Keys, m.Hash, m.Objects = summary.Keys, summary.Hash, summary.Objects
		err = taken.Compare(summary)
	}
	if err = errors.Join(err, missing); err != nil {
		m.Problem = err.Error()
	}
	m.Restorable = err == nil
	return backup.Write(conf.Directory, conf.Recipients, m, append([]backup.Source{{Name: backup.Database, Path: database}}, files...))
}

// reserve is the free space that a backup needs besides its files, in bytes. The member of the test
// allocates up to 256 MB for its log. The rest stays for etcd, which often has the same disk, and
// ends when that is full.
const reserve = 1 << 30

// spaceOf is replaced by tests.
var spaceOf = backup.SpaceOf

// needed returns the free bytes that the backup of a database with size bytes needs. It is there
// twice: the snapshot, with the restored data and later with the encrypted file.
func needed(size int64) int64 { return 2*size + reserve }

// fits returns a *atomicfile.NoSpaceError unless dir has room for a backup of a database with size bytes.
func fits(dir string, size int64) error {
	space, err := spaceOf(dir)
	if err == nil && space.Free < needed(size) {
		return fmt.Errorf("%w: free some, or lower backup.keep", &atomicfile.NoSpaceError{Mount: dir, Need: needed(size), Free: space.Free})
	}
	return err
}

// copyAll copies files to a directory, and has the backup read the copies.
func copyAll(files []backup.Source, dir string) error {
	for i := range files {
		to := filepath.Join(dir, fmt.Sprintf("file-%d", i))
		info, err := os.Stat(files[i].Path)
		if err != nil {
			return err
		}
		// systemd has bound the file when the service started. A later attempt would store former keys with newer data.
		if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Nlink == 0 && !isInventory(files[i].Name) {
			return backoff.Permanent(fmt.Errorf("the backup was discarded, because %s changed while it ran: run `muster backup create`", files[i].Name))
		}
		data, err := os.ReadFile(files[i].Path)
		if err != nil {
			return err
		}
		if err := errors.Join(os.WriteFile(to, data, 0o600), os.Chmod(to, info.Mode().Perm())); err != nil {
			return err
		}
		files[i].Path = to
	}
	return nil
}

// isInventory reports whether a file is the copy of the inventory or of the files that it names.
// Every edit that is applied replaces them, and the data can be restored with the former ones.
func isInventory(name string) bool { return strings.HasPrefix(filepath.Base(name), "inventory") }

// verify runs `muster-etcd verify`. etcd ends the process on data that it cannot use, and
// its memory is free again afterwards.
func verify(ctx context.Context, file string) (member.Summary, error) {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "verify", "--output", "json", file)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	var out, errOut bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errOut
	var summary member.Summary
	if err := cmd.Run(); err != nil {
		lines := strings.Split(strings.TrimSpace(errOut.String()), "\n")
		return summary, fmt.Errorf("test the restore: %w: %s", err, strings.TrimPrefix(lines[len(lines)-1], "muster-etcd: "))
	}
	if err := json.Unmarshal(out.Bytes(), &summary); err != nil {
		return summary, fmt.Errorf("test the restore: read its result: %w", err)
	}
	return summary, nil
}

// snapshot writes the database of the local member to a file, which exists only once it was tested.
func snapshot(ctx context.Context, conf etcd.Config, file string) error {
	untested := file + ".part"
	defer os.Remove(untested)
	// The member of a host that has just unpacked programs may answer late.
	taken, err := backoff.Retry(ctx, func() (member.Taken, error) {
		return member.Snapshot(ctx, conf.ListenClientURLs[:1], conf.Health, untested, func(size int64) error { return fits(filepath.Dir(file), size) })
	}, backoff.WithMaxTries(5))
	if err != nil {
		return err
	}
	summary, err := verify(ctx, untested)
	if err == nil {
		err = taken.Compare(summary)
	}
	if err != nil {
		return fmt.Errorf("test the snapshot: %w", err)
	}
	return atomicfile.Rename(untested, file)
}
