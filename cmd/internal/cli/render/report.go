// SPDX-License-Identifier: Apache-2.0

// Package render prints plans, runs and findings.
package render

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/history"
)

// Report prints the result of a run.
func Report(s console.Streams, r plan.Report, sent cluster.Transfers) error {
	if r.Changed == 0 {
		return s.Resultf("Everything was as the inventory says: %d steps checked, nothing written, in %.1fs.", r.Unchanged, r.Took.Seconds())
	}
	_, err := fmt.Fprintf(s.Out, "%s changed, %d unchanged; %s sent; %.1fs in all.\n%s",
		prose.Plural(r.Changed, "step"), r.Unchanged, prose.Bytes(sent.Sent), r.Took.Seconds(), sharedText(sent))
	return err
}

// Phases prints when each phase of a run began and ended.
func Phases(w io.Writer, r plan.Report) {
	t := console.NewTable(w)
	t.AppendHeader(table.Row{"PHASE", "FROM", "TO"})
	for _, p := range r.Phases() {
		t.AppendRow(table.Row{p.Phase, fmt.Sprintf("%.1fs", p.Begin.Seconds()), fmt.Sprintf("%.1fs", p.End.Seconds())})
	}
	t.Render()
}

// sharedText returns a line on the transfers between hosts, if there were any.
func sharedText(t cluster.Transfers) string {
	switch {
	case len(t.Faults) > 0:
		return fmt.Sprintf("Hosts sent each other %s, with %s.\n", prose.Bytes(t.Shared), prose.Plural(len(t.Faults), "warning"))
	case t.Shared > 0:
		return fmt.Sprintf("Hosts sent each other %s.\n", prose.Bytes(t.Shared))
	}
	return ""
}

// RunJSON is what init, apply, join and phase print with -o json. Programs
// read it: fields are added, never changed. Times are seconds since the command
// began.
type RunJSON struct {
	Schema    string      `json:"schema"` // muster/run/v1
	Seconds   float64     `json:"seconds"`
	Changed   int         `json:"changed"`   // steps
	Right     int         `json:"right"`     // steps that needed nothing
	BytesSent int64       `json:"bytesSent"` // of the bundle, compressed
	Phases    []phaseJSON `json:"phases"`    // in the order they began; they overlap
	Tasks     []taskJSON  `json:"tasks"`     // in the plan's order
	Slots     []slotJSON  `json:"slots"`     // hosts that restarted services, or waited for their turn
	LeftOut   []string    `json:"leftOut"`   // hosts that could not be reached

	BytesOfNode   int64    `json:"bytesOfNode"`   // the part of bytesSent that is muster-node, uncompressed
	BytesShared   int64    `json:"bytesShared"`   // that hosts sent each other
	SharingFaults []string `json:"sharingFaults"` // transfers between hosts that failed
}

type phaseJSON struct {
	Phase string  `json:"phase"`
	From  float64 `json:"from"`
	To    float64 `json:"to"`
}

type taskJSON struct {
	Task    plan.ID `json:"task"`
	From    float64 `json:"from"`
	To      float64 `json:"to"`
	Changed int     `json:"changed"`
}

type slotJSON struct {
	Lane    plan.Lane        `json:"lane"`
	Host    string           `json:"host"`
	From    float64          `json:"from"`   // when it needed a slot
	Waited  float64          `json:"waited"` // for it
	Held    float64          `json:"held"`
	Outcome plan.SlotOutcome `json:"outcome"` // returned, kept or refused
}

// NewRunJSON returns the document for a run.
func NewRunJSON(r plan.Report, sent cluster.Transfers, have cluster.State) RunJSON {
	run := RunJSON{
		Schema: "muster/run/v1", Seconds: Seconds(r.Took), Changed: r.Changed, Right: r.Unchanged, BytesSent: sent.Sent,
		BytesOfNode: sent.Node, BytesShared: sent.Shared, SharingFaults: append([]string{}, sent.Faults...),
		Phases: []phaseJSON{}, Tasks: []taskJSON{}, Slots: []slotJSON{}, LeftOut: slices.AppendSeq([]string{}, maps.Keys(have.LeftOut)),
	}
	slices.Sort(run.LeftOut)
	for _, p := range r.Phases() {
		run.Phases = append(run.Phases, phaseJSON{p.Phase, Seconds(p.Begin), Seconds(p.End)})
	}
	for _, t := range r.Tasks {
		run.Tasks = append(run.Tasks, taskJSON{t.Task.ID(), Seconds(t.Begin), Seconds(t.Begin + t.Took), t.Changed})
	}
	for _, s := range r.Slots {
		run.Slots = append(run.Slots, slotJSON{s.Lane, s.Host, Seconds(s.Begin), Seconds(s.Wait), Seconds(s.Held), s.Outcome})
	}
	return run
}

// Seconds is exact to the millisecond: more would only look exact.
func Seconds(d time.Duration) float64 {
	return float64(d.Round(time.Millisecond).Milliseconds()) / 1000
}

// DescribeRun returns two lines about a run.
func DescribeRun(r history.Run) string {
	changes := "no change"
	if r.Changed > 0 {
		changes = prose.Plural(r.Changed, "change") + " on " + prose.ShortList(r.Hosts)
	}
	took := time.Duration(r.Seconds * float64(time.Second)).Round(100 * time.Millisecond)
	return fmt.Sprintf("%s  %-10s  %s\n  %s by %s, %s: %s", r.ID, r.Outcome, r.Command, r.Begun.UTC().Format("2006-01-02 15:04"), r.Operator, took, changes)
}
