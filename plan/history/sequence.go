// SPDX-License-Identifier: Apache-2.0

package history

import (
	"errors"
	"maps"
	"slices"
)

// ErrContradiction reports that hosts have recorded runs in different orders.
var ErrContradiction = errors.New("the hosts' records disagree on the order of the runs")

// maxSequence is the most runs that Sequence returns.
const maxSequence = 100

// Sequence is Merge for decisions. The order is that in which the hosts have recorded the runs, and the operators'
// clocks order only runs without a host in common. Of a run that a trusted host has recorded, other hosts can add
// only their own changes and that it has succeeded; an undo that no trusted host has recorded is left out.
func Sequence(byHost map[string][]Run, trusted []string) ([]Run, error) {
	own := maps.Clone(byHost)
	maps.DeleteFunc(own, func(host string, _ []Run) bool { return !slices.Contains(trusted, host) })
	runs := make(map[string]Run)
	for _, r := range Merge(byHost) {
		if len(r.Undoes) == 0 {
			runs[r.ID] = r
		}
	}
	for _, r := range Merge(own) {
		if all, ok := runs[r.ID]; ok {
			r.Changed, r.Hosts, r.Tasks = all.Changed, all.Hosts, all.Tasks
		}
		runs[r.ID] = r
	}
	var lists [][]string
	for _, host := range slices.Sorted(maps.Keys(byHost)) {
		var ids []string
		for _, r := range byHost[host][:min(len(byHost[host]), maxSequence)] {
			run, known := runs[r.ID]
			if !known || slices.Contains(ids, r.ID) {
				continue
			}
			if ids = append(ids, r.ID); r.Outcome == Succeeded {
				run.Outcome = Succeeded
				runs[r.ID] = run
			}
		}
		lists = append(lists, ids)
	}
	return order(runs, lists)
}

// order returns runs in an order that agrees with all lists of their IDs, newest first.
func order(runs map[string]Run, lists [][]string) ([]Run, error) {
	behind := make(map[string]int) // in how many lists a run is not the first
	for _, ids := range lists {
		for _, id := range ids[min(len(ids), 1):] {
			behind[id]++
		}
	}
	var all []Run
	for len(all) < maxSequence {
		if lists = slices.DeleteFunc(lists, func(ids []string) bool { return len(ids) == 0 }); len(lists) == 0 {
			break
		}
		var next Run
		for _, ids := range lists {
			if r := runs[ids[0]]; behind[r.ID] == 0 && (next.ID == "" || r.Begun.After(next.Begun)) {
				next = r
			}
		}
		if next.ID == "" {
			return nil, ErrContradiction
		}
		all = append(all, next)
		for i, ids := range lists {
			if ids[0] != next.ID {
				continue
			}
			if lists[i] = ids[1:]; len(ids) > 1 {
				behind[ids[1]]--
			}
		}
	}
	return all, nil
}
