// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"testing"

	"github.com/muster-project/muster/inventory"
)

func TestControlPlaneIsComparedWithTheSize(t *testing.T) {
	for hosts, want := range map[int]string{3: "", 100: "", 1000: "4096 MiB where 1000 hosts need 15024; 2 CPUs where 1000 hosts need 8"} {
		s := subject{inventory: inventory.Inventory{Expected: hosts}, host: host("cp-1", inventory.ControlPlane), facts: fit()}
		if got := tooSmall(s); got != want {
			t.Errorf("%d hosts: %q, want %q", hosts, got, want)
		}
	}
}

func TestQuorumInOneRack(t *testing.T) {
	// The racks of three members and of a worker.
	for racks, want := range map[string]string{"abca": "", "aaaa": "", "aabb": "2 of 3 members are in rack a", "aaab": "3 of 3 members are in rack a", "baac": ""} {
		var hosts []inventory.Host
		for i, role := range []inventory.Role{inventory.Etcd, inventory.Etcd, inventory.Etcd, inventory.Worker} {
			hosts = append(hosts, inventory.Host{Name: fmt.Sprint("h-", i), Roles: []inventory.Role{role}, Rack: racks[i : i+1]})
		}
		if got := sharedFate(subject{inventory: cluster(hosts...), host: hosts[0]}); got != want {
			t.Errorf("%s: %q, want %q", racks, got, want)
		}
	}
}
