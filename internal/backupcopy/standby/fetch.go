// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

const (
	// Reserve is the free space that copies leave: an install needs it on the disk of
	// /var/lib (package phases/preflight).
	Reserve = 4 << 30
	// maxSkew is how far the clock of a control plane may be ahead.
	maxSkew = 5 * time.Minute
	// dailyFor is how long the last copy of each day stays.
	dailyFor = 14 * 24 * time.Hour
)

// Fetcher fetches backups from the first site.
type Fetcher struct {
	Config Config
	// Open connects to a control plane, and calls do with its backups; see target.Use.
	Open func(ctx context.Context, t backup.Target, do func(backup.Store) error) error
	// Store has the copies.
	Store backup.Store
	// Free returns how many bytes are free there.
	Free func() (int64, error)
	Now  func() time.Time
	// Volumes also fetches the repositories of volumes, to the directory of the configuration.
	Volumes bool
}

// found is a backup of a control plane.
type found struct {
	backup.Entry
	source int // its index
}

// Run fetches the newest backup that can be restored, unless it is here, and deletes old
// ones. A run that is interrupted leaves whole copies only, and the next one continues.
func (f Fetcher) Run(ctx context.Context) Run {
	run := Run{Schema: Schema, Sources: make([]Answer, len(f.Config.Sources))}
	here, err := backup.List(ctx, f.Store, f.Config.Cluster)
	have, problems := here.Entries, []error{err}
	var damaged error
	if i := newest(have); i >= 0 {
		// A damaged copy counts as none, and is replaced while a control plane has the backup.
		if err := backup.Check(ctx, f.Store, have[i]); err != nil {
			run.Damaged, damaged = have[i].Backup.Name, fmt.Errorf("the copy %s is damaged: %w", have[i].Backup.Name, err)
			have = have[i+1:]
		}
	}
	there := f.list(ctx, run.Sources)
	if !slices.ContainsFunc(run.Sources, func(a Answer) bool { return a.Problem == "" }) {
		problems = append(problems, errors.New("no control plane of the primary site answers"))
	}
	var after time.Time
	if i := newest(have); i >= 0 {
		after = have[i].Created
	}
	run.Fetched, err = f.first(ctx, there, after)
	if run.Fetched != "" && run.Fetched == run.Damaged {
		run.Damaged, damaged = "", nil
	}
	problems = append(problems, damaged, err, backup.PruneBy(ctx, f.Store, f.Config.Cluster, f.retained))
	if f.Volumes {
		problems = append(problems, f.fetchVolumes(ctx, run.Sources))
	}
	if err := errors.Join(problems...); err != nil {
		run.Problem = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	run.Time = f.Now().UTC().Truncate(time.Second)
	return run
}

// newest returns the index of the first backup that can be restored, or -1.
func newest(entries []backup.Entry) int {
	return slices.IndexFunc(entries, func(e backup.Entry) bool { return e.Restorable })
}

// list asks all control planes at the same time. It notes what each one answered, and
// returns the backups that can be restored, the newest first.
func (f Fetcher) list(ctx context.Context, answers []Answer) []found {
	lists := make([][]backup.Entry, len(answers))
	var asked sync.WaitGroup
	for i, s := range f.Config.Sources {
		answers[i].Name = s.Name
		asked.Go(func() {
			err := f.Open(ctx, s.target(), func(store backup.Store) error {
				has, err := backup.List(ctx, store, f.Config.Cluster)
				lists[i], answers[i].Unreadable = has.Entries, has.Unreadable
				return err
			})
			if err != nil {
				answers[i].Problem = err.Error()
			}
		})
	}
	asked.Wait()
	latest := f.Now().Add(maxSkew)
	var all []found
	for i, entries := range lists {
		for _, e := range entries {
			switch {
			case !e.Restorable:
			case e.Created.After(latest): // it would hide all that follow
				answers[i].Problem = fmt.Sprintf("%s is dated in the future: correct the clock of %s, and delete the backup there", e.Backup.Name, answers[i].Name)
			default:
				all = append(all, found{e, i})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b found) int { return b.Created.Compare(a.Created) })
	return all
}

// first copies the first backup that can be copied, of those that are newer than what is
// here. The error has the reasons for those before it.
func (f Fetcher) first(ctx context.Context, there []found, after time.Time) (name string, err error) {
	var errs []error
	for _, e := range there {
		if !e.Created.After(after) {
			break
		}
		err := f.fetch(ctx, e)
		if err == nil {
			return e.Backup.Name, errors.Join(errs...)
		}
		errs = append(errs, err)
		var full *atomicfile.NoSpaceError
		if ctx.Err() != nil || errors.As(err, &full) {
			break
		}
	}
	return "", errors.Join(errs...)
}

func (f Fetcher) fetch(ctx context.Context, e found) error {
	if err := f.reserve(e.Backup.Size); err != nil {
		return fmt.Errorf("%s was not fetched: %w", e.Backup.Name, err)
	}
	return f.Open(ctx, f.Config.Sources[e.source].target(), func(store backup.Store) error {
		return backup.Copy(ctx, store, f.Store, e.Entry)
	})
}

func (s Source) target() backup.Target { return backup.Target{Name: s.Name, SFTP: &s.SFTP} }

// retained returns the copies that stay.
func (f Fetcher) retained(all []backup.Entry) []backup.Entry {
	kept := backup.Retained(all, f.Config.Keep)
	days := map[string]bool{}
	for _, e := range all {
		day := e.Created.UTC().Format(time.DateOnly)
		if !e.Restorable || days[day] || f.Now().Sub(e.Created) > dailyFor {
			continue
		}
		days[day] = true
		if !slices.ContainsFunc(kept, func(k backup.Entry) bool { return k.Backup.Name == e.Backup.Name }) {
			kept = append(kept, e)
		}
	}
	return kept
}
