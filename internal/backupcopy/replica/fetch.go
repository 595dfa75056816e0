// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

// Config is what a host with replicas reads.
type Config struct {
	Cluster string           `json:"cluster"`
	Host    string           `json:"host"` // this one
	Keep    int              `json:"keep"` // as on a control plane
	Sources []netip.AddrPort `json:"sources"`
}

// IndexFile is the name of the Index in the directory of the replicas.
const IndexFile = "index.json"

// Index is the result of the latest run.
type Index struct {
	Time    time.Time      `json:"time"`
	Backups []backup.Entry `json:"backups"` // the newest first
	Problem string         `json:"problem,omitempty"`
}

// orphanedFor is how long the replicas of a host stay after its last backup, if other hosts create newer ones.
const orphanedFor = 35 * 24 * time.Hour

// Fetcher keeps the replicas of one host.
type Fetcher struct {
	Config    Config
	Sources   []Source
	Directory string
	// SpaceOf is backup.SpaceOf, except in tests.
	SpaceOf func(dir string) (backup.Space, error)
}

// Run fetches the missing backups, deletes old ones, and writes the index. The error is about that file: the index has the others.
func (f Fetcher) Run(ctx context.Context) (Index, error) {
	problem := f.update(ctx)
	here, err := backup.List(ctx, backup.Directory(f.Directory), f.Config.Cluster)
	index := Index{Time: time.Now().UTC(), Backups: here.Entries}
	if problem = errors.Join(problem, err); problem != nil {
		index.Problem = strings.ReplaceAll(problem.Error(), "\n", "; ")
	}
	text, err := json.Marshal(index)
	if err != nil {
		return index, err
	}
	return index, atomicfile.Write(filepath.Join(f.Directory, IndexFile), 0o600, text)
}

// update deletes replicas only by what it has stored: a source that has lost its backups, or fails to send them, displaces none.
func (f Fetcher) update(ctx context.Context) error {
	store := backup.Directory(f.Directory)
	here, err := backup.List(ctx, store, f.Config.Cluster)
	if err != nil {
		return err
	}
	space, err := f.SpaceOf(f.Directory)
	if err != nil {
		return err
	}
	space.Free += backup.Bytes(here.Entries)
	prune := func() error {
		return backup.PruneBy(ctx, store, f.Config.Cluster, func(all []backup.Entry) []backup.Entry {
			wanted := f.wanted(all)
			count := max(1, len(backup.Fitting(wanted, space.Spare()))) // the newest stays in any case
			return wanted[:min(count, len(wanted))]
		})
	}
	missing, from, err := f.missing(ctx, here.Entries)
	errs := []error{err}
	wanted := f.wanted(slices.Concat(here.Entries, missing))
	fitting := backup.Fitting(wanted, space.Spare())
	if len(fitting) == 0 && len(wanted) > 0 {
		errs = append(errs, fmt.Errorf("%s has no room for %s: it needs %s, and %s can be spared without a risk for pods",
			f.Directory, wanted[0].Backup.Name, atomicfile.Size(wanted[0].Backup.Size), atomicfile.Size(space.Spare())))
	}
	for _, e := range fitting {
		if source, is := from[e.Backup.Name]; is {
			errs = append(errs, fetch(ctx, source, store, e), prune())
		}
	}
	return errors.Join(append(errs, prune())...)
}

func fetch(ctx context.Context, from Source, to backup.Store, e backup.Entry) error {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	return backup.Copy(ctx, from, to, e)
}

// missing returns the restorable backups of other hosts that are not here, with their sources by name.
func (f Fetcher) missing(ctx context.Context, here []backup.Entry) (entries []backup.Entry, from map[string]Source, err error) {
	from = map[string]Source{}
	for _, source := range f.Sources {
		there, failed := source.list(ctx)
		err = errors.Join(err, failed)
		for _, e := range there {
			has := slices.ContainsFunc(here, func(own backup.Entry) bool { return own.Backup.Name == e.Backup.Name })
			if !has && e.Restorable && e.Cluster == f.Config.Cluster && e.Host != f.Config.Host {
				entries = append(entries, e)
				from[e.Backup.Name] = source
			}
		}
	}
	return entries, from, err
}

// wanted returns the backups that their control planes would keep, the newest first.
func (f Fetcher) wanted(all []backup.Entry) []backup.Entry {
	byHost := map[string][]backup.Entry{}
	var newest time.Time
	for _, e := range all {
		byHost[e.Host] = append(byHost[e.Host], e)
		if e.Created.After(newest) && e.Created.Before(time.Now()) { // one with a wrong date ages no other
			newest = e.Created
		}
	}
	var wanted []backup.Entry
	for _, entries := range byHost {
		retained := backup.Retained(entries, f.Config.Keep)
		if newest.Sub(retained[0].Created) < orphanedFor {
			wanted = slices.Concat(wanted, retained, backup.History(entries, f.Config.Keep))
		}
	}
	backup.SortNewestFirst(wanted)
	return wanted
}
