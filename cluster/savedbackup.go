// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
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
	if err := c.downloadFromAny(ctx, b, saved.Path); errtree.Has[*hostconn.HostError](err) {
		return SavedBackup{}, err
	} else if err != nil {
		return SavedBackup{}, fmt.Errorf("download %s: %w", b.Backup.Name, err)
	}
	if err := saved.test(keys); err != nil {
		return SavedBackup{}, err
	}
	return saved, nil
}

// test decrypts and verifies the file if one of the keys fits, and sets Untested.
func (b *SavedBackup) test(keys []age.Identity) error {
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

// SaveBackups prepares a Reset, which deletes the backups on the hosts: it saves all that can be restored, and
// then a new one. It returns them, the newest first. The error, beside them, is why a restore could not
// undo the reset. A cluster that has never served needs no backup.
func (c *Cluster) SaveBackups(ctx context.Context, s State, dir string, keys []age.Identity) ([]SavedBackup, error) {
	ended := s.hasEnded(c.Inventory)
	servers := slices.DeleteFunc(c.ControlPlanes(), func(name string) bool {
		f := s.Facts[name]
		return !f.Served || ended && len(f.BackupRecipients) == 0 // an interrupted reset has deleted the configuration
	})
	all, _, failed := c.backupsWithReplicas(ctx, servers)
	var saved []SavedBackup
	for _, b := range slices.DeleteFunc(all, func(b Backup) bool { return !b.Restorable }) { // first: a new one displaces the oldest
		one, err := c.SaveBackup(ctx, b, dir, nil)
		failed = errors.Join(failed, err)
		if err != nil && !errtree.Has[*hostconn.HostError](err) { // this computer cannot store the others either
			return saved, failed
		}
		if err == nil {
			one.Untested = "only the newest backup is decrypted"
			saved = append(saved, one)
		}
	}
	serves := len(servers) > 0
	if !serves {
		if nodes, others := c.servedNodes(ctx, s); len(nodes) > 0 {
			return saved, fmt.Errorf("the API server at %s still serves %s, and is on no control plane of the inventory that answers", strings.Join(others, ", "), prose.ShortList(nodes))
		}
	}
	switch {
	case !serves && s.Unreachable(c.ControlPlanes()...) != nil && s.runsPods():
		return saved, errors.Join(errors.New("no control plane of the cluster answers"), failed)
	case !serves || ended: // no write follows the newest backup
	case s.Members == nil || membership.Tolerates(s.Members) < 0:
		return saved, errors.Join(errors.New("etcd is down, so the writes since the last backup cannot be saved"), failed)
	default:
		created, err := c.createOnFirst(ctx, servers)
		if !created.Restorable { // other errors are about copies
			return saved, errors.Join(err, failed)
		}
		newest, err := c.SaveBackup(ctx, created, dir, nil)
		if err != nil {
			return saved, errors.Join(err, failed)
		}
		saved = slices.Insert(saved, 0, newest)
	}
	if len(saved) == 0 {
		return nil, failed
	}
	err := saved[0].test(keys)
	if err == nil && saved[0].Untested != "" {
		err = errors.New("the newest backup is saved, but " + saved[0].Untested)
	}
	return saved, errors.Join(err, failed)
}

// hasEnded reports whether etcd has no writes that a new backup could save: a switchover or a reset has stopped the
// control planes for good, or all members have lost their data.
func (s State) hasEnded(inv inventory.Inventory) bool {
	members := names(inv.WithRole(inventory.Etcd))
	hasData := func(name string) bool { return s.Facts[name].Database || s.isLeftOut(name) }
	if s.Members == nil && !slices.ContainsFunc(members, hasData) {
		return true
	}
	runs := func(name string) bool { return s.Facts[name].Serves || s.Facts[name].KubeletRuns }
	return s.isStopped() && !slices.ContainsFunc(names(inv.WithRole(inventory.ControlPlane)), runs)
}

// runsPods reports whether a kubelet runs on a host that has answered.
func (s State) runsPods() bool {
	for _, f := range s.Facts {
		if f.KubeletRuns {
			return true
		}
	}
	return false
}
