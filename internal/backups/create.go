// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// Create creates a backup on the first control plane that can be reached, and
// returns it once it was tested and replicated. One that cannot be restored is returned with an error.
func (c *Cluster) Create(ctx context.Context) (Backup, error) {
	made, err := c.CreateOnFirst(ctx, c.Inventory.ControlPlanes())
	if made.Restorable {
		made.Replicas = c.replicate(ctx, made)
	}
	return made, err
}

// CreateOnFirst creates a backup on the first of some control planes that can be reached.
func (c *Cluster) CreateOnFirst(ctx context.Context, servers []string) (Backup, error) {
	var errs []error
	for _, host := range servers {
		_, err := c.Pool.Link(ctx, host)
		if err == nil {
			if err := query.CheckMark(ctx, c.hosts(), c.Inventory, host); errtree.Has[*query.ForeignError](err) { // a new backup displaces another
				return Backup{}, err
			}
			return CreateOn(ctx, c.hosts(), host)
		}
		errs = append(errs, &hostconn.HostError{Host: host, Err: err})
	}
	return Backup{}, errors.Join(errs...)
}

// CreateOn creates a backup on a control plane. It starts the same unit as the timer, so that two do not run side by side.
func CreateOn(ctx context.Context, r query.Runner, host string) (Backup, error) {
	request := func() {
		_, _ = r.Run(ctx, host, "touch", templates.BackupDir+"/"+backup.Request) // the run reports what is wrong with the directory
	}
	// A run that has already begun may lack the last writes, and fails if a restore has replaced its keys. Starting it waits for its end.
	if state, _ := r.Run(ctx, host, "systemctl", "is-active", templates.BackupService); strings.TrimSpace(string(state)) == "activating" {
		request()
		_, _ = r.Run(ctx, host, "systemctl", "start", templates.BackupService)
	}
	before, err := query.Snapshots(ctx, r, host)
	if err != nil {
		return Backup{}, err
	}
	request()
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

// replicate has the hosts with replicas fetch a new backup now, and returns those that have it. It warns of
// the others, whose timers try again.
func (c *Cluster) replicate(ctx context.Context, b Backup) []string {
	hosts := slices.DeleteFunc(inventory.Names(c.Inventory.ReplicaHosts()), func(name string) bool { return name == b.On })
	found := make([]query.Replicas, len(hosts))
	var all sync.WaitGroup
	for i, host := range hosts {
		all.Go(func() { found[i] = fetchReplica(ctx, c.hosts(), host, b) })
	}
	all.Wait()
	var have []string
	for _, r := range found {
		if r.Has(b.Entry) {
			have = append(have, r.Host)
		} else {
			c.Warn(fmt.Sprintf("%s has no replica of the backup: %s", r.Host, r.Reason()))
		}
	}
	return have
}

// fetchReplica starts the unit a second time if the first start may have joined a run that had begun before the backup.
func fetchReplica(ctx context.Context, r query.Runner, host string, b Backup) (found query.Replicas) {
	for range 2 {
		_, failed := r.Run(ctx, host, "systemctl", "start", templates.ReplicaService)
		found = query.ReplicasOf(ctx, r, host)
		if failed != nil || found.Problem != "" || found.Has(b.Entry) {
			break
		}
	}
	return found
}
