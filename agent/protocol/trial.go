// SPDX-License-Identifier: Apache-2.0

package protocol

import (
	"github.com/muster-project/muster/diagnose"
	"github.com/muster-project/muster/plan/history"
)

// Calls from muster to muster-node about a change that is not confirmed yet.
const (
	OpTrial Op = "trial" // Request.Trial -> Ack; a nil Trial confirms the change
	// Request.Trial -> step.Undoable, whose targets are restored unless it has a reason against that
	OpTakeBack Op = "take-back"
	// -> Decision about the change that an interrupted run has not confirmed
	OpDecide Op = "decide"
)

// Trial is a change that a host undoes by itself if it loses the operator and does not work.
type Trial struct {
	Run history.Run
	// Before has the probes that the host passed before the change, and Aims what its test pod reached.
	Before diagnose.Probes `json:",omitempty"`
	Aims   *diagnose.Aims  `json:",omitempty"`
	// NeedsLogin is set if the change may lock the operator out, which only a new login rules out.
	NeedsLogin bool `json:",omitempty"`
	// OnlyObjects limits OpTakeBack to the objects of the API.
	OnlyObjects bool `json:",omitempty"`
}

// Decision is how a trial has ended.
type Decision struct {
	// Fault is why the host has taken the change back. It is empty if the change stays.
	Fault string `json:",omitempty"`
}
