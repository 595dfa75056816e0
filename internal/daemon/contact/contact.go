// SPDX-License-Identifier: Apache-2.0

// Package contact keeps Kubernetes from taking healthy nodes for dead when it is the control plane that was away.
//
// The node lifecycle controller marks a node as lost after some seconds without a heartbeat, which removes its pods from all
// Services. It cannot tell a dead node from a stall of etcd, or from its own host being cut off. So each control plane
// renews a Lease while it is in contact with the cluster, and an admission policy (addons/files/contact.yaml) refuses
// the controller's verdict while that Lease is stale. Without the Lease, Kubernetes behaves as usual.
package contact

import "time"

const (
	// gap is the silence that interrupts the contact. Kubelets send a heartbeat at least every 10.4 seconds.
	gap = 11 * time.Second
	// settleTime is how long nodes get to reconnect after an interruption.
	settleTime = 35 * time.Second
	// shortDoubt and settleTime add up to Kubernetes' default grace period.
	shortDoubt = 15 * time.Second
	// longDoubt is also the age from which the policy ignores the Lease.
	longDoubt = 20 * time.Minute
)

// state is what one control plane has heard.
type state struct {
	workers  map[string]time.Time // the last heartbeat of each node that is not a control plane
	shared   bool                 // a control plane accepts workloads
	answered time.Time            // the last request that the API server and etcd have served
	since    time.Time            // the end of the last interruption
}

// served records that a request has succeeded.
func (s *state) served(now time.Time) {
	if now.Sub(s.answered) > gap {
		s.since = now
	}
	s.answered = now
}

// confirmed returns the latest time at which the control plane was in contact. ok is false until an interruption has settled.
func (s *state) confirmed(now time.Time) (at time.Time, ok bool) {
	at = now
	if last, doubt := s.lastHeard(); now.Sub(last) < doubt {
		at = last
	}
	if now.Sub(at) > gap || now.Sub(s.answered) > gap {
		s.since = now
	}
	return at, now.Sub(s.since) >= settleTime
}

// lastHeard returns the last heartbeat of any worker, and for how long a silence after it is blamed on the control plane.
// Several workers rarely die in the same moment. If they have, waiting costs requests only where control planes have pods
// that could serve them.
func (s *state) lastHeard() (last time.Time, doubt time.Duration) {
	for _, heard := range s.workers {
		if heard.After(last) {
			last = heard
		}
	}
	alive := 0
	for _, heard := range s.workers {
		if last.Sub(heard) <= gap {
			alive++
		}
	}
	switch {
	case alive > 1 && !s.shared:
		return last, longDoubt
	case alive > 1 || !s.shared:
		return last, shortDoubt
	}
	return last, 0
}
