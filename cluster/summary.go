// SPDX-License-Identifier: Apache-2.0

package cluster

import "github.com/muster-project/muster/plan"

// PlannedTask is a task of a Summary.
type PlannedTask struct {
	Task    plan.ID  `json:"task"`
	Changes []string `json:"changes"`
	// Differences has those of files and objects, unified and without secrets, by the text in Changes.
	Differences map[string]string `json:"differences,omitempty"`
}

// Summary is what a plan would change, as `muster plan -o json` prints it.
type Summary struct {
	Schema string        `json:"schema"`
	Right  int           `json:"right"`
	Tasks  []PlannedTask `json:"tasks"`
	// Restarts are the hosts whose services restart, and Drains the nodes whose pods move before.
	Restarts []string `json:"restarts"`
	Drains   []string `json:"drains"`
	// Applied is set if another inventory was applied last.
	Applied *Applied    `json:"applied,omitempty"`
	Losses  []plan.Loss `json:"losses,omitempty"`
	// Question is what `muster apply` has to be confirmed for; empty if it needs no confirmation.
	Question string `json:"question,omitempty"`
}

// Summarize returns the summary of a report of Preview.
func Summarize(r plan.Report) Summary {
	p := Summary{Schema: "muster/plan/v1", Right: r.Unchanged, Tasks: []PlannedTask{}, Restarts: r.Restarts(), Drains: r.Drains()}
	for _, t := range r.Tasks {
		differences := make(map[string]string)
		for _, e := range t.Pending {
			if e.Difference != "" {
				differences[e.Text] = e.Difference
			}
		}
		if len(t.WouldChange) > 0 {
			p.Tasks = append(p.Tasks, PlannedTask{t.Task.ID(), t.WouldChange, differences})
		}
	}
	return p
}

// Summary returns the forecast without the state of the hosts and the content of the steps.
func (f Forecast) Summary() Summary {
	p := Summarize(f.Report)
	p.Applied, p.Losses = f.State.Applied, f.Plan.Losses
	if q := f.Question; q != nil && !q.Optional {
		p.Question = q.Text
	}
	return p
}

// Changes returns how many steps would change something.
func (p Summary) Changes() int {
	n := 0
	for _, t := range p.Tasks {
		n += len(t.Changes)
	}
	return n
}
