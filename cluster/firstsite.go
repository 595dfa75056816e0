// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"

	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
)

// lastBackup creates a backup with the last write of a cluster whose servers were stopped by
// StandDown. s is the state before that. If an earlier StandDown has stopped etcd, too, it
// returns the newest backup that there is, and created is false.
func (c *Cluster) lastBackup(ctx context.Context, s State) (b Backup, created bool, err error) {
	if s.isStopped() {
		b, err = c.backups().Newest(ctx)
		return b, false, err
	}
	var errs []error
	for _, name := range c.Inventory.ControlPlanes() {
		if s.isLeftOut(name) {
			continue
		}
		made, err := backups.CreateOn(ctx, c.Pool, name)
		if made.Restorable { // a copy elsewhere may have failed, which does not matter here
			return made, true, nil
		}
		errs = append(errs, err)
	}
	return b, false, errors.Join(errs...)
}

// isStopped reports whether all members of etcd were stopped for good, as StandDown does after
// the last backup. Those that only fail to start still have writes that no backup has.
func (s State) isStopped() bool {
	stopped := false
	for _, f := range s.Facts {
		if f.Database && !f.Disabled {
			return false
		}
		stopped = stopped || f.Database
	}
	return stopped
}

// backsUp returns an error if the cluster still needs a last backup, and etcd has no quorum
// to create one.
func (c *Cluster) backsUp(s State) error {
	if s.isStopped() || membership.Tolerates(s.members(c.Inventory)) >= 0 {
		return nil
	}
	return &QuorumError{Reason: "too few etcd members are running to create a final backup, so all writes since the newest backup would be lost: " +
		"`muster apply` with the primary site's inventory starts them, or reports why it cannot. " +
		"If that site cannot be repaired, turn its machines off and run `muster standby failover`, which says how old the newest backup is"}
}
