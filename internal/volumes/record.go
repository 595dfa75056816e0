// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Record is the state of a volume's backups.
type Record struct {
	Catalog
	Keeper string `json:"keeper,omitempty"` // the node with the repository
	// Writer ends the name of the repository at destinations. It changes whenever the repository may differ
	// from that copy in more than its progress, so that a second cluster never writes to the copy of the first.
	Writer string `json:"writer,omitempty"`
	// Recipients are the public keys to which the password in the repository is encrypted.
	Recipients []string        `json:"recipients,omitempty"`
	Attempted  time.Time       `json:"attempted,omitzero"`
	Problem    string          `json:"problem,omitempty"` // of the last attempt
	Copies     map[string]Copy `json:"copies,omitempty"`  // by the name of the destination
	Pruned     time.Time       `json:"pruned,omitzero"`
	Verified   time.Time       `json:"verified,omitzero"` // when all data was last read
	// Damage is what the last prune or verification has found, or why it has failed.
	Damage string `json:"damage,omitempty"`
	// Orphaned is since when the volume is deleted, or no longer backed up.
	Orphaned time.Time `json:"orphaned,omitzero"`
	// Final reports whether the last backup was created after the deletion of the claim.
	Final bool `json:"final,omitempty"`
	// Outdated is set from a restore of other data than the newest backup until the next backup. The loss of the node would undo that restore.
	Outdated bool `json:"outdated,omitempty"`
	// Hooked are the pods whose post hooks have to run.
	Hooked []string `json:"hooked,omitempty"`
}

// Copy is the state of a repository at a destination of backup.copies.
type Copy struct {
	Updated   time.Time `json:"updated,omitzero"` // of its catalog
	Attempted time.Time `json:"attempted,omitzero"`
	Problem   string    `json:"problem,omitempty"`
}

// KeepOrphans is how long the backups of a deleted volume stay.
const KeepOrphans = 35 * 24 * time.Hour

// Repository returns the name of the record's repository.
func (r Record) Repository() string { return RepositoryOf(r.Claim, r.Volume) }

// CopyName returns the name that it has at destinations.
func (r Record) CopyName() string { return r.Repository() + "." + r.Writer }

// Candidates returns those of some directories at a destination that may replace the repository. If its own copy is there,
// no other one counts: a site that was given up may still be writing newer backups of older data.
func (r Record) Candidates(names []string) []string {
	if slices.Contains(names, r.CopyName()) {
		return []string{r.CopyName()}
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !strings.HasPrefix(name, r.Repository()+".") })
}

// RepositoryOf returns the name of the repository for a claim and its PersistentVolume. A move changes neither.
func RepositoryOf(claim, volume string) string {
	return fmt.Sprintf("%.160s_%s", strings.Replace(claim, "/", "_", 1), digest(claim+" "+volume))
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:6])
}
