// SPDX-License-Identifier: Apache-2.0

// Package poolscmd is the program muster-pools.
//
// Each control plane keeps a copy of the records, updates its own signer and API server when members change, and answers
// cluster-autoscaler. The one that holds the Lease also runs a keeper for each pool.
package poolscmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/muster-project/muster/internal/agent/host/local"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/autoscaler"
	"github.com/muster-project/muster/internal/workerpool/installer"
	"github.com/muster-project/muster/internal/workerpool/store"
)

const (
	// tickEvery is how often the service reads the records and renews its Lease.
	tickEvery   = 2 * time.Second
	tickTimeout = 10 * time.Second
)

// Main runs the service until it gets a signal, and returns the exit code.
func Main() int {
	if len(os.Args) > 1 {
		fmt.Fprintln(os.Stderr, "muster-pools is a service of control planes, and takes no arguments: see `muster help pools`")
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	api := &local.API{Path: func(path string) string { return path }}
	for ctx.Err() == nil {
		in, err := installer.Load("/")
		if err != nil {
			err = fmt.Errorf("%w: run `muster apply`", err)
		} else {
			err = (&service{store: store.Store{API: api, Revision: in.Revision}, installer: in}).run(ctx)
		}
		if err != nil {
			report(nil, err)
			poll.Sleep(ctx, tickEvery)
		}
	}
	return 0
}

// report writes the state of the service, and resets systemd's watchdog.
func report(all []workerpool.Status, failed error) {
	r := workerpool.Report{Checked: time.Now(), Pools: map[string]workerpool.Counts{}}
	if failed != nil {
		r.Error = failed.Error()
	}
	for _, s := range all {
		r.Pools[s.Name] = s.Counts()
	}
	text, err := json.Marshal(r)
	_, unsent := daemon.SdNotify(false, daemon.SdNotifyWatchdog)
	if err := cmp.Or(err, os.MkdirAll(filepath.Dir(workerpool.ReportPath), 0o755), atomicfile.Write(workerpool.ReportPath, 0o644, text), unsent); err != nil {
		slog.Error("the report is not written", "error", err)
	}
}

// service works with one revision.
type service struct {
	store     store.Store
	installer *installer.Installer

	copied   string // the version of the records in pools.CopyPath
	records  atomic.Pointer[workerpool.Records]
	unsynced atomic.Pointer[error]
}

// run returns when ctx ends, or when there is a new revision.
func (s *service) run(ctx context.Context) error {
	inv := s.installer.Inventory
	self, _ := inv.Host(s.installer.Self)
	stopServer, err := autoscaler.Listen(self.Address, autoscaler.Provider{Inventory: inv, Store: s.store, Recent: s.records.Load})
	if err != nil {
		return err
	}
	defer stopServer()
	lead := leadership{election: s.store.Election(self.Name), store: s.store, installer: s.installer}
	defer lead.resign()
	var syncing sync.WaitGroup
	defer syncing.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.unsynced.Store(new(error))
	syncing.Go(func() { s.keepInSync(ctx) })
	slog.Info("the revision is loaded", "kubernetes", inv.Kubernetes, "pools", len(inv.Pools))
	for ctx.Err() == nil && !s.installer.Outdated() {
		records, err := s.read(ctx)
		var all []workerpool.Status
		if records.Version != "" {
			all = records.Status(inv)
			s.records.Store(&records)
		}
		if err == nil { // otherwise the Lease expires, and another control plane leads
			err = lead.tick(ctx, records)
		}
		report(all, cmp.Or(err, *s.unsynced.Load()))
		poll.Sleep(ctx, tickEvery)
	}
	return nil
}

// read returns the records, and keeps their copy current. Deleted records return from the copy, paused, because it may be old.
func (s *service) read(ctx context.Context) (workerpool.Records, error) {
	ctx, cancel := context.WithTimeout(ctx, tickTimeout)
	defer cancel()
	records, err := s.store.Read(ctx)
	if kube.IsNotFound(err) {
		text, _ := os.ReadFile(workerpool.CopyPath) // a new cluster has none
		if saved, invalid := workerpool.Decode(text); invalid == nil {
			saved.Paused = "their records were deleted, and were restored from the copy on " + s.installer.Self
			err = errors.Join(err, s.store.Create(ctx, saved))
		}
	}
	if err != nil || records.Version == s.copied {
		return records, err
	}
	text, err := records.Encode()
	if err == nil {
		err = atomicfile.Write(workerpool.CopyPath, 0o600, text)
	}
	if err == nil {
		s.copied = records.Version
	}
	return records, err
}

// keepInSync calls Sync at the start, and whenever a member has become ready or has left.
func (s *service) keepInSync(ctx context.Context) {
	var synced []string
	for poll.Sleep(ctx, tickEvery) {
		records := s.records.Load()
		if records == nil || slices.Equal(synced, membership(*records)) || s.installer.Held() {
			continue
		}
		err := s.installer.Sync(ctx, *records)
		if errors.Is(err, installer.ErrYielded) || ctx.Err() != nil {
			continue
		}
		s.unsynced.Store(&err)
		if err == nil {
			synced = membership(*records)
			continue
		}
		slog.Error("the signer and the API server of this host do not have the current members", "error", err)
		poll.Sleep(ctx, tickTimeout)
	}
}

// membership returns a list that changes when Sync has work to do.
func membership(records workerpool.Records) []string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(records.Pools)) {
		r := records.Pools[name]
		all = append(all, fmt.Sprint(name, r.Departures))
		for _, m := range r.Where(workerpool.Member.Serves) {
			all = append(all, m.Name)
		}
	}
	return all
}
