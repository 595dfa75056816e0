// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"slices"
	"time"
)

// Retained returns the backups that are kept whatever space they take, the newest first:
//
//   - the newest keep scheduled ones, and as many manual ones;
//   - the newest that can be restored;
//   - the newest such one with the data of an earlier minor version of Kubernetes, which is the only
//     way back from an upgrade that was accepted.
func Retained(entries []Entry, keep int) []Entry {
	entries = slices.Clone(entries)
	SortNewestFirst(entries)
	restorable := slices.IndexFunc(entries, func(e Entry) bool { return e.Restorable })
	beforeUpgrade := slices.IndexFunc(entries, func(e Entry) bool {
		return e.Restorable && e.dataMinor() > 0 && e.dataMinor() < entries[0].dataMinor()
	})
	var kept []Entry
	seen := map[bool]int{} // by Manual
	for i, e := range entries {
		seen[e.Manual]++
		if seen[e.Manual] <= keep || i == restorable || i == beforeUpgrade {
			kept = append(kept, e)
		}
	}
	return kept
}

// The lengths of the history. Each includes the current period, which is incomplete.
const (
	historyDays  = 7 + 1
	historyWeeks = 5 + 1
)

// History returns the backups that are kept besides the Retained ones if there is room, the newest first: the first
// restorable one of each of the last days and weeks. Only periods with a backup count, so that neither a pause nor a wrong
// clock ends the history, and no later backup replaces the one of its period.
func History(entries []Entry, keep int) []Entry {
	retained := Retained(entries, keep)
	entries = slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return !e.Restorable })
	SortNewestFirst(entries)
	const day = 24 * time.Hour
	chosen := slices.Concat(firstOfEach(entries, day, historyDays), firstOfEach(entries, 7*day, historyWeeks))
	return slices.DeleteFunc(entries, func(e Entry) bool { return !has(chosen, e) || has(retained, e) })
}

// firstOfEach returns the oldest backup of each of the last periods. entries have the newest first. Days begin
// at midnight UTC, and weeks on Monday, as the zero time does.
func firstOfEach(entries []Entry, period time.Duration, count int) []Entry {
	var first []Entry
	for i, e := range entries {
		begins := i+1 == len(entries) || !entries[i+1].Created.Truncate(period).Equal(e.Created.Truncate(period))
		if begins && len(first) < count {
			first = append(first, e)
		}
	}
	return first
}

// Fitting returns the first of some backups that together have at most a number of bytes.
func Fitting(entries []Entry, bytes int64) []Entry {
	for i, e := range entries {
		bytes -= e.Backup.Size
		if bytes < 0 {
			return entries[:i]
		}
	}
	return entries
}

// Bytes returns the size of the files of some backups.
func Bytes(entries []Entry) (sum int64) {
	for _, e := range entries {
		sum += e.Backup.Size
	}
	return sum
}
