// SPDX-License-Identifier: Apache-2.0

package workerpool

import (
	"time"

	"github.com/muster-project/muster/inventory"
)

// Status is a pool as `muster status` and `muster scale` print it.
type Status struct {
	Name  string `json:"name"`
	Min   int    `json:"min"`
	Max   int    `json:"max"`
	Size  int    `json:"size"`
	Ready int    `json:"ready"`
	// Paused is why the pool is paused, if it is.
	Paused string `json:"paused,omitempty"`
	// Problems keep the pool from its size.
	Problems []string `json:"problems,omitempty"`
	// Unapplied is set if the control planes have other limits than the inventory, or do not know the pool.
	Unapplied bool `json:"unapplied,omitempty"`
	// Strays describes machines that have no record.
	Strays  string   `json:"strays,omitempty"`
	Members []Member `json:"members"`
}

// Status returns that of each pool of an inventory.
func (all Records) Status(inv inventory.Inventory) []Status {
	var list []Status
	for _, p := range inv.Pools {
		r := all.Pools[p.Name]
		s := Status{Name: p.Name, Min: p.Min, Max: p.Max, Size: r.Target(p), Paused: all.Paused, Strays: r.Strays, Members: append([]Member{}, r.Members...)}
		s.Unapplied = r.Limits != [2]int{p.Min, p.Max}
		if r.Problem != "" {
			s.Problems = append(s.Problems, r.Problem)
		}
		for _, m := range r.Members {
			if m.Phase == Ready && m.Silent.IsZero() {
				s.Ready++
			}
			if m.Problem != "" {
				s.Problems = append(s.Problems, m.Name+": "+m.Problem)
			}
		}
		list = append(list, s)
	}
	return list
}

// Report is the content of ReportPath, which the probe of the service and the add-on monitoring read. All users can read it.
type Report struct {
	Checked time.Time
	// Error is why the service cannot work on this host.
	Error string `json:",omitempty"`
	Pools map[string]Counts
}

// Counts are the metrics of a pool. Problems includes a pause, and strays.
type Counts struct{ Size, Ready, Problems int }

// Counts returns the metrics.
func (s Status) Counts() Counts {
	return Counts{s.Size, s.Ready, len(s.Problems) + min(len(s.Paused), 1) + min(len(s.Strays), 1)}
}
