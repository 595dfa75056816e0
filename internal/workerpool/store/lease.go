// SPDX-License-Identifier: Apache-2.0

package store

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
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

type leaseObject struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Name            string `json:"name"`
		ResourceVersion string `json:"resourceVersion,omitempty"`
	} `json:"metadata"`
	Spec struct {
		HolderIdentity string `json:"holderIdentity"`
		Seconds        int    `json:"leaseDurationSeconds"`
		RenewTime      string `json:"renewTime"`
	} `json:"spec"`
}

// Try takes or renews the Lease, and reports whether this candidate holds it.
func (e *Election) Try(ctx context.Context, now time.Time) (bool, error) {
	method, path := http.MethodPut, kube.Object(kube.Leases, kube.System, workerpool.Program)
	lease, err := kube.Read[leaseObject](e.Store.get(ctx), path)
	if host.IsNotFound(err) {
		method, path = http.MethodPost, kube.In(kube.Leases, kube.System)
		lease.APIVersion, lease.Kind, lease.Metadata.Name = "coordination.k8s.io/v1", "Lease", workerpool.Program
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
	lease.Spec.Seconds = int(LeaseDuration.Seconds())
	lease.Spec.RenewTime = now.UTC().Format("2006-01-02T15:04:05.000000Z")
	text, err := json.Marshal(lease)
	if err == nil {
		err = e.Store.send(ctx, method, path, text)
	}
	if host.IsConflict(err) {
		return false, nil
	}
	return err == nil, err
}
