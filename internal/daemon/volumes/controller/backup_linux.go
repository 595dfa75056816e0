// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/volumes"
)

// oneLine returns the text of an error for a record, or "".
func oneLine(err error) string {
	if err == nil {
		return ""
	}
	return strings.ReplaceAll(err.Error(), "\n", "; ")
}

// backUp creates a backup of the volumes of some pods, and records its result.
func (l *leader) backUp(ctx context.Context, group []volumes.Volume, manual bool) error {
	names := []string{"backups on " + group[0].Node()}
	for _, v := range group {
		names = append(names, v.Record.Repository())
	}
	unlock, err := l.lock(ctx, names...)
	if err != nil {
		return err
	}
	defer unlock()
	defer l.slot()()
	for _, v := range group { // a task may have had the lock
		now, err := kube.Read[volumes.Object](l.store.Get(ctx), kube.Object(kube.Volumes, "", v.Name()))
		if err != nil || now.Metadata.UID != v.Metadata.UID {
			return cmp.Or(err, fmt.Errorf("%s was moved or restored meanwhile", v.Claim()))
		}
	}
	failed := l.create(ctx, group, manual)
	if !manual && errors.Is(failed, syscall.ECONNREFUSED) && !elapsed(l.nodes.since, retryAfter) {
		return failed // after an install or a power cut, nodes may start later than the controller: the next round tries again
	}
	errs := []error{failed}
	for _, v := range group {
		_, err := l.store.UpdateRecord(ctx, v.Record, func(r *volumes.Record) {
			r.Attempted, r.Problem, r.Final = time.Now().UTC(), oneLine(failed), v.Released()
			r.Outdated = r.Outdated && failed != nil
		})
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (l *leader) create(ctx context.Context, group []volumes.Volume, manual bool) error {
	node, err := l.withRestic(ctx, group[0].Node())
	if err != nil {
		return err
	}
	request := protocol.BackupRequest{Pause: volumes.LongestPause}
	var repositories []*repository
	for _, v := range group {
		r, err := l.prepare(ctx, v, node)
		if err != nil {
			return err
		}
		remote, revoke, err := r.grant(ctx, protocol.Append)
		if err != nil {
			return err
		}
		defer revoke()
		repositories = append(repositories, r)
		request.Pause = min(request.Pause, v.Pause)
		request.Volumes = append(request.Volumes, protocol.BackupOf{Volume: v.Name(), Directory: v.Spec.Local.Path, Parent: r.Parent, Repository: remote})
	}
	var created []protocol.Created
	err = l.withHooks(ctx, group, func() (err error) {
		created, err = protocol.BackUp.Call(ctx, node.Client, request)
		return err
	})
	if len(created) != len(group) {
		return cmp.Or(err, fmt.Errorf("%s has returned %d backups for %d volumes", node.Node, len(created), len(group)))
	}
	for i, r := range repositories {
		err = errors.Join(err, r.add(ctx, created[i], manual))
	}
	return err
}

var snapshotID = regexp.MustCompile(`^[0-9a-f]{64}$`)

// clockSkew is how far the clocks of hosts may differ.
const clockSkew = time.Minute

// add puts a backup into the catalog. What the node has reported cannot displace other backups.
func (r *repository) add(ctx context.Context, created protocol.Created, manual bool) error {
	b := created.Backup
	if !snapshotID.MatchString(b.Snapshot) || created.Parent != "" && !snapshotID.MatchString(created.Parent) {
		return fmt.Errorf("invalid snapshot %.70q", b.Snapshot)
	}
	if now := time.Now().UTC().Truncate(time.Second); b.Time.After(now.Add(clockSkew)) || b.Time.Before(r.opened.Add(-clockSkew)) {
		b.Time = r.opened.UTC().Truncate(time.Second)
	}
	b.Manual, b.Inconsistent = manual, fmt.Sprintf("%.500s", strings.ReplaceAll(b.Inconsistent, "\n", "; "))
	r.Backups, r.Parent = slices.Insert(r.Backups, 0, b), created.Parent
	r.Retain(r.l.Backups.Keep, true)
	return r.publish(ctx)
}

// backUpAll is the task BackUp. It fails unless each volume has a good backup at each destination.
func (l *leader) backUpAll(ctx context.Context, report func(string)) error {
	s, err := volumes.ReadSurvey(l.store.Get(ctx))
	if err != nil {
		return err
	}
	groups, err := l.groups(ctx, s, func(v volumes.Volume) bool { return !v.Released() || l.due(v) })
	errs := make([]error, len(groups))
	var all sync.WaitGroup
	var done atomic.Int32
	progress := func(n int32) { report(fmt.Sprintf("backing up volumes: %d of %d done", n, len(groups))) }
	progress(0)
	for i, group := range groups {
		all.Go(func() {
			if err := l.backUpAndCopy(ctx, group); err != nil {
				errs[i] = fmt.Errorf("%s: %w", group[0].Claim(), err)
			}
			progress(done.Add(1))
		})
	}
	all.Wait()
	for _, v := range s.Volumes {
		if t, busy := s.TaskOf(v.Name()); busy && v.Protected() && !t.Lost {
			errs = append(errs, fmt.Errorf("%s: its %s has not ended", v.Claim(), t.Kind))
		}
	}
	return errors.Join(append(errs, err)...)
}

func (l *leader) backUpAndCopy(ctx context.Context, group []volumes.Volume) error {
	if err := l.backUp(ctx, group, true); err != nil {
		return err
	}
	var errs []error
	for _, v := range group {
		r, err := l.current(ctx, v.Record)
		if err == nil && r.Backups[0].Inconsistent != "" {
			err = errors.New("the backup is not consistent: " + r.Backups[0].Inconsistent)
		}
		errs = append(errs, err)
		for _, t := range l.Backups.Copies {
			errs = append(errs, l.copyTo(ctx, r, t, false))
		}
	}
	return errors.Join(errs...)
}

// current reads a record again.
func (l *leader) current(ctx context.Context, r volumes.Record) (volumes.Record, error) {
	return l.store.UpdateRecord(ctx, r, func(*volumes.Record) {})
}
