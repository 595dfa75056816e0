// SPDX-License-Identifier: Apache-2.0

package step

import "time"

// State is the state of a step.
type State string

// States of a step in an Event.
const (
	Unchanged   State = "right"   // had nothing to change
	Changed     State = "changed" // has changed the host
	WouldChange State = "would"   // check only: would change the host
	Unknown     State = "unknown" // check only: the current state cannot be read yet
	Started     State = "started" // is running
	Waiting     State = "waiting" // waits; Cause has the reason
	Warning     State = "warning" // continues; Cause has a restart of a unit, an Event of a node, or an edit that is overwritten
	Failed      State = "failed"
)

// Event reports a new state of one step of a list.
type Event struct {
	Index int // of the step
	Text  string
	State State
	Took  time.Duration
	// Restarts is set by a check if the step would restart a running service, or if that is
	// unknown.
	Restarts bool `json:",omitempty"`
	// Present is a checksum of what the step would overwrite, and Difference how that would change, without secrets.
	// They are set by a check that asks for them; see Inspect.
	Present, Difference string `json:",omitempty"`
	// Refusal is set by such a check if the step would fail, as it only verifies something.
	Refusal  string      `json:",omitempty"`
	Cause    string      `json:",omitempty"`
	Broken   *BrokenLink `json:",omitempty"` // why a condition does not hold
	Evidence []string    `json:",omitempty"`
	Remedy   string      `json:",omitempty"` // what to do about it, if that is known
}

// BrokenLink is the first link on the way to a condition that does not work.
type BrokenLink struct{ Link, Says string }

// FirstBroken is the beginning of the line about a BrokenLink.
const FirstBroken = "first broken link: "

// Lines returns the broken link, if there is one, and the evidence.
func (e Event) Lines() []string {
	if e.Broken == nil {
		return e.Evidence
	}
	return append([]string{FirstBroken + e.Broken.Link + ": " + e.Broken.Says}, e.Evidence...)
}
