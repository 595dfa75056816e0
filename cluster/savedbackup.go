// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/etcd/membership"
	"github.com/muster-project/muster/internal/atomicfile"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/pool"
)

// SavedBackup is a backup in a file of this computer.
type SavedBackup struct {
	Backup
	Path string `json:"path"`
	// Untested is why the file was not decrypted as a test; empty if it was.
	Untested string `json:"untested,omitempty"`
}

// SaveBackup downloads a backup to a directory, which it creates. If one of the keys fits, it then decrypts and
// verifies the file.
func (c *Cluster) SaveBackup(ctx context.Context, b Backup, dir string, keys []age.Identity) (SavedBackup, error) {
	if !backup.IsFile(b.Backup.Name) {
		return SavedBackup{}, fmt.Errorf("%s lists a backup with the invalid name %q: use another backup", b.On, b.Backup.Name)
	}
	saved := SavedBackup{Backup: b, Path: filepath.Join(dir, b.Backup.Name)}
	if err := c.downloadTo(ctx, b, saved.Path); errtree.Has[*pool.HostError](err) {
		return SavedBackup{}, err
	} else if err != nil {
		return SavedBackup{}, fmt.Errorf("download %s: %w", b.Backup.Name, err)
	}
	if err := b.CheckKeys(keys); err != nil {
		saved.Untested = err.Error()
		return saved, nil
	}
	file, err := os.Open(saved.Path)
	if err != nil {
		return SavedBackup{}, err
	}
	defer file.Close()
	archive, err := backup.Open(file, keys...)
	if err != nil {
		return SavedBackup{}, fmt.Errorf("test %s: %w", saved.Path, err)
	}
	return saved, archive.Close()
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

// SaveBackups prepares a Reset, which deletes the backups on the hosts: it saves all that can be restored, and
// then a new one. It returns them, the newest first. The error, beside them, is why a restore could not
// undo the reset. A cluster that has never served needs no backup.
func (c *Cluster) SaveBackups(ctx context.Context, s State, dir string, keys []age.Identity) ([]SavedBackup, error) {
	served := func(name string) bool { return s.Facts[name].Served }
	servers := c.without(slices.DeleteFunc(c.ControlPlanes(), served))
	if len(servers.ControlPlanes()) == 0 {
		if slices.ContainsFunc(c.Names(), func(name string) bool { return s.Facts[name].KubeletRuns }) {
			return nil, errors.New("no control plane of the cluster answers")
		}
		return nil, nil
	}
	var saved []SavedBackup
	all, _, failed := servers.Backups(ctx)
	for _, b := range slices.DeleteFunc(all, func(b Backup) bool { return !b.Restorable }) { // first: a new one displaces the oldest
		one, err := c.SaveBackup(ctx, b, dir, nil)
		if failed = errors.Join(failed, err); err == nil {
			one.Untested = "only the new backup is decrypted"
			saved = append(saved, one)
		}
	}
	if s.Members == nil || membership.Tolerates(s.Members) < 0 {
		return saved, errors.Join(errors.New("etcd is down, so no new backup can be created"), failed)
	}
	created, err := servers.CreateBackup(ctx)
	if !created.Restorable { // other errors are about copies
		return saved, errors.Join(err, failed)
	}
	newest, err := c.SaveBackup(ctx, created, dir, keys)
	if err != nil {
		return saved, errors.Join(err, failed)
	}
	if newest.Untested != "" {
		failed = errors.Join(errors.New("the new backup is saved, but "+newest.Untested), failed)
	}
	return slices.Insert(saved, 0, newest), failed
}
