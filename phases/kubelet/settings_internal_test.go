// SPDX-License-Identifier: Apache-2.0

package kubelet

import (
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

func TestReservationOfAControlPlane(t *testing.T) {
	installed := []string{templates.KubeletService}
	both, alone := []inventory.Role{inventory.ControlPlane, inventory.Worker}, []inventory.Role{inventory.ControlPlane}
	for name, c := range map[string]struct {
		roles   []inventory.Role
		hosts   int
		facts   facts.Facts
		wantMiB int
	}{
		"new and small":            {both, 1, facts.Facts{MemoryMiB: 2048}, 768},
		"new, in a large cluster":  {both, 500, facts.Facts{MemoryMiB: 16384}, 6144},
		"the second apply":         {both, 1, facts.Facts{MemoryMiB: 2048, Installed: installed, ReservedMiB: 768}, 768},
		"installed with less":      {both, 1, facts.Facts{MemoryMiB: 2048, Installed: installed, ReservedMiB: 512}, 512},
		"adopted":                  {both, 1, facts.Facts{MemoryMiB: 2048, Kubeadm: &facts.Kubeadm{}}, 512},
		"the cluster has grown":    {both, 2000, facts.Facts{MemoryMiB: 32768, Installed: installed, ReservedMiB: 6144}, 6144},
		"the user's value is gone": {both, 1, facts.Facts{MemoryMiB: 2048, Installed: installed, ReservedMiB: 1200}, 768},

		// A pod that tolerates the taint must not take the memory of etcd and the API server.
		"not a worker, new and small":         {alone, 1, facts.Facts{MemoryMiB: 2048}, 768},
		"not a worker, the second apply":      {alone, 1, facts.Facts{MemoryMiB: 2048, Installed: installed, ReservedMiB: 768}, 768},
		"not a worker, installed with less":   {alone, 1, facts.Facts{MemoryMiB: 2048, Installed: installed, ReservedMiB: 512}, 512},
		"not a worker, the cluster has grown": {alone, 500, facts.Facts{MemoryMiB: 16384, Installed: installed, ReservedMiB: 768}, 6144},
	} {
		h := inventory.Host{Name: "cp-1", Roles: c.roles}
		cluster := phases.Cluster{Inventory: inventory.Inventory{Expected: c.hosts}, Facts: map[string]facts.Facts{h.Name: c.facts}}
		if got := reserved(cluster, h).MemoryMiB; got != c.wantMiB {
			t.Errorf("%s: %d MiB, want %d", name, got, c.wantMiB)
		}
	}
}
