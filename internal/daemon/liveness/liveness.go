// SPDX-License-Identifier: Apache-2.0

// Package liveness restarts the services of a node that hang.
//
// A probe asks only the service itself, so a missing peer or quorum restarts nothing. Failures count only after the same
// process has passed once, so a slow start or a changed port causes no loop. Failed probes are counted instead of time,
// because time also passes while a whole machine is paused.
package liveness

import "time"

const (
	// period is the time between two probes, and their timeout.
	period = 10 * time.Second
	// threshold is the number of consecutive failures after which an idle service is restarted.
	threshold = 6
	// busyFactor multiplies the threshold for a service that computes, or waits for a resource.
	busyFactor = 10
	// stagger is added to the threshold for each control plane that precedes this one.
	stagger = 3
	// A restart doubles the threshold, up to maxDoublings times. An hour without a failure resets it.
	maxDoublings = 5
	resetAfter   = int(time.Hour / period)
)

// sample is the result of one probe.
type sample struct {
	invocation string // changes with each start of the service
	passed     bool
	busy       bool
	position   int // among the control planes
}

// record is the history of one service.
type record struct {
	passedIn string // the invocation
	passes   int    // consecutive
	weight   int    // of the consecutive failures
	restarts int
}

// hangs adds a sample, and reports whether the service has to be restarted.
func (r *record) hangs(s sample) bool {
	if s.passed {
		r.passedIn, r.weight = s.invocation, 0
		r.passes++
		if r.passes >= resetAfter {
			r.restarts = 0
		}
		return false
	}
	r.passes = 0
	switch {
	case s.invocation != r.passedIn:
		return false
	case s.busy:
		r.weight++
	default:
		r.weight += busyFactor
	}
	if r.weight < (threshold+stagger*s.position)*busyFactor<<r.restarts {
		return false
	}
	r.weight = 0
	r.restarts = min(r.restarts+1, maxDoublings)
	return true
}
