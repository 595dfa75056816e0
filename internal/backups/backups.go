// SPDX-License-Identifier: Apache-2.0

// Package backups lists, creates and downloads the backups of a cluster, and those of its second site. It runs on the
// operator's computer; the hosts run package backup.
package backups

import (
	"context"
	"errors"
	"slices"

	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/inventory"
)

// Backup is a backup that a host has.
type Backup = query.Backup

// Cluster is a cluster with the connections to its hosts.
type Cluster struct {
	Inventory inventory.Inventory
	Pool      *hostconn.Pool
	// Warn reports a problem that is no error.
	Warn func(text string)
}

// hosts runs short commands through muster-node where that is connected, which saves an SSH session for each. A unit's
// start gets a session: it may take longer than a query may, and must not be repeated.
func (c *Cluster) hosts() query.Runner { return quick{c.Pool} }

type quick struct{ pool *hostconn.Pool }

func (q quick) Run(ctx context.Context, host string, argv ...string) ([]byte, error) {
	if argv[0] == "systemctl" && argv[1] == "start" {
		return q.pool.Run(ctx, host, argv...)
	}
	return q.pool.Query(ctx, host, argv...)
}

// List returns what the control planes and the hosts with replicas have, the newest first, and one sentence for
// each file that was left out. The error joins those of the control planes that did not answer.
func (c *Cluster) List(ctx context.Context) (all []Backup, unreadable []string, err error) {
	return c.ListOn(ctx, c.Inventory.ControlPlanes())
}

// ListOn is List for some of the control planes.
func (c *Cluster) ListOn(ctx context.Context, servers []string) (all []Backup, unreadable []string, err error) {
	replicas := make(chan []query.Replicas, 1)
	go func() {
		replicas <- query.AllReplicas(ctx, c.hosts(), inventory.Names(c.Inventory.ReplicaHosts()))
	}()
	all, unreadable, err = c.Own(ctx, servers)
	return query.WithReplicas(all, c.Inventory.Cluster, <-replicas), unreadable, err
}

// Own is List for what some control planes have created and still have.
func (c *Cluster) Own(ctx context.Context, hosts []string) (all []Backup, unreadable []string, err error) {
	found, errs := query.AllSnapshots(ctx, c.hosts(), hosts)
	for i, host := range hosts {
		for _, b := range found[i].Backups {
			if b.Cluster != "" && b.Cluster != c.Inventory.Cluster {
				errs[i] = &query.ForeignError{Host: host, Has: b.Cluster, Wants: c.Inventory.Cluster}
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

// Newest returns the newest backup of the control planes that can be restored.
func (c *Cluster) Newest(ctx context.Context) (Backup, error) {
	all, _, err := c.Own(ctx, c.Inventory.ControlPlanes())
	if err != nil {
		return Backup{}, err
	}
	for _, b := range all {
		if b.Restorable {
			return b, nil
		}
	}
	return Backup{}, errors.New("no control plane has a backup that can be restored")
}
