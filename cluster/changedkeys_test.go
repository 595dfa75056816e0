// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"slices"
	"testing"

	"github.com/muster-project/muster/inventory"
)

func TestChangedKeys(t *testing.T) {
	parse := func(top, host string) inventory.Inventory {
		inv, err := inventory.ParseStored([]byte("apiVersion: muster/v1\ncluster: demo\nkubernetes: 1.37.3\n" + top +
			"\nhosts:\n- {name: cp-1, address: 10.0.0.1, roles: [control-plane, etcd]" + host + "}\n"))
		if err != nil {
			t.Fatal(err)
		}
		return inv
	}
	got := changedKeys(parse("sysctl: {vm.swappiness: 1}", ""), parse("kubelet: {kubeReserved: {memory: 1Gi}}", ", kubelet: {maxPods: 5}"))
	if want := []string{"hosts[cp-1].kubelet.maxPods", "kubelet.kubeReserved.memory", "sysctl.vm.swappiness"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
