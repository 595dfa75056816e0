// SPDX-License-Identifier: Apache-2.0

package protocol

import (
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/plan/history"
)

// Calls from muster to muster-node about a change that is not confirmed yet.
const (
	OpTrial Op = "trial" // Request.Trial -> Ack; a nil Trial confirms the change
	// Request.Trial -> step.Undoable, whose targets are restored unless it has a reason against that
	OpTakeBack Op = "take-back"
	// -> the Trial that an interrupted run has left, which is no longer TrialPending; the zero value without one
	OpDecide Op = "decide"
)

// TrialState is what becomes of a change that is not confirmed.
type TrialState string

// States of a Trial.
const (
	TrialPending TrialState = "pending" // the host undoes the change when it loses the operator
	TrialUndone  TrialState = "undone"  // the host may still be recovering
	TrialKept    TrialState = "kept"    // the change must not or cannot be undone, and the next run tests it
)

// Trial is a change of a host that has not passed the gate. The host stores it until a run has tested the host.
type Trial struct {
	Run   history.Run `json:"Run"`
	State TrialState  `json:"State,omitempty"`
	// Before has the probes of the host before the change.
	Before diagnose.Probes `json:"Before,omitempty"`
	// OnlyObjects limits an undo to the objects of the API.
	OnlyObjects bool `json:"OnlyObjects,omitempty"`
}
