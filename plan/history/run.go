// SPDX-License-Identifier: Apache-2.0

// Package history has the records of runs: who changed a cluster when, and what each task did.
package history

import (
	"time"

	"github.com/muster-project/muster/plan"
)

// Run is the record of one run of a plan.
type Run struct {
	ID       string    `json:"id"`
	Operator string    `json:"operator"` // user@computer
	Command  string    `json:"command"`  // such as "muster apply w-1"
	Version  string    `json:"version"`  // of muster
	Begun    time.Time `json:"begun"`
	Seconds  float64   `json:"seconds"`
	Outcome  Outcome   `json:"outcome"`
	Tasks    []Task    `json:"tasks"`
}

// Outcome is how a run ended.
type Outcome string

// Outcomes of a Run.
const (
	Succeeded Outcome = "succeeded"
	Failed    Outcome = "failed"
	// Unfinished is a run that was interrupted or killed, or that has not ended yet.
	Unfinished Outcome = "unfinished"
)

// Task is the record of one task that has begun.
type Task struct {
	ID      plan.ID   `json:"id"`
	Host    string    `json:"host"`
	Phase   string    `json:"phase"`
	Needs   []plan.ID `json:"needs,omitempty"`
	Begin   float64   `json:"begin"` // seconds since the run has begun
	Seconds float64   `json:"seconds"`
	Changes []string  `json:"changes,omitempty"` // the steps that changed something
	Error   string    `json:"error,omitempty"`
}
