// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/templates"
)

func (c *Cluster) replicaHosts() []string { return names(c.Inventory.ReplicaHosts()) }

// replicate has the hosts with replicas fetch a new backup now, and returns those that have it. It warns of
// the others, whose timers try again.
func (c *Cluster) replicate(ctx context.Context, b Backup) []string {
	hosts := slices.DeleteFunc(c.replicaHosts(), func(name string) bool { return name == b.On })
	found := make([]query.Replicas, len(hosts))
	var all sync.WaitGroup
	for i, host := range hosts {
		all.Go(func() { found[i] = fetchReplica(ctx, c.shell(), host, b) })
	}
	all.Wait()
	var have []string
	for _, r := range found {
		if r.Has(b.Entry) {
			have = append(have, r.Host)
		} else {
			c.warn(fmt.Sprintf("%s has no replica of the backup: %s", r.Host, r.Reason()))
		}
	}
	return have
}

// fetchReplica starts the unit a second time if the first start may have joined a run that had begun before the backup.
func fetchReplica(ctx context.Context, r Runner, host string, b Backup) (found query.Replicas) {
	for range 2 {
		_, failed := r.Run(ctx, host, "systemctl", "start", templates.ReplicaService)
		found = query.ReplicasOf(ctx, r, host)
		if failed != nil || found.Problem != "" || found.Has(b.Entry) {
			break
		}
	}
	return found
}
