// SPDX-License-Identifier: Apache-2.0

package store

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/workerpool"
)

// LeaseDuration is how long the others wait for a leader that does not renew its Lease.
const LeaseDuration = 30 * time.Second

// Election is one candidate for the Lease. As in client-go, it measures how long the Lease has stayed the same, so the clocks of hosts need not agree.
type Election struct {
	Store Store
	Name  string

	version string
	changed time.Time
}

// Try takes or renews the Lease, and reports whether this candidate holds it.
func (e *Election) Try(ctx context.Context, now time.Time) (bool, error) {
	method, path := http.MethodPut, kube.Object(kube.Leases, kube.System, workerpool.Program)
	lease, err := kube.Read[kube.Lease](e.Store.get(ctx), path)
	if kube.IsNotFound(err) {
		method, path = http.MethodPost, kube.In(kube.Leases, kube.System)
		lease.Metadata.Name = workerpool.Program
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
	err = e.Store.send(ctx, method, path, lease.Renewed(now))
	if kube.IsConflict(err) {
		return false, nil
	}
	return err == nil, err
}
