// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"

	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/phases/backup"
)

// testDestinations copies a backup to the destinations of backup.copies from each control plane that has not succeeded with
// that since its settings have changed. Failures are warnings, because the cluster works. They have the public key that
// an SFTP server has to accept.
func (c *Cluster) testDestinations(ctx context.Context, r Result) {
	if len(c.Inventory.Backup.Copies) == 0 {
		return
	}
	for _, t := range r.Report.Tasks {
		host := t.Task.Host
		if !backup.Configures(t.Task) || t.Err != nil || t.Changed == 0 && !c.copyHasFailed(ctx, host) {
			continue
		}
		if _, err := backups.CreateOn(ctx, c.Pool, host); err != nil {
			c.warn(fmt.Sprintf("%v\nCorrect that, and run `muster apply`, which tests the destination again.", err))
		} else {
			c.note(host + " has copied a backup to each destination.")
		}
	}
}

func (c *Cluster) copyHasFailed(ctx context.Context, host string) bool {
	found, err := query.Snapshots(ctx, c.Pool, host)
	if err != nil || found.LastRun == nil { // `muster status` reports the error
		return false
	}
	for _, copied := range found.LastRun.Copies {
		if copied.Problem != "" {
			return true
		}
	}
	return false
}
