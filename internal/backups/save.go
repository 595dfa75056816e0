// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/remote"
)

// Saved is a backup in a file of this computer.
type Saved struct {
	Backup
	Path string `json:"path"`
	// Untested is why the file was not decrypted as a test; empty if it was.
	Untested string `json:"untested,omitempty"`
}

// Save downloads a backup to a directory, which it creates. If one of the keys fits, it then decrypts and
// verifies the file.
func (c *Cluster) Save(ctx context.Context, b Backup, dir string, keys []age.Identity) (Saved, error) {
	if !backup.IsFile(b.Backup.Name) {
		return Saved{}, fmt.Errorf("%s lists a backup with the invalid name %q: use another backup", b.On, b.Backup.Name)
	}
	saved := Saved{Backup: b, Path: filepath.Join(dir, b.Backup.Name)}
	if err := c.downloadFromAny(ctx, b, saved.Path); errtree.Has[*hostconn.HostError](err) {
		return Saved{}, err
	} else if err != nil {
		return Saved{}, fmt.Errorf("download %s: %w", b.Backup.Name, err)
	}
	if err := saved.Test(keys); err != nil {
		return Saved{}, err
	}
	return saved, nil
}

// Test decrypts and verifies the file if one of the keys fits, and sets Untested.
func (b *Saved) Test(keys []age.Identity) error {
	if err := b.CheckKeys(keys); err != nil {
		b.Untested = err.Error()
		return nil
	}
	file, err := os.Open(b.Path)
	if err != nil {
		return err
	}
	defer file.Close()
	archive, err := backup.Open(file, keys...)
	if err != nil {
		return fmt.Errorf("test %s: %w", b.Path, err)
	}
	b.Untested = ""
	return archive.Close()
}

// downloadTo writes the file completely, or not at all.
func (c *Cluster) downloadTo(ctx context.Context, b Backup, path string) error {
	if err := atomicfile.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	file, err := atomicfile.Create(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer file.Discard()
	if err := c.Download(ctx, b, file); err != nil {
		return err
	}
	return file.Commit(path, 0o600)
}

// downloadFromAny tries the hosts that have a backup in turn. The word of a host with replicas replaces no file: it could
// send anything under the name of a backup that was saved before.
func (c *Cluster) downloadFromAny(ctx context.Context, b Backup, path string) error {
	if _, err := os.Lstat(path); err == nil && b.IsReplica() {
		if err := backup.Check(ctx, backup.Directory(filepath.Dir(path)), b.Entry); err != nil {
			return fmt.Errorf("%s differs from the replica on %s: %w: move that file away to download the replica", path, b.On, err)
		}
		return nil
	}
	var errs []error
	for _, place := range b.Places() {
		err := c.downloadTo(ctx, place, path)
		if !errtree.Has[*hostconn.HostError](err) {
			return err
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// Download copies the encrypted file of a backup to w, and compares its checksum.
func (c *Cluster) Download(ctx context.Context, b Backup, w io.Writer) error {
	link, err := c.Pool.Link(ctx, b.On)
	if err != nil {
		return &hostconn.HostError{Host: b.On, Err: err}
	}
	file, err := link.Start(ctx, remote.Cmd{Argv: []string{"cat", query.BackupPath(b)}})
	if err != nil {
		return &hostconn.HostError{Host: b.On, Err: err}
	}
	defer file.Close()
	sum := sha256.New()
	n, err := io.Copy(io.MultiWriter(w, sum), io.LimitReader(file, b.Backup.Size+1))
	if err == nil && n <= b.Backup.Size { // otherwise the program may wait for its output to be read
		err = file.Wait()
	}
	if err != nil {
		return &hostconn.HostError{Host: b.On, Err: fmt.Errorf("download %s: %w", b.Backup.Name, err)}
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != b.Backup.SHA256 {
		return &hostconn.HostError{Host: b.On, Err: fmt.Errorf("download %s: %d bytes with checksum %.12s, want %d with %.12s: the file on the host is damaged; use another backup",
			b.Backup.Name, n, got, b.Backup.Size, b.Backup.SHA256)}
	}
	return nil
}
