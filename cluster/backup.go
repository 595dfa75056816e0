// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"

	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
)

// recipients returns the public keys to which backups are encrypted: those of the inventory, or else the
// operator's SSH key with those that the control planes have, or with BackupKey.
func (c *Cluster) recipients(s State) []string {
	if len(c.Inventory.Backup.Recipients) > 0 {
		return c.Inventory.Backup.Recipients
	}
	all := s.BackupRecipients()
	if key := cmp.Or(c.BackupKey, c.operator.own); len(all) == 0 && key != "" {
		all = []string{key}
	}
	if len(all) > 0 && c.operator.ssh != "" {
		all = union(all, []string{c.operator.ssh})
	}
	return all
}

// BackupRecipients returns the public keys to which the control planes encrypt backups.
func (s State) BackupRecipients() []string {
	var all []string
	for _, f := range s.Facts {
		all = union(all, f.BackupRecipients)
	}
	return all
}

// newestFor returns the first of some backups, which have the order of Backups, that can be restored
// with the version of Kubernetes in an inventory.
func newestFor(inv inventory.Inventory, all []Backup) (Backup, bool) {
	for _, b := range all {
		if b.Restorable && b.Kubernetes != "" && (Restore{Manifest: b.Manifest}).readable(inv) == nil {
			return b, true
		}
	}
	return Backup{}, false
}

// SavedBackup is a backup in a file of this computer.
type SavedBackup = backups.Saved

func (c *Cluster) backups() *backups.Cluster {
	return &backups.Cluster{Inventory: c.Inventory, Pool: c.Pool, Warn: c.warn}
}

// CreateBackup creates a backup of each local volume, and then one of the cluster on the first control plane that can be
// reached. It returns that once it was tested and replicated. One that cannot be restored is returned with an error, as is one without all volumes.
func (c *Cluster) CreateBackup(ctx context.Context) (Backup, error) {
	c.refresh()
	count, failed := c.backups().BackUpVolumes(ctx, c.note)
	if count > 0 {
		c.note(prose.Plural(count, "volume") + " backed up")
	}
	made, err := c.backups().Create(ctx)
	return made, errors.Join(err, failed)
}
