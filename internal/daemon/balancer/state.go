// SPDX-License-Identifier: Apache-2.0

package balancer

import (
	"net/netip"
	"slices"
	"time"
)

// State is the result of the last check of an API server.
type State string

// The states, from best to worst.
const (
	// Ready servers get new connections.
	Ready State = "ready"
	// Unknown servers were not checked yet.
	Unknown State = "unknown"
	// Draining servers get no new connections and keep those they have: they shut
	// down, or were not ready in one check only.
	Draining State = "draining"
	// Starting servers accept connections before they have read who may do what, and
	// answer 403 Forbidden until then. New connections wait, see awaitStart.
	Starting State = "starting"
	// Unready servers are reached and cannot serve. Their connections are closed when
	// a later check finds another server ready.
	Unready State = "unready"
	// Dead servers are not reached. Their connections are closed when another server
	// is ready.
	Dead State = "dead"
)

// Order is lower for better states. That of Unknown is the highest.
func (s State) Order() int {
	return slices.Index([]State{Ready, Draining, Starting, Unready, Dead, Unknown}, s)
}

// Status is the content of the status file.
type Status struct {
	// Written is at most ten seconds ago. One that is older than a minute says that
	// the balancer does not work.
	Written time.Time        `json:"written"`
	Listen  []netip.AddrPort `json:"listen"`
	Servers []ServerStatus   `json:"servers"`
}

// ServerStatus is one API server as this node sees it.
type ServerStatus struct {
	Address netip.AddrPort `json:"address"`
	State   State          `json:"state"`
	Since   time.Time      `json:"since"` // of the state
	Reason  string         `json:"reason,omitempty"`
	// Listed is whether the API's own list has it.
	Listed bool `json:"listed"`
	// Connections are those of this node's programs and pods.
	Connections int `json:"connections"`
}
