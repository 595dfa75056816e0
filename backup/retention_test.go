// SPDX-License-Identifier: Apache-2.0

package backup_test

import (
	"slices"
	"testing"
	"time"

	"github.com/muster-project/muster/backup"
)

// add returns what a host keeps after one more backup.
func add(kept []backup.Entry, at time.Time, manual bool) []backup.Entry {
	kept = append(kept, backup.Entry{Manifest: backup.Manifest{Created: at, Manual: manual, Restorable: true}, Backup: backup.File{Name: at.String()}})
	return append(backup.Retained(kept, 8), backup.History(kept, 8)...)
}

func TestHistoryHasEachDayOfAWeekAndEachWeekOfAMonth(t *testing.T) {
	const day = 24 * time.Hour
	var kept []backup.Entry
	for run := range 4 * 90 {
		now := created.Add(time.Duration(run) * 6 * time.Hour)
		kept = add(kept, now, false)
		aged := func(from, to int) bool {
			return slices.ContainsFunc(kept, func(e backup.Entry) bool {
				return now.Sub(e.Created) >= time.Duration(from)*day && now.Sub(e.Created) <= time.Duration(to)*day
			})
		}
		for _, days := range [][2]int{{2, 3}, {3, 4}, {4, 5}, {5, 6}, {6, 7}, {7, 8}, {8, 15}, {15, 22}, {22, 29}, {29, 36}} {
			if run >= 4*days[1] && !aged(days[0], days[1]) {
				t.Fatalf("on %s no backup is %d to %d days old", now, days[0], days[1])
			}
		}
		if len(kept) > 8+6+5 {
			t.Fatalf("on %s there are %d backups", now, len(kept))
		}
	}
}

func TestManualBackupsDisplaceNoScheduledOne(t *testing.T) {
	var kept []backup.Entry
	now := created
	for range 40 {
		now = now.Add(6 * time.Hour)
		kept = add(kept, now, false)
	}
	before := len(kept)
	for range 30 {
		now = now.Add(time.Minute)
		kept = add(kept, now, true)
	}
	all := len(kept)
	scheduled := len(slices.DeleteFunc(kept, func(e backup.Entry) bool { return e.Manual }))
	if scheduled != before || all != before+8 {
		t.Errorf("%d of %d scheduled backups are left, with %d manual ones", scheduled, before, all-scheduled)
	}
}

func TestHistoryGivesWayOnAFullTarget(t *testing.T) {
	from := t.TempDir()
	to := small{backup.Directory(t.TempDir()), 2 * 4}
	key, _ := ageKey(t)
	for day := range 6 {
		made(t, from, key, "prod", "cp-1", 24*day+2*day)
		if _, err := cp1.Sync(t.Context(), backup.Directory(from), to, 1); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := listed(t, to, "prod"), "prod 11 cp-1, prod 09 cp-1, prod 07 cp-1, prod 05 cp-1"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
