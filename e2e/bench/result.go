// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"
)

// results are all runs of both sides, in the order they were made.
type results struct {
	muster []musterRun
	peer   []peerRun
}

// cost is what one command took.
type cost struct {
	wall time.Duration
	// cpu is what this computer spent on the machine. It includes the machine's
	// kernel and hardly depends on what else runs on this computer.
	cpu time.Duration
}

// musterRun is one install, then one join, from bare machines.
type musterRun struct {
	init, join             cost
	initReport, joinReport runReport
	idle                   atRest
}

// peerRun is the same by kubeadm.
type peerRun struct {
	// prepared is of the control-plane machine. Both come before kubeadm's clock starts.
	prepared, preparedWorker preparation
	init, join               cost
	network                  cost // after init, until DNS answers
	idle                     atRest
}

type preparation struct{ copyPrograms, copyImages, importImages time.Duration }

func (p preparation) all() time.Duration { return p.copyPrograms + p.copyImages + p.importImages }

// runReport is what `muster init -o json` prints, as far as it is used here.
type runReport struct {
	Schema    string  `json:"schema"`
	Seconds   float64 `json:"seconds"`
	Changed   int     `json:"changed"`
	BytesSent int64   `json:"bytesSent"`
	Phases    []span  `json:"phases"`
	Tasks     []span  `json:"tasks"`
}

// span is when a phase or a task worked, in seconds since the run's start.
type span struct {
	Phase string  `json:"phase"`
	Task  string  `json:"task"`
	From  float64 `json:"from"`
	To    float64 `json:"to"`
}

func (s span) String() string { return fmt.Sprintf("%s %.1f-%.1f", s.Phase, s.From, s.To) }

// end returns when a phase has ended.
func (r runReport) end(phase string) float64 {
	for _, p := range r.Phases {
		if p.Phase == phase {
			return p.To
		}
	}
	return math.NaN()
}

// taskEnd returns when a task has ended.
func (r runReport) taskEnd(id string) float64 {
	for _, t := range r.Tasks {
		if t.Task == id {
			return t.To
		}
	}
	return math.NaN()
}

const runSchema = "muster/run/v1"

func parseReport(data []byte) (runReport, error) {
	var r runReport
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("read muster's report: %w in %.200q", err, data)
	}
	if r.Schema != runSchema {
		return r, fmt.Errorf("read muster's report: its schema is %q, this program knows %s", r.Schema, runSchema)
	}
	return r, nil
}

// medianRun is the run with the median value, or the lower of the middle two; there is at least one run.
func medianRun[T any](runs []T, of func(T) time.Duration) T {
	sorted := slices.SortedFunc(slices.Values(runs), func(a, b T) int { return int(of(a) - of(b)) })
	return sorted[(len(sorted)-1)/2]
}
