// SPDX-License-Identifier: Apache-2.0

package reconciler

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
)

// ReportPath is the file that publishes the reconciler's state.
const ReportPath = "/run/muster/reconciler.json"

// Report is the content of ReportPath.
type Report struct {
	// Checked is the end of the last comparison.
	Checked time.Time `json:"checked"`
	// Repairs counts repairs by part since the service started.
	Repairs map[string]int `json:"repairs"`
	// Last is the latest repair.
	Last *Repair `json:"last,omitempty"`
	// Errors lists, by part, what the last comparison could not read or repair.
	Errors map[string]string `json:"errors"`
	// StrayPods counts the pods with an address of another node's subnet. `muster apply` repairs them.
	StrayPods int `json:"strayPods,omitempty"`
}

// Repair is one change that was reverted.
type Repair struct {
	Time time.Time `json:"time"`
	Part string    `json:"part"`
	What string    `json:"what"`
}

func (r *Report) repaired(part, what string, now time.Time) {
	if r.Repairs == nil {
		r.Repairs = map[string]int{}
	}
	r.Repairs[part]++
	r.Last = &Repair{now, part, what}
}

func (r *Report) write(h *host.Host) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return h.WriteFile(ReportPath, 0o644, "", bytes.NewReader(append(data, '\n')))
}
