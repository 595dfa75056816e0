// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/userdir"
)

// SecureFirstBackup ends an install. If no second machine has a backup, it saves the newest one on this computer. It
// returns a text about where the backups and their keys are.
func (c *Cluster) SecureFirstBackup(ctx context.Context) (string, error) {
	all, _, err := c.Backups(ctx)
	all = slices.DeleteFunc(all, func(b Backup) bool { return !b.Restorable || b.IsReplica() })
	if len(all) == 0 {
		return "", err // Init has warned
	}
	b := all[0]
	if len(b.Replicas) > 0 || len(c.Inventory.Backup.Copies) > 0 {
		return c.keyPlaces(b), nil
	}
	dir, err := userdir.Backups(c.Inventory.Cluster)
	var saved SavedBackup
	if err == nil {
		keys, _ := c.keys(nil) // keyPlaces reports a missing one
		saved, err = c.SaveBackup(ctx, b, dir, keys)
	}
	if err != nil {
		return c.keyPlaces(b), errors.Join(fmt.Errorf("the first backup is only on %s: `muster backup download` saves it here", b.On), err)
	}
	return fmt.Sprintf("No other host has the backup of %s, so it is saved in %s.\n%s", b.On, saved.Path, c.keyPlaces(b)), nil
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
	for _, path := range c.loginKeyFiles() {
		if recipient, ok := backup.SSHRecipient(path); ok && slices.Contains(b.Recipients, recipient) {
			files = append(files, path)
		}
	}
	if len(files) == 0 {
		return "A restore needs the private key of " + strings.Join(b.Recipients, " or of ") + "."
	}
	return "Keep a copy of the backup key away from this computer. No backup can be restored without it:\n  " + strings.Join(files, "\n  or ")
}
