// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/inventory"
)

// DeletedVolume is a local-path volume whose claim was deleted.
type DeletedVolume struct {
	Name        string    `json:"name"`        // of the PersistentVolume
	FormerClaim string    `json:"formerClaim"` // namespace/name
	Node        string    `json:"node"`
	Path        string    `json:"path"`
	KeptUntil   time.Time `json:"keptUntil"`
}

// read calls a function with the API, unless no API server answers. It is for what adds to a verdict.
func (l *look) read(ctx context.Context, from func(kube.Get)) {
	if l.noAPI != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, query.Timeout)
	defer cancel()
	from(query.FromAny(ctx, l.cluster.Inventory, l.answering(inventory.ControlPlane), l.hosts))
}

func (l *look) addDeletedVolumes(all []volumes.Volume) {
	if _, on := l.cluster.Addon(catalogue.LocalPath); !on {
		return
	}
	for _, v := range all {
		node := v.Metadata.Annotations[catalogue.VolumeNode]
		if node != "" && v.Status.Phase == "Released" && v.Spec.ReclaimPolicy == "Delete" && !v.Metadata.Deleting() {
			until := v.Status.Since.Add(catalogue.KeepDeletedVolumes)
			l.status.DeletedVolumes = append(l.status.DeletedVolumes, DeletedVolume{v.Name(), v.Claim(), node, v.Spec.Local.Path, until})
		}
	}
	slices.SortFunc(l.status.DeletedVolumes, func(a, b DeletedVolume) int { return a.KeptUntil.Compare(b.KeptUntil) })
}

// enforcesPolicies reports whether the cluster has what enforces NetworkPolicies.
func (l *look) enforcesPolicies() bool {
	if _, on := l.cluster.Addon(catalogue.NetworkPolicies); !on {
		return l.cluster.Network.CNI == inventory.CustomCNI
	}
	return !l.awaitsApply(units.NetworkPolicies())
}

// awaitsApply reports whether no host has some services, as in a cluster that an earlier release has installed. Their
// units do not count as down then.
func (l *look) awaitsApply(services ...units.Service) bool {
	var absent []string
	for _, s := range services {
		absent = append(absent, s.Unit+" inactive")
		for i, h := range l.status.Hosts {
			if slices.ContainsFunc(s.Roles, l.cluster.Hosts[i].Has) && h.Asked && !h.Bare() && !slices.Contains(h.Units, s.Unit+" inactive") {
				return false
			}
		}
	}
	for i := range l.status.Hosts {
		h := &l.status.Hosts[i]
		h.Units = slices.DeleteFunc(h.Units, func(unit string) bool { return slices.Contains(absent, unit) })
	}
	return true
}

// addIgnoredPolicies reports NetworkPolicies that have no effect, on a control plane.
func (l *look) addIgnoredPolicies(ctx context.Context, enforced bool) {
	if enforced {
		return
	}
	l.read(ctx, func(get kube.Get) {
		if names, _ := query.NetworkPolicies(get); len(names) > 0 { // the probes report an API server that fails
			f := diagnose.About("", fault.PoliciesIgnored, "these NetworkPolicies have no effect: "+prose.ShortList(names))
			l.host(l.answering(inventory.ControlPlane)[0]).found(f)
		}
	})
}
