// SPDX-License-Identifier: Apache-2.0

// Package history has the records of runs: who changed a cluster when, and what each task did.
package history

import (
	"crypto/rand"
	"regexp"
	"strings"
	"time"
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
	// Goal is that of the plan, see plan.Plan.
	Goal string `json:"goal,omitempty"`
	// Inventory is the SHA-256 checksum of the inventory, if the run has applied one.
	Inventory string `json:"inventory,omitempty"`
	// Files is the SHA-256 checksum of the files that this inventory refers to. Records of earlier releases lack it.
	Files string `json:"files,omitempty"`
	// Undoes are the IDs of the runs that this one undoes, oldest first.
	Undoes []string `json:"undoes,omitempty"`
	// Changed is how many steps have changed something, or have begun to, and Hosts are where, sorted.
	Changed int      `json:"changed"`
	Hosts   []string `json:"hosts,omitempty"`
	// Effective is set at the end of a run that has changed any host, also one whose record is missing.
	Effective bool `json:"effective,omitempty"`
	// Tasks are those of hosts on which a step changed something or failed, and of control planes.
	Tasks []Task `json:"tasks"`
	// Shortened is set if tasks are missing because of a limit of size.
	Shortened bool `json:"shortened,omitempty"`
}

// NewID returns the ID of a run that begins at the given time, such as 20261226-091500-k3x7.
func NewID(begun time.Time) string {
	return begun.UTC().Format("20060102-150405-") + strings.ToLower(rand.Text()[:4])
}

var id = regexp.MustCompile(`^[0-9]{8}-[0-9]{6}-[a-z0-9]{4}$`)

// IsID reports whether text has the form of a run's ID, and so can be the name of a file.
func IsID(text string) bool { return id.MatchString(text) }

// Outcome is how a run ended.
type Outcome string

// Outcomes of a Run.
const (
	Succeeded Outcome = "succeeded"
	Failed    Outcome = "failed"
	// Unfinished is a run that was interrupted or killed, or that has not ended yet.
	Unfinished Outcome = "unfinished"
)

// TaskID is plan.ID. It is defined here because hosts have records, and no plans.
type TaskID string

// Task is the record of one task that has begun.
type Task struct {
	ID      TaskID   `json:"id"`
	Host    string   `json:"host"`
	Phase   string   `json:"phase"`
	Needs   []TaskID `json:"needs,omitempty"`
	Begin   float64  `json:"begin"` // seconds since the run has begun
	Seconds float64  `json:"seconds"`
	Changes []string `json:"changes,omitempty"` // the steps that changed something
	Error   string   `json:"error,omitempty"`
	// Unfinished is set if the task has not ended. Seconds then ends with the start of its last change.
	Unfinished bool `json:"unfinished,omitempty"`
}
