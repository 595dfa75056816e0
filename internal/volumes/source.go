// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Source is a backup with the volume of which it was created.
type Source struct {
	Backup
	From Origin
}

// ShortID returns the ID of the snapshot as users see it.
func (b Backup) ShortID() string { return fmt.Sprintf("%.8s", b.Snapshot) }

// Source returns the backup for a restore of a volume. The backups of deleted claims with its name count, too. The snapshot is
// the beginning of an ID, or empty.
func (s Survey) Source(v Volume, by Choice, snapshot string) (Source, error) {
	var found []Source
	for _, r := range s.Records {
		r.Backups = slices.DeleteFunc(slices.Clone(r.Backups), func(b Backup) bool { return !strings.HasPrefix(b.Snapshot, snapshot) })
		if b, has := r.Newest(by); has && r.Claim == v.Claim() {
			found = append(found, Source{b, r.Origin()})
		}
	}
	slices.SortStableFunc(found, func(a, b Source) int { return b.Time.Compare(a.Time) })
	switch {
	case len(found) == 0:
		return Source{}, fmt.Errorf("%s has no such backup: `muster volumes list %[1]s` lists its backups", v.Claim())
	case len(found) == 1 || !by.At.IsZero() && found[0].Time.After(found[1].Time):
		return found[0], nil
	}
	// The newest backup may be that of an empty volume, which a claim got when it was created again.
	var choices strings.Builder
	for _, source := range found {
		of := "deleted or replaced data"
		if source.From.Volume == v.Name() {
			of = "the present claim"
		}
		fmt.Fprintf(&choices, "\n  --at %s  for %s, at %s", source.ShortID(), of, source.Time.Format(time.RFC3339))
	}
	return Source{}, fmt.Errorf("several claims with the name %s have backups: choose one with%s", v.Claim(), choices.String())
}
