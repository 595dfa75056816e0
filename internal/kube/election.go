// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"cmp"
	"context"
	"net/http"
	"time"
)

// LeaseDuration is how long the others wait for a leader that does not renew its Lease.
const LeaseDuration = 30 * time.Second

// Election is one candidate for a Lease. As in client-go, it measures how long the Lease has stayed the same, so the clocks of hosts need not agree.
type Election struct {
	API API
	As  Credentials
	// Lease is its name in kube-system, and Name that of the candidate.
	Lease, Name string

	version string
	changed time.Time
}

// Try takes or renews the Lease, and reports whether this candidate holds it.
func (e *Election) Try(ctx context.Context, now time.Time) (bool, error) {
	method, path := http.MethodPut, Object(Leases, System, e.Lease)
	lease, err := Read[Lease](Reader(ctx, e.API, e.As), path)
	if IsNotFound(err) {
		method, path = http.MethodPost, In(Leases, System)
		lease.Metadata.Name = e.Lease
	} else if err != nil {
		return false, err
	}
	if lease.Metadata.ResourceVersion != e.version {
		e.version, e.changed = lease.Metadata.ResourceVersion, now
	}
	if cmp.Or(lease.Spec.HolderIdentity, e.Name) != e.Name && now.Sub(e.changed) < LeaseDuration {
		return false, nil
	}
	lease.Spec.HolderIdentity = e.Name
	lease.Spec.LeaseDurationSeconds = int(LeaseDuration.Seconds())
	_, err = e.API.Call(ctx, e.As, Call{Method: method, Path: path, ContentType: "application/json", Body: lease.Renewed(now)})
	if IsConflict(err) {
		return false, nil
	}
	return err == nil, err
}
