// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/diagnose"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/pool"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
)

// Backup is a backup that a control plane has.
type Backup struct {
	backup.Entry
	On string `json:"on"` // the control plane
	// dir is where it is there; empty is templates.BackupDir.
	dir string
}

func (b Backup) path() string { return cmp.Or(b.dir, templates.BackupDir) + "/" + b.Backup.Name }

// recipients returns the public keys to which backups are encrypted: those of the
// inventory, else those that the control planes have, else BackupKey.
func (c *Cluster) recipients(s State) []string {
	if len(c.Inventory.Backup.Recipients) > 0 {
		return c.Inventory.Backup.Recipients
	}
	if has := s.BackupRecipients(); len(has) > 0 {
		return has
	}
	if c.BackupKey == "" {
		return nil
	}
	return []string{c.BackupKey}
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

// Backups returns what each control plane has, the newest first, and one sentence for each file
// that was left out. The error joins those of the control planes that did not answer.
func (c *Cluster) Backups(ctx context.Context) (all []Backup, unreadable []string, err error) {
	hosts := c.ControlPlanes()
	found, errs := allSnapshots(ctx, c.Pool, hosts)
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

// allSnapshots asks the hosts side by side. Answers and errors are in their order.
func allSnapshots(ctx context.Context, r Runner, hosts []string) ([]backup.Snapshots, []error) {
	found, errs := make([]backup.Snapshots, len(hosts)), make([]error, len(hosts))
	var asked sync.WaitGroup
	for i, host := range hosts {
		asked.Go(func() { found[i], errs[i] = snapshots(ctx, r, host) })
	}
	asked.Wait()
	return found, errs
}

func snapshots(ctx context.Context, r Runner, host string) (backup.Snapshots, error) {
	var found backup.Snapshots
	out, err := r.Run(ctx, host, templates.BinDir+"/muster-etcd", "snapshots", "-o", "json")
	if exit := new(remote.ExitError); errors.As(err, &exit) && exit.Code == commandNotFound {
		err = errors.New("muster-etcd is not installed: if the host has lost its disk, `muster restore FILE` needs a backup that you have downloaded, or one of `backup.copies`")
	}
	if err != nil {
		return found, &pool.HostError{Host: host, Err: fmt.Errorf("list its backups: %w", err)}
	}
	if err := json.Unmarshal(out, &found); err != nil {
		return found, &pool.HostError{Host: host, Err: fmt.Errorf("decode the list of its backups: %w", err)}
	}
	return found, nil
}

// CreateBackup creates a backup on the first control plane that can be reached, and
// returns it once it was tested. One that cannot be restored is returned with an error.
func (c *Cluster) CreateBackup(ctx context.Context) (Backup, error) {
	var errs []error
	for _, host := range c.ControlPlanes() {
		_, err := c.Pool.Link(ctx, host)
		if err == nil {
			if err := checkMark(ctx, c.Pool, c.Inventory, host); errtree.Has[*ForeignError](err) { // a new backup displaces the oldest
				return Backup{}, err
			}
			return createBackup(ctx, c.Pool, host)
		}
		errs = append(errs, &pool.HostError{Host: host, Err: err})
	}
	return Backup{}, errors.Join(errs...)
}

// createBackup starts the same unit as the timer, so that two do not run side by side.
func createBackup(ctx context.Context, r Runner, host string) (Backup, error) {
	before, err := snapshots(ctx, r, host)
	if err != nil {
		return Backup{}, err
	}
	_, failed := r.Run(ctx, host, "systemctl", "start", templates.BackupService)
	found, err := snapshots(ctx, r, host)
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
		return Backup{}, &pool.HostError{Host: host, Err: fmt.Errorf("create a backup: %w", problem)}
	}
	made := Backup{Entry: *run.Backup, On: host}
	if !made.Restorable {
		return made, &pool.HostError{Host: host, Err: fmt.Errorf("%s cannot be restored: %s", made.Backup.Name, made.Problem)}
	}
	var errs []error
	for _, copied := range run.Copies {
		if copied.Problem != "" {
			errs = append(errs, &pool.HostError{Host: host, Err: fmt.Errorf("copy the backup to %s: %s", copied.Target, copied.Problem)})
		}
	}
	return made, errors.Join(errs...)
}

// Download copies the encrypted file of a backup to w, and compares its checksum.
func (c *Cluster) Download(ctx context.Context, b Backup, w io.Writer) error {
	link, err := c.Pool.Link(ctx, b.On)
	if err != nil {
		return &pool.HostError{Host: b.On, Err: err}
	}
	file, err := link.Start(ctx, remote.Cmd{Argv: []string{"cat", b.path()}})
	if err != nil {
		return &pool.HostError{Host: b.On, Err: err}
	}
	defer file.Close()
	sum := sha256.New()
	n, err := io.Copy(io.MultiWriter(w, sum), file)
	if err == nil { // otherwise the program may wait for its output to be read
		err = file.Wait()
	}
	if err != nil {
		return &pool.HostError{Host: b.On, Err: fmt.Errorf("download %s: %w", b.Backup.Name, err)}
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != b.Backup.SHA256 {
		return &pool.HostError{Host: b.On, Err: fmt.Errorf("download %s: %d bytes with checksum %.12s, want %d with %.12s: the file on the host is damaged; use another backup",
			b.Backup.Name, n, got, b.Backup.Size, b.Backup.SHA256)}
	}
	return nil
}

// backups finds the newest backup that can be restored, and what keeps a control plane from
// creating more.
func (l *look) backups(ctx context.Context) {
	hosts := l.answering(inventory.ControlPlane)
	found, errs := allSnapshots(ctx, l.hosts, hosts)
	now := time.Now()
	for i, host := range hosts {
		h := l.host(host)
		if errs[i] != nil {
			h.foundFirst(diagnose.NoBackup("its backups cannot be listed", errs[i].Error()))
			continue
		}
		for _, b := range found[i].Backups {
			if b.Restorable && (l.status.Backup == nil || b.Created.After(l.status.Backup.Created)) {
				l.status.Backup = &Backup{Entry: b, On: host}
			}
		}
		if f := unfinished(found[i].LastRun, now, l.cluster.Backup.Every); f != nil {
			h.found(f)
		} else {
			h.foundFirst(l.failedRun(ctx, host))
		}
		if files := found[i].AllUnreadable(); len(files) > 0 {
			h.found(diagnose.NoBackup("some files of backups cannot be read", files...))
		}
	}
	if b := l.status.Backup; b != nil {
		l.host(b.On).found(outdated(b.Created, now, l.cluster.Backup.Every))
	}
}

// failedRun is the finding that a run has failed without a result that explains it: it was killed,
// or could not write one.
func (l *look) failedRun(ctx context.Context, host string) *diagnose.Finding {
	// The exit code is that of a unit that is not active.
	if state, _ := l.hosts.Run(ctx, host, "systemctl", "is-active", templates.BackupService); strings.TrimSpace(string(state)) != "failed" {
		return nil
	}
	return diagnose.NoBackup("the latest backup failed", templates.BackupService+" has ended before it recorded its result")
}

// copyTime is how long a copy may run before it is reported, as by the alert BackupNotCopied.
const copyTime = 15 * time.Minute

// unfinished is the finding that the latest run has created no backup or not all copies, or that
// it was long ago.
func unfinished(run *backup.Run, now time.Time, every time.Duration) *diagnose.Finding {
	if run == nil {
		return nil
	}
	if run.Problem != "" {
		return diagnose.NoBackup("the latest backup failed", run.Problem)
	}
	var reasons []string
	for _, c := range run.Copies {
		switch {
		case c.Problem == "":
		case c.Begun.IsZero():
			reasons = append(reasons, fmt.Sprintf("copy to %s: %s", c.Target, c.Problem))
		case now.Sub(c.Begun) >= copyTime:
			reasons = append(reasons, fmt.Sprintf("copy to %s: %s since %s", c.Target, c.Problem, utcMinute(c.Begun)))
		}
	}
	switch {
	case len(reasons) > 0:
		return diagnose.NoBackup("the latest backup was not copied", reasons...)
	case overdue(run.Time, now, every):
		return diagnose.NoBackup(fmt.Sprintf("its latest backup is of %s, and it should create one every %s", utcMinute(run.Time), every))
	}
	return nil
}

// overdue reports whether two intervals and an hour have passed since a time.
func overdue(since, now time.Time, every time.Duration) bool {
	return now.Sub(since) >= 2*every+time.Hour
}

func utcMinute(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }

// outdated is the finding that the newest backup is overdue.
func outdated(created, now time.Time, every time.Duration) *diagnose.Finding {
	if !overdue(created, now, every) {
		return nil
	}
	return diagnose.NoBackup(fmt.Sprintf("the newest backup is of %s, and there should be one every %s", utcMinute(created), every))
}
