// SPDX-License-Identifier: Apache-2.0

package kubelet

import (
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

func TestReservationOfAControlPlaneThatIsAWorker(t *testing.T) {
	installed := []string{templates.KubeletService}
	for name, c := range map[string]struct {
		hosts   int
		facts   facts.Facts
		wantMiB int
	}{
		"new and small":            {1, facts.Facts{MemoryMiB: 2048}, 768},
		"new, in a large cluster":  {500, facts.Facts{MemoryMiB: 16384}, 6144},
		"the second apply":         {1, facts.Facts{MemoryMiB: 2048, Installed: installed, ReservedMiB: 768}, 768},
		"installed with less":      {1, facts.Facts{MemoryMiB: 2048, Installed: installed, ReservedMiB: 512}, 512},
		"adopted":                  {1, facts.Facts{MemoryMiB: 2048, Kubeadm: &facts.Kubeadm{}}, 512},
		"the cluster has grown":    {2000, facts.Facts{MemoryMiB: 32768, Installed: installed, ReservedMiB: 6144}, 6144},
		"the user's value is gone": {1, facts.Facts{MemoryMiB: 2048, Installed: installed, ReservedMiB: 1200}, 768},
	} {
		h := inventory.Host{Name: "cp-1", Roles: []inventory.Role{inventory.ControlPlane, inventory.Worker}}
		cluster := phases.Cluster{Inventory: inventory.Inventory{Expected: c.hosts}, Facts: map[string]facts.Facts{h.Name: c.facts}}
		if got := reserved(cluster, h).MemoryMiB; got != c.wantMiB {
			t.Errorf("%s: %d MiB, want %d", name, got, c.wantMiB)
		}
	}
}

// A pod that tolerates the taint must not take the memory of etcd and the API server.
func TestReservationOfAControlPlaneWithoutWorkloads(t *testing.T) {
	installed := []string{templates.KubeletService}
	for name, c := range map[string]struct {
		hosts   int
		facts   facts.Facts
		wantMiB int
	}{
		"new and small":         {1, facts.Facts{MemoryMiB: 2048}, 768},
		"the second apply":      {1, facts.Facts{MemoryMiB: 2048, Installed: installed, ReservedMiB: 768}, 768},
		"installed with less":   {1, facts.Facts{MemoryMiB: 2048, Installed: installed, ReservedMiB: 512}, 512},
		"the cluster has grown": {500, facts.Facts{MemoryMiB: 16384, Installed: installed, ReservedMiB: 768}, 6144},
	} {
		h := inventory.Host{Name: "cp-1", Roles: []inventory.Role{inventory.ControlPlane}}
		cluster := phases.Cluster{Inventory: inventory.Inventory{Expected: c.hosts}, Facts: map[string]facts.Facts{h.Name: c.facts}}
		if got := reserved(cluster, h).MemoryMiB; got != c.wantMiB {
			t.Errorf("%s: %d MiB, want %d", name, got, c.wantMiB)
		}
	}
}
