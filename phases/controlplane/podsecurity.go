// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"slices"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
)

// admitWorkloads returns the steps before and after the start of an API server that keep a cluster's workloads
// running when Pod Security begins to be enforced. Where neither is possible, as in a restore, phase addons does that.
func admitWorkloads(c phases.Cluster, h inventory.Host) (before, after step.List) {
	if !c.PodSecurity.LabelsNamespaces() {
		return nil, nil
	}
	f, admit := c.Facts[h.Name], step.List{manifeststep.WorkloadsAdmitted{As: c.AsAdmin()}}
	if f.Kubeadm != nil && f.APIServer.Version == "" { // kubeadm's API server has no certificate for the loopback address
		return nil, admit
	}
	enforced := slices.ContainsFunc(c.ControlPlanes(), func(other inventory.Host) bool {
		f := c.Facts[other.Name]
		return f.Served && !f.APIServer.AdmitsAllPods
	})
	if enforced || !f.Serves || !f.APIServer.AdmitsAllPods || slices.Contains(c.Down, h.Name) {
		return nil, nil
	}
	return admit, nil
}
