// SPDX-License-Identifier: Apache-2.0

package inventory_test

import (
	"testing"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/inventory"
)

// Pods run on the nodes that the option selects by labels of any origin, otherwise where no taint keeps them off.
func TestHasIngress(t *testing.T) {
	plane := inventory.Host{Roles: []inventory.Role{inventory.ControlPlane, inventory.Etcd}}
	worker := inventory.Host{Roles: []inventory.Role{inventory.Worker}, Zone: "a", Labels: map[string]string{"edge": "yes"}}
	special := inventory.Host{Roles: worker.Roles, Taints: []inventory.Taint{{Key: "gpu", Effect: "NoSchedule"}}}
	for _, c := range []struct {
		selector               []string
		plane, worker, special bool
	}{
		{nil, false, true, false},
		{[]string{"edge=yes", "topology.kubernetes.io/zone=a"}, false, true, false},
		{[]string{"edge=yes", "topology.kubernetes.io/zone=b"}, false, false, false},
		{[]string{"edge="}, false, false, false},
		{[]string{inventory.ControlPlane.Label() + "="}, true, false, false},
		{[]string{inventory.Worker.Label() + "="}, false, true, true},
	} {
		inv := inventory.Inventory{Addons: []inventory.Addon{{Name: catalogue.Ingress, Options: map[string][]string{catalogue.NodeSelector: c.selector}}}}
		if inv.HasIngress(plane) != c.plane || inv.HasIngress(worker) != c.worker || inv.HasIngress(special) != c.special {
			t.Errorf("%q: control plane %t, worker %t, with a taint %t", c.selector, inv.HasIngress(plane), inv.HasIngress(worker), inv.HasIngress(special))
		}
	}
	if (inventory.Inventory{}).HasIngress(worker) {
		t.Error("without the add-on a host has its ports")
	}
}
