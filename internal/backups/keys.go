// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/system/userdir"
	"github.com/muster-project/muster/inventory"
)

// LoginKeyFiles returns the SSH keys that the inventory names for the control planes, or else the default ones.
func LoginKeyFiles(inv inventory.Inventory, home string) []string {
	var paths []string
	for _, h := range inv.WithRole(inventory.ControlPlane) {
		for _, key := range h.SSH.Keys {
			if path := inventory.ExpandHome(key, home); !slices.Contains(paths, path) {
				paths = append(paths, path)
			}
		}
	}
	if len(paths) == 0 && home != "" {
		return defaultSSHKeys(home)
	}
	return paths
}

func defaultSSHKeys(home string) []string {
	return []string{filepath.Join(home, ".ssh/id_ed25519"), filepath.Join(home, ".ssh/id_rsa")}
}

// WithLoginKeys adds the SSH keys of the inventory to some private keys, as backups may be encrypted to one of them.
func WithLoginKeys(inv inventory.Inventory, home string, keys []age.Identity) []age.Identity {
	for _, path := range LoginKeyFiles(inv, home) {
		if some, err := backup.LoadIdentities(path); err == nil { // not every key that logs in can decrypt
			keys = slices.Concat(keys, some)
		}
	}
	return keys
}

// DefaultKeys reads the private keys that usually open backups: muster's own, and those for SSH. Some may
// have a passphrase, which is an error only if there is no other one.
func DefaultKeys() ([]age.Identity, error) {
	var all []age.Identity
	own, err := userdir.BackupKey()
	if err != nil {
		return nil, err
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return nil, fmt.Errorf("find the key of the backup: %w", err)
	}
	var problems []error
	for _, path := range append([]string{own}, defaultSSHKeys(home)...) {
		some, err := backup.LoadIdentities(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			problems = append(problems, err)
		}
		all = append(all, some...)
	}
	if len(all) == 0 {
		return nil, errors.Join(append(problems, fmt.Errorf("there is no key that could open the backup in %s or ~/.ssh: name one with --key", own))...)
	}
	return all, nil
}
