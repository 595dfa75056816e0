// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
)

// recipients returns the public keys to which backups are encrypted: those of the inventory, or else the
// operator's SSH key with those that the control planes have, or with BackupKey.
func (c *Cluster) recipients(s State) []string {
	if len(c.Inventory.Backup.Recipients) > 0 {
		return c.Inventory.Backup.Recipients
	}
	all := s.BackupRecipients()
	if len(all) == 0 && c.BackupKey != "" {
		all = []string{c.BackupKey}
	}
	if len(all) > 0 && c.operator.ssh != "" {
		all = union(all, []string{c.operator.ssh})
	}
	return all
}

// BackupRecipients returns the public keys to which the control planes encrypt backups.
func (s State) BackupRecipients() []string {
	var all []string
	for _, f := range s.Facts {
		all = union(all, f.BackupRecipients)
	}
	return all
}

// NewestFor returns the first of some backups, which have the order of Backups, that can be restored
// with the version of Kubernetes in an inventory.
func NewestFor(inv inventory.Inventory, all []Backup) (Backup, bool) {
	for _, b := range all {
		if b.Restorable && b.Kubernetes != "" && (Restore{Manifest: b.Manifest}).readable(inv) == nil {
			return b, true
		}
	}
	return Backup{}, false
}

// Backups returns what the control planes and the hosts with replicas have, the newest first, and one sentence for
// each file that was left out. The error joins those of the control planes that did not answer.
func (c *Cluster) Backups(ctx context.Context) (all []Backup, unreadable []string, err error) {
	return c.backupsWithReplicas(ctx, c.ControlPlanes())
}

// backupsWithReplicas is Backups for some of the control planes.
func (c *Cluster) backupsWithReplicas(ctx context.Context, servers []string) (all []Backup, unreadable []string, err error) {
	replicas := make(chan []query.Replicas, 1)
	go func() { replicas <- query.AllReplicas(ctx, c.shell(), c.replicaHosts()) }()
	all, unreadable, err = c.ownBackups(ctx, servers)
	return query.WithReplicas(all, c.Inventory.Cluster, <-replicas), unreadable, err
}

// ownBackups is Backups for what some control planes have created and still have.
func (c *Cluster) ownBackups(ctx context.Context, hosts []string) (all []Backup, unreadable []string, err error) {
	found, errs := query.AllSnapshots(ctx, c.Pool, hosts)
	for i, host := range hosts {
		for _, b := range found[i].Backups {
			if b.Cluster != "" && b.Cluster != c.Inventory.Cluster {
				errs[i] = &ForeignError{host, b.Cluster, c.Inventory.Cluster}
				continue
			}
			all = append(all, Backup{Entry: b, On: host})
		}
		for _, problem := range found[i].AllUnreadable() {
			unreadable = append(unreadable, host+": "+problem)
		}
	}
	slices.SortStableFunc(all, func(a, b Backup) int { return b.Created.Compare(a.Created) })
	return all, unreadable, errors.Join(errs...)
}

// CreateBackup creates a backup on the first control plane that can be reached, and
// returns it once it was tested and replicated. One that cannot be restored is returned with an error.
func (c *Cluster) CreateBackup(ctx context.Context) (Backup, error) {
	made, err := c.createOnFirst(ctx, c.ControlPlanes())
	if made.Restorable {
		made.Replicas = c.replicate(ctx, made)
	}
	return made, err
}

// createOnFirst creates a backup on the first of some control planes that can be reached.
func (c *Cluster) createOnFirst(ctx context.Context, servers []string) (Backup, error) {
	var errs []error
	for _, host := range servers {
		_, err := c.Pool.Link(ctx, host)
		if err == nil {
			if err := checkMark(ctx, c.Pool, c.Inventory, host); errtree.Has[*ForeignError](err) { // a new backup displaces another
				return Backup{}, err
			}
			return createBackup(ctx, c.Pool, host)
		}
		errs = append(errs, &hostconn.HostError{Host: host, Err: err})
	}
	return Backup{}, errors.Join(errs...)
}

// createBackup starts the same unit as the timer, so that two do not run side by side.
func createBackup(ctx context.Context, r Runner, host string) (Backup, error) {
	// A run that has already begun may lack the last writes, and fails if a restore has replaced its keys. Starting it waits for its end.
	if state, _ := r.Run(ctx, host, "systemctl", "is-active", templates.BackupService); strings.TrimSpace(string(state)) == "activating" {
		_, _ = r.Run(ctx, host, "systemctl", "start", templates.BackupService)
	}
	before, err := query.Snapshots(ctx, r, host)
	if err != nil {
		return Backup{}, err
	}
	// Without the mark it counts as a scheduled one. The run reports what is wrong with the directory.
	_, _ = r.Run(ctx, host, "touch", templates.BackupDir+"/"+backup.Request)
	_, failed := r.Run(ctx, host, "systemctl", "start", templates.BackupService)
	found, err := query.Snapshots(ctx, r, host)
	if err != nil {
		return Backup{}, errors.Join(failed, err)
	}
	run := found.LastRun
	if run != nil && before.LastRun != nil && run.Time.Equal(before.LastRun.Time) {
		run = nil // it ended before it could write its result
	}
	if run == nil || run.Backup == nil {
		problem := errors.New("`journalctl -u muster-backup` on it has the reason")
		if run != nil && run.Problem != "" {
			problem = errors.New(run.Problem)
		}
		return Backup{}, &hostconn.HostError{Host: host, Err: fmt.Errorf("create a backup: %w", problem)}
	}
	made := Backup{Entry: *run.Backup, On: host}
	if !made.Restorable {
		return made, &hostconn.HostError{Host: host, Err: fmt.Errorf("%s cannot be restored: %s", made.Backup.Name, made.Problem)}
	}
	var errs []error
	for _, copied := range run.Copies {
		if copied.Problem != "" {
			errs = append(errs, &hostconn.HostError{Host: host, Err: fmt.Errorf("copy the backup to %s: %s", copied.Target, copied.Problem)})
		}
	}
	return made, errors.Join(errs...)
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
