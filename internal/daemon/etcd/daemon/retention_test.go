// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"testing"
	"time"

	"github.com/muster-project/muster/backup"
)

func TestHistoryGivesWayOnlyIfThatHelps(t *testing.T) {
	const gb = 1 << 30
	defer func() { spaceOf = backup.SpaceOf }()
	for name, test := range map[string]struct {
		size, free int64 // on a disk of 100 GiB
		want       int
	}{
		"room":                            {gb, 50 * gb, 6},
		"pods would be evicted":           {gb, 18 * gb, 4},
		"the next backup would not fit":   {30 * gb, 0, 3},
		"too small to matter":             {gb / 1000, 5 * gb, 6},
		"something else has filled it up": {gb / 1000, 0, 6},
	} {
		var all []backup.Entry
		for day := range 6 {
			m := backup.Manifest{Created: time.Date(2026, 1, 20-day, 0, 0, 0, 0, time.UTC), Restorable: true, Size: test.size}
			all = append(all, backup.Entry{Manifest: m, Backup: backup.File{Name: m.Created.String(), Size: test.size}})
		}
		spaceOf = func(string) (backup.Space, error) { return backup.Space{Free: test.free, Total: 100 * gb}, nil }
		kept := retained(backup.Config{Keep: 2}, all)
		if len(kept) != test.want || kept[len(kept)-1].Backup != all[test.want-1].Backup {
			t.Errorf("%s: %d backups stay, want the newest %d", name, len(kept), test.want)
		}
	}
}
