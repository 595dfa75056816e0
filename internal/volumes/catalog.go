// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-project/muster/backup"
)

// Schema is the version of catalogs, records and tasks.
const Schema = "muster/volumes/v1"

// Backup is one backup of a volume.
type Backup struct {
	Snapshot string    `json:"snapshot"` // restic's ID
	Time     time.Time `json:"time"`     // it has all that was written before
	Manual   bool      `json:"manual,omitempty"`
	Bytes    int64     `json:"bytes"` // of its files
	// PauseSeconds is how long the volume's pods were frozen.
	PauseSeconds float64 `json:"pauseSeconds"`
	// Inconsistent is why its files are not those of one point in time. It is empty for a good backup.
	Inconsistent string `json:"inconsistent,omitempty"`
}

// Catalog lists the backups in a repository, which also has snapshots that are none.
type Catalog struct {
	Schema  string    `json:"schema"`
	Claim   string    `json:"claim"`  // namespace/name
	Volume  string    `json:"volume"` // the name of the PersistentVolume
	Updated time.Time `json:"updated"`
	Backups []Backup  `json:"backups"` // the newest first
	// Parent is the snapshot by which restic recognizes the files that have not changed.
	Parent string `json:"parent,omitempty"`
}

// Origin returns the volume of the backups.
func (c Catalog) Origin() Origin { return Origin{c.Claim, c.Volume} }

// Choice selects a backup.
type Choice struct {
	At           time.Time `json:"at,omitzero"` // the latest time; zero is none
	Inconsistent bool      `json:"inconsistent,omitempty"`
}

// Newest returns the newest backup that a choice allows.
func (c Catalog) Newest(by Choice) (Backup, bool) {
	for _, b := range c.Backups {
		if (b.Inconsistent == "" || by.Inconsistent) && (by.At.IsZero() || !b.Time.After(by.At)) {
			return b, true
		}
	}
	return Backup{}, false
}

// Retain removes the backups that the rules for a cluster's backups do not keep. The history is optional.
// Of the inconsistent backups only the newest is kept, so that they displace no good one.
func (c *Catalog) Retain(keep int, history bool) {
	var entries []backup.Entry
	for i, b := range c.Backups {
		if b.Inconsistent == "" || i == 0 {
			manifest := backup.Manifest{Created: b.Time, Manual: b.Manual, Restorable: b.Inconsistent == ""}
			entries = append(entries, backup.Entry{Manifest: manifest, Backup: backup.File{Name: b.Snapshot}})
		}
	}
	kept := backup.Retained(entries, keep)
	if history {
		kept = append(kept, backup.History(entries, keep)...)
	}
	c.Backups = slices.DeleteFunc(slices.Clone(c.Backups), func(b Backup) bool {
		return !slices.ContainsFunc(kept, func(e backup.Entry) bool { return e.Backup.Name == b.Snapshot })
	})
}

// Key is the secret of a cluster from which the passwords of its repositories are derived.
type Key []byte

func (k Key) derive(purpose string, from []byte) string {
	mac := hmac.New(sha256.New, k)
	mac.Write(append([]byte(purpose+"\x00"), from...))
	return hex.EncodeToString(mac.Sum(nil))
}

// Password returns that of a repository.
func (k Key) Password(repository string) string { return k.derive("password", []byte(repository)) }

// signed is the file of a catalog. The signature keeps a keeper from deciding what is deleted elsewhere.
type signed struct {
	Catalog   json.RawMessage `json:"catalog"`
	Signature string          `json:"signature"`
}

// Sign returns the file of a catalog.
func (k Key) Sign(c Catalog) ([]byte, error) {
	text, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	return json.Marshal(signed{text, k.derive("catalog", text)})
}

// Verify returns the catalog in a file, if it is the cluster's catalog of a repository.
func (k Key) Verify(file []byte, repository string) (Catalog, error) {
	c, s, err := decodeCatalog(file)
	if err == nil && (!hmac.Equal([]byte(s.Signature), []byte(k.derive("catalog", s.Catalog))) || RepositoryOf(c.Claim, c.Volume) != repository) {
		return Catalog{}, errors.New("the catalog was changed, or is that of another cluster")
	}
	return c, err
}

// ReadCatalog returns the catalog in a file, without verifying it.
func ReadCatalog(file []byte) (Catalog, error) {
	c, _, err := decodeCatalog(file)
	return c, err
}

func decodeCatalog(file []byte) (c Catalog, s signed, err error) {
	if err = json.Unmarshal(file, &s); err == nil {
		err = json.Unmarshal(s.Catalog, &c)
	}
	if err != nil {
		return c, s, fmt.Errorf("decode the catalog: %w", err)
	}
	return c, s, checkSchema(c.Schema)
}

func checkSchema(schema string) error {
	if schema != Schema {
		return fmt.Errorf("its format is %q, and this version of muster reads %s", schema, Schema)
	}
	return nil
}
