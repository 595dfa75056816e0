// SPDX-License-Identifier: Apache-2.0

package history

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Merge joins the records of several hosts, by host, into one for each run, newest first. Tasks are in the order in
// which they began. A host is not trusted: its tasks get its name, and who ran what when is what most hosts have.
func Merge(byHost map[string][]Run) []Run {
	parts := make(map[string][]Run)
	for _, host := range slices.Sorted(maps.Keys(byHost)) {
		seen := make(map[string]bool)
		for _, r := range byHost[host] {
			if IsID(r.ID) && !seen[r.ID] {
				seen[r.ID] = true
				parts[r.ID] = append(parts[r.ID], r.of(host))
			}
		}
	}
	all := make([]Run, 0, len(parts))
	for _, p := range parts {
		all = append(all, join(p))
	}
	slices.SortFunc(all, func(a, b Run) int { return cmp.Or(b.Begun.Compare(a.Begun), cmp.Compare(b.ID, a.ID)) })
	return all
}

// of returns a record as that of a host.
func (r Run) of(host string) Run {
	r.Hosts, r.Changed, r.Tasks = nil, max(r.Changed, 0), slices.Clone(r.Tasks)
	if r.Changed > 0 {
		r.Hosts = []string{host}
	}
	for i := range r.Tasks {
		r.Tasks[i].Host = host
	}
	return r
}

func join(parts []Run) Run {
	run := usual(parts)
	run.Outcome, run.Seconds, run.Changed, run.Hosts, run.Tasks = Unfinished, 0, 0, nil, []Task{}
	for _, p := range parts {
		// A host that was lost has not received the outcome.
		if p.Outcome == Failed || p.Outcome == Succeeded && run.Outcome == Unfinished {
			run.Outcome = p.Outcome
		}
		run.Seconds = max(run.Seconds, p.Seconds)
		run.Changed += p.Changed
		run.Hosts = append(run.Hosts, p.Hosts...)
		run.Tasks = append(run.Tasks, p.Tasks...)
		run.Effective = run.Effective || p.Effective
		run.Shortened = run.Shortened || p.Shortened
	}
	slices.SortStableFunc(run.Tasks, func(a, b Task) int { return cmp.Compare(a.Begin, b.Begin) })
	return run
}

// usual returns a record with the operator, the command and the time that most of them have.
func usual(parts []Run) Run {
	type header struct {
		operator, command, goal, undoes string
		begun                           int64
	}
	votes := make(map[header]int)
	var best Run
	most := 0
	for _, p := range parts {
		h := header{p.Operator, p.Command, p.Goal, strings.Join(p.Undoes, " "), p.Begun.UnixNano()}
		if votes[h]++; votes[h] > most {
			best, most = p, votes[h]
		}
	}
	return best
}
