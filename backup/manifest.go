// SPDX-License-Identifier: Apache-2.0

// Package backup is the format of a cluster's backups, the configuration of the program
// that makes them, and the rules by which they are listed, copied and deleted. It
// imports nothing of etcd: package internal/daemon/etcd/member reads, tests and restores the database.
//
// A backup is two files: CLUSTER-20261222T010203Z-HOST.backup, encrypted by age
// (https://age-encryption.org/v1), and the same name with .json, which describes it
// without secrets. The encrypted file is a tar archive, compressed by zstd:
//
//	age --decrypt --identity KEY FILE.backup | zstd --decompress | tar --extract
package backup

import (
	"cmp"
	"fmt"
	"io/fs"
	"time"
)

// Schema is the version of the manifest. It changes when a field is removed or changes
// its meaning, not when one is added.
const Schema = "muster/backup/v1"

// Database is the name of etcd's snapshot in a backup. It is a file as `etcdctl snapshot
// save` writes it: the database with its SHA-256 checksum at the end.
const Database = "etcd.db"

// Manifest describes a backup. It is the first file of the archive.
type Manifest struct {
	Schema  string    `json:"schema"`
	Cluster string    `json:"cluster"`
	Created time.Time `json:"created"` // in UTC, whole seconds
	Host    string    `json:"host"`    // that made the backup
	// Manual reports whether `muster backup create` has requested it.
	Manual bool `json:"manual,omitempty"`
	// Revision is the latest revision of etcd that the backup contains.
	Revision int64 `json:"revision"`
	Keys     int   `json:"keys"` // that exist at this revision
	// Hash is over all keys and values that exist at this revision. It does not depend
	// on the member or on what was compacted.
	Hash        uint32 `json:"hash"`
	EtcdVersion string `json:"etcdVersion"`
	Kubernetes  string `json:"kubernetes"` // version
	// Emulated is the minor version of Kubernetes, such as 1.36, whose APIs the API servers had,
	// if it was an older one: its API servers can read the database, too.
	Emulated string `json:"emulated,omitempty"`
	Muster   string `json:"muster"` // version
	Size     int64  `json:"size"`   // of the database, in bytes
	// Objects has the number of objects by resource: "nodes", "namespaces",
	// "deployments.apps".
	Objects map[string]int `json:"objects"`
	// Restorable: the database was restored, opened and compared after it was read.
	// Otherwise Problem has the reason.
	Restorable bool   `json:"restorable"`
	Problem    string `json:"problem,omitempty"`
	Files      []File `json:"files"`
}

// dataMinor returns the minor version of Kubernetes that has written the data, such as 36, or 0 if it is not known.
func (m Manifest) dataMinor() int {
	var minor int
	if _, err := fmt.Sscanf(cmp.Or(m.Emulated, m.Kubernetes), "1.%d", &minor); err != nil {
		return 0
	}
	return minor
}

// File is one file of a backup.
type File struct {
	Name string      `json:"name"` // Database, or the absolute path on the host
	Mode fs.FileMode `json:"mode"` // permissions
	Size int64       `json:"size"` // in bytes
	// SHA256 is in hexadecimal. It is only in the encrypted manifest: the checksum of
	// a short secret would reveal it.
	SHA256 string `json:"sha256,omitempty"`
}

// Entry is a backup in a directory or on a target: the content of its .json file.
type Entry struct {
	Manifest
	// Backup is the encrypted file, with its checksum.
	Backup File `json:"backup"`
	// Recipients are the public keys to which it is encrypted.
	Recipients []string `json:"recipients"`
	// CopiedBy is the Writer.ID of the host that has stored this copy on a target.
	CopiedBy string `json:"copiedBy,omitempty"`
}
