// SPDX-License-Identifier: Apache-2.0

package restic

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
)

// Init creates the repository.
func (r Repository) Init(ctx context.Context) error { return r.run(ctx, "", nil, "init") }

// Summary is the result of a backup (https://restic.readthedocs.io/en/stable/075_scripting.html#summary).
type Summary struct {
	Snapshot   string `json:"snapshot_id"`
	Unmodified int    `json:"files_unmodified"` // that were not read
	Bytes      int64  `json:"total_bytes_processed"`
	// Incomplete is set if some files could not be read.
	Incomplete error `json:"-"`
}

// exitIncomplete is restic's exit code for a snapshot that lacks files.
const exitIncomplete = 3

// Backup creates a snapshot of a directory. It reads only the files that differ from those of a parent snapshot, which may be "".
func (r Repository) Backup(ctx context.Context, directory, parent string) (Summary, error) {
	if parent == "" {
		return r.backup(ctx, directory, "--force")
	}
	return r.backup(ctx, directory, "--parent", parent)
}

// BackupCopy is Backup for a copy of the parent's directory. Files with the same size and modification time get the parent's content.
func (r Repository) BackupCopy(ctx context.Context, directory, parent string) (Summary, error) {
	return r.backup(ctx, directory, "--parent", parent, "--ignore-inode")
}

func (r Repository) backup(ctx context.Context, directory string, args ...string) (s Summary, err error) {
	var out bytes.Buffer
	err = r.run(ctx, directory, &out, append([]string{"backup", "--json", "--quiet", "--no-scan", "--host", "muster", Volume}, args...)...)
	if exit, is := errors.AsType[*Error](err); is && exit.Code == exitIncomplete {
		s.Incomplete, err = err, nil
	}
	if err != nil {
		return s, err
	}
	if err := json.Unmarshal(out.Bytes(), &s); err != nil || s.Snapshot == "" {
		return s, fmt.Errorf("restic backup has printed no snapshot: %.200q", out.Bytes())
	}
	return s, nil
}

// Restore writes a snapshot to an empty directory.
func (r Repository) Restore(ctx context.Context, snapshot, directory string) error {
	return r.run(ctx, directory, nil, "restore", "--quiet", "--no-lock", "--sparse", "--target", "/", snapshot)
}

// TestRestore reads all files of a snapshot, and writes them nowhere.
func (r Repository) TestRestore(ctx context.Context, snapshot string) error {
	return r.run(ctx, "", io.Discard, "dump", "--quiet", "--no-lock", "--no-cache", snapshot, "/")
}

// Prune deletes the data that no snapshot needs. Without room it deletes only the packs that have nothing else.
func (r Repository) Prune(ctx context.Context, hasRoom bool) error {
	if !hasRoom {
		return r.run(ctx, "", nil, "prune", "--quiet", "--max-repack-size", "0")
	}
	return r.run(ctx, "", nil, "prune", "--quiet", "--max-unused", "10%")
}

// Damage is what Check has found. Any other error says nothing about the repository.
type Damage struct {
	Errors int      `json:"num_errors"`
	Packs  []string `json:"broken_packs"`
}

func (d *Damage) Error() string { return fmt.Sprintf("restic check has found %d errors", d.Errors) }

// Check verifies the structure of the repository, and with readData all its content. It uses no cache, as a full disk would look like damage.
func (r Repository) Check(ctx context.Context, readData bool) error {
	args := []string{"check", "--json", "--quiet", "--no-cache"}
	if readData {
		args = append(args, "--read-data")
	}
	var out bytes.Buffer
	err := r.run(ctx, "", &out, args...)
	var found Damage
	if exit, is := errors.AsType[*Error](err); is && exit.Code == 1 && json.Unmarshal(out.Bytes(), &found) == nil && found.Errors > 0 {
		return &found
	}
	return err
}

// Repair removes what is missing or damaged from the index, so that the next backup stores it again.
func (r Repository) Repair(ctx context.Context, broken []string) error {
	if err := r.run(ctx, "", nil, "repair", "index", "--quiet"); err != nil || len(broken) == 0 {
		return err
	}
	return errors.Join(r.run(ctx, "", nil, append([]string{"repair", "packs", "--quiet"}, broken...)...), os.RemoveAll(r.Work)) // which has copies of them
}
