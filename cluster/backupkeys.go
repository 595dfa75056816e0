// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"slices"
	"sync"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/system/userdir"
	"github.com/muster-project/muster/inventory"
)

// creatingKey keeps the clusters of one program from replacing each other's new key.
var creatingKey sync.Mutex

// operatorKeys is what the private keys on this computer add to the backups of a cluster.
type operatorKeys struct {
	own    string // the default of Cluster.BackupKey; may be empty
	ssh    string // a further recipient; may be empty
	tokens []backup.Token
}

// chooseBackupKey decides which keys of the operator open and verify backups. A new key is written to this computer only with create.
func (c *Cluster) chooseBackupKey(s State, create bool) error {
	c.operator = operatorKeys{}
	if err := c.chooseOwnKey(s, create); err != nil || c.ManualBackups {
		return err
	}
	if len(c.Inventory.Backup.Recipients) == 0 && !slices.ContainsFunc(s.BackupRecipients(), backup.IsSSH) {
		c.operator.ssh = c.sshRecipient()
	}
	encrypted := backup.Entry{Recipients: c.recipients(s)}
	keys, _ := DefaultKeys() // an operator needs no private key to change a cluster
	for _, key := range backups.WithLoginKeys(c.Inventory, c.Options.SSH.Home, keys) {
		token, ok := backup.TokenOf(key, c.Inventory.Cluster)
		if ok && !slices.Contains(c.operator.tokens, token) && encrypted.CheckKeys([]age.Identity{key}) == nil {
			c.operator.tokens = append(c.operator.tokens, token)
		}
	}
	return nil
}

// sshRecipient returns the public key of the operator's first SSH key that can decrypt, or "". Control planes have
// the private keys of pools, so those must not.
func (c *Cluster) sshRecipient() string {
	var inCluster []string
	for _, p := range c.Inventory.Pools {
		for _, path := range p.Template.SSH.Keys {
			recipient, _ := backup.SSHRecipient(inventory.ExpandHome(path, c.Options.SSH.Home))
			inCluster = append(inCluster, recipient)
		}
	}
	for _, path := range backups.LoginKeyFiles(c.Inventory, c.Options.SSH.Home) {
		if recipient, ok := backup.SSHRecipient(path); ok && !slices.Contains(inCluster, recipient) {
			return recipient
		}
	}
	return ""
}

// chooseOwnKey chooses the operator's key if the cluster would have no backups otherwise.
func (c *Cluster) chooseOwnKey(s State, create bool) error {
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
	c.operator.own, created, err = backup.OperatorKey(path, create)
	if created {
		c.emit(EventKeyCreated, "backups of the cluster are encrypted for a new key in "+path+": keep a copy of the key elsewhere, because the backups cannot be opened without it")
	}
	return err
}

// keys returns the named private keys, or the default ones if there are none, and those of the inventory.
func (c *Cluster) keys(named []age.Identity) (all []age.Identity, err error) {
	if len(named) == 0 {
		named, err = DefaultKeys()
	}
	if all = backups.WithLoginKeys(c.Inventory, c.Options.SSH.Home, named); len(all) == 0 {
		return nil, err
	}
	return all, nil
}

// source returns the inventory for the backups, which a restore needs.
func (c *Cluster) source() []byte {
	if c.Source == nil {
		return inventory.Marshal(c.Inventory)
	}
	return c.Source
}

// DefaultKeys reads the private keys that usually open backups: muster's own, and those for SSH.
func DefaultKeys() ([]age.Identity, error) { return backups.DefaultKeys() }
