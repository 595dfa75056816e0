// SPDX-License-Identifier: Apache-2.0

package reconciler

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// conflict is a repair that another program reverts.
type conflict struct {
	part     string
	reverted int // times in a row, each within conflictAge
	last     time.Time
}

const (
	// maxReverts is how often a repair may be reverted before that is an error: a
	// restarting service reverts some of them.
	maxReverts  = 20
	conflictAge = time.Minute
)

// countReverts records a repair and returns how often it was reverted recently.
func (r *Reconciler) countReverts(part, what string) int {
	now := r.Host.Now()
	maps.DeleteFunc(r.conflicts, func(_ string, f conflict) bool { return now.Sub(f.last) > conflictAge })
	f, again := r.conflicts[what]
	if again {
		f.reverted++
	}
	if r.conflicts == nil {
		r.conflicts = map[string]conflict{}
	}
	r.conflicts[what] = conflict{part, f.reverted, now}
	return f.reverted
}

// conflictsOf returns an error with the repairs of a part that another program
// reverts.
func (r *Reconciler) conflictsOf(part string) error {
	var errs []error
	for _, what := range slices.Sorted(maps.Keys(r.conflicts)) {
		if f := r.conflicts[what]; f.part == part && f.reverted >= maxReverts && r.Host.Now().Sub(f.last) <= conflictAge {
			errs = append(errs, fmt.Errorf("another program keeps reverting this repair, configure it to leave this alone: %s", what))
		}
	}
	return errors.Join(errs...)
}

// backoff returns how long to wait before the next comparison. It doubles each time
// that another program reverts a repair made since the last one began.
func (r *Reconciler) backoff(since time.Time) time.Duration {
	most := 0
	for _, f := range r.conflicts {
		if !f.last.Before(since) {
			most = max(most, f.reverted)
		}
	}
	return min(settle<<min(most, 10), Every)
}
