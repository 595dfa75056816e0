// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/system/userdir"
)

// secureFirstBackup creates a backup unless the cluster has one, and saves it on this computer unless a second machine
// has it. It returns Result.BackupKeys. Failures are warnings, because the cluster works.
func (c *Cluster) secureFirstBackup(ctx context.Context) string {
	all, _, _ := c.backups().List(ctx) // CreateBackup reports a host that does not answer
	if len(all) == 0 {
		created, err := c.backups().Create(ctx)
		if err != nil {
			c.warn(fmt.Sprintf("the first backup is not complete: %v; `muster backup create` tries again", err))
		} else {
			c.note(fmt.Sprintf("The first backup is on %s, and has passed a test restore.", created.On))
		}
		all = append(all, created)
	}
	newest := slices.IndexFunc(all, func(b Backup) bool { return b.Restorable && !b.IsReplica() })
	if newest < 0 {
		return ""
	}
	b := all[newest]
	if len(b.Replicas) > 0 || len(c.Inventory.Backup.Copies) > 0 {
		return c.keyPlaces(b)
	}
	dir, err := userdir.Backups(c.Inventory.Cluster)
	var saved SavedBackup
	if err == nil {
		keys, _ := c.keys(nil) // keyPlaces reports a missing one
		saved, err = c.backups().Save(ctx, b, dir, keys)
	}
	if err != nil {
		c.warn(fmt.Sprintf("the first backup is only on %s: %v; `muster backup download` saves it here", b.On, err))
		return c.keyPlaces(b)
	}
	return fmt.Sprintf("No other host has the backup of %s, so it is saved in %s.\n%s", b.On, saved.Path, c.keyPlaces(b))
}

// keyPlaces describes which files of this computer decrypt a backup.
func (c *Cluster) keyPlaces(b Backup) string {
	var files []string
	if path, err := userdir.BackupKey(); err == nil {
		keys, _ := backup.LoadIdentities(path) // the inventory may name other keys
		if slices.ContainsFunc(keys, func(key age.Identity) bool { return b.CheckKeys([]age.Identity{key}) == nil }) {
			files = append(files, path)
		}
	}
	for _, path := range backups.LoginKeyFiles(c.Inventory, c.Options.SSH.Home) {
		if recipient, ok := backup.SSHRecipient(path); ok && slices.Contains(b.Recipients, recipient) {
			files = append(files, path)
		}
	}
	if len(files) == 0 {
		return "A restore needs the private key of " + strings.Join(b.Recipients, " or of ") + "."
	}
	return "Keep a copy of a backup key away from this computer. A restore needs:\n  " + strings.Join(files, "\n  or ")
}
