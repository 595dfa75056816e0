// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// Writer is a host that copies its backups to targets.
type Writer struct {
	Cluster, Host string
	// ID tells its copies from those of other machines. The names do not: a cluster that was
	// restored for a drill has the same ones as the cluster that serves.
	ID string
}

// writerFile has the Writer.ID, in the directory of the backups. It is in no backup.
const writerFile = "writer-id"

// Writer returns this host. It creates the ID at the first call; the caller has locked the
// directory.
func (c Config) Writer() (Writer, error) {
	file := filepath.Join(c.Directory, writerFile)
	text, err := os.ReadFile(file)
	id := strings.TrimSpace(string(text))
	if errors.Is(err, fs.ErrNotExist) || err == nil && id == "" {
		id = rand.Text()
		err = atomicfile.Write(file, 0o600, []byte(id+"\n"))
	}
	if err != nil {
		return Writer{}, fmt.Errorf("the ID that marks the copies of this host: %w", err)
	}
	return Writer{Cluster: c.Cluster, Host: c.Host, ID: id}, nil
}

// Sync copies the writer's backups that a target lacks and would retain, and reads each copy
// back. It deletes the writer's copies that are neither Retained nor History, also if it cannot copy,
// and never a backup of another machine. It returns the Listing.Unreadable of the target.
func (w Writer) Sync(ctx context.Context, from, to Store, keep int) (unreadable []string, err error) {
	local, err := List(ctx, from, w.Cluster)
	if err != nil {
		return nil, err
	}
	// Before the copies, so that a lower keep frees a full target for them. What cannot be deleted
	// is tried again below, and reported there.
	remote, err := w.copies(ctx, to, local.Entries)
	if err != nil {
		return nil, err
	}
	_ = remote.prune(ctx, to, withHistory(remote.Entries, keep))
	failed := w.copyMissing(ctx, from, to, local.Entries, remote.Entries, keep)
	if remote, err = w.copies(ctx, to, local.Entries); err != nil {
		return nil, errors.Join(failed, err)
	}
	return remote.Unreadable, errors.Join(failed, remote.prune(ctx, to, withHistory(remote.Entries, keep)))
}

func withHistory(entries []Entry, keep int) []Entry {
	return append(Retained(entries, keep), History(entries, keep)...)
}

// copies lists what the writer has stored on a target. local are its own backups.
func (w Writer) copies(ctx context.Context, to Store, local []Entry) (Listing, error) {
	found, err := List(ctx, to, w.Cluster)
	found.Entries = slices.DeleteFunc(found.Entries, func(e Entry) bool { return (w.ID == "" || e.CopiedBy != w.ID) && !has(local, e) })
	found.halves = slices.DeleteFunc(found.halves, func(file string) bool { // which have no ID
		name, _ := parseName(file)
		return name.host != w.Host
	})
	return found, err
}

// copyMissing copies the newest backup first, and ends at the first error.
//
// SFTP and S3 have no common error for a full target or quota. So after any failed upload the oldest copy of the History
// gives way, once for each backup. A target that is down deletes nothing.
func (w Writer) copyMissing(ctx context.Context, from, to Store, local, remote []Entry, keep int) error {
	missing := slices.DeleteFunc(slices.Clone(local), func(e Entry) bool { return has(remote, e) })
	history := History(remote, keep)
	for _, e := range Retained(slices.Concat(remote, missing), keep) {
		if !has(missing, e) {
			continue
		}
		e.CopiedBy = w.ID
		err := Copy(ctx, from, to, e)
		if oldest := len(history) - 1; err != nil && oldest >= 0 && Check(ctx, from, e) == nil {
			_ = Listing{Entries: history[oldest:]}.prune(ctx, to, nil) // the next attempt has the error
			history = history[:oldest]
			err = Copy(ctx, from, to, e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
