// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/userdir"
)

// creatingKey keeps the clusters of one program from replacing each other's new key.
var creatingKey sync.Mutex

// chooseBackupKey sets BackupKey to the operator's if the cluster would have no backups otherwise. A new key is
// written to this computer only with create.
func (c *Cluster) chooseBackupKey(s State, create bool) error {
	if c.ManualBackups || len(c.recipients(s)) > 0 {
		return nil
	}
	creatingKey.Lock()
	defer creatingKey.Unlock()
	path, err := userdir.BackupKey()
	if err != nil {
		return err
	}
	var created bool
	c.BackupKey, created, err = backup.OperatorKey(path, create)
	if created {
		c.emit(EventKeyCreated, "backups of the cluster are encrypted for a new key in "+path+": keep a copy of the key elsewhere, because the backups cannot be opened without it")
	}
	return err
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
	for _, path := range []string{own, filepath.Join(home, ".ssh/id_ed25519"), filepath.Join(home, ".ssh/id_rsa")} {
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

// orDefaultKeys returns keys, or the default ones if there are none.
func orDefaultKeys(keys []age.Identity) ([]age.Identity, error) {
	if len(keys) > 0 {
		return keys, nil
	}
	return DefaultKeys()
}

// source returns the inventory for the backups, which a restore needs.
func (c *Cluster) source() []byte {
	if c.Source == nil {
		return c.Inventory.YAML()
	}
	return c.Source
}
