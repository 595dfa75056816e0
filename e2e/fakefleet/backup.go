// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"path"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/templates"
)

// The last backup, and its description.
const (
	backupPath = templates.BackupDir + "/fake-20000101T000000Z-last.backup"
	entryPath  = templates.BackupDir + "/fake-20000101T000000Z-last.json"
)

// createBackup replaces the last backup. It is encrypted as configured, and has the configuration in place of a database.
func (m *Machine) createBackup() error {
	config, err := backup.Load(m.path(templates.BackupConfigPath))
	if err != nil {
		return err
	}
	recipients, err := backup.ParseRecipients(config.Recipients)
	if err != nil {
		return err
	}
	var file bytes.Buffer
	e := backup.Entry{Manifest: backup.Manifest{Cluster: config.Cluster, Created: m.now(), Restorable: true}, Recipients: config.Recipients}
	if _, err := backup.Create(&file, recipients, e.Manifest, []backup.Source{{Name: backup.Database, Path: m.path(templates.BackupConfigPath)}}); err != nil {
		return err
	}
	e.Backup = backup.File{Name: path.Base(backupPath), Size: int64(file.Len()), SHA256: fmt.Sprintf("%x", sha256.Sum256(file.Bytes()))}
	description, err := json.Marshal(e)
	return errors.Join(err, m.write(backupPath, 0o600, file.String()), m.write(entryPath, 0o600, string(description)))
}

func (m *Machine) snapshots() backup.Snapshots {
	var e backup.Entry
	if json.Unmarshal([]byte(m.read(entryPath)), &e) != nil {
		return backup.Snapshots{}
	}
	return backup.Snapshots{Backups: []backup.Entry{e}, LastRun: &backup.Run{Time: e.Created, Backup: &e}}
}
