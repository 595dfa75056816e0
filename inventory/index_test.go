// SPDX-License-Identifier: Apache-2.0

package inventory_test

import (
	"reflect"
	"testing"

	"github.com/muster-project/muster/inventory"
)

// An index changes no answer, also after the hosts were replaced.
func TestIndexed(t *testing.T) {
	worker, both := []inventory.Role{inventory.Worker}, []inventory.Role{inventory.ControlPlane, inventory.Worker}
	hosts := []inventory.Host{{Name: "c", Roles: worker}, {Name: "a", Roles: both}, {Name: "b", Roles: worker}}
	for _, now := range [][]inventory.Host{hosts, hosts[:2], hosts[1:], {hosts[2], hosts[1], {Name: "d"}}, nil} {
		plain, indexed := inventory.Inventory{Hosts: now}, inventory.Inventory{Hosts: hosts}.Indexed()
		indexed.Hosts = now
		for _, r := range append(both, inventory.Etcd) {
			if got, want := indexed.WithRole(r), plain.WithRole(r); !reflect.DeepEqual(got, want) {
				t.Errorf("%s of %v: %v", r, now, got)
			}
		}
		for _, name := range []string{"a", "b", "c", "d"} {
			got, has := indexed.Host(name)
			if want, ok := plain.Host(name); has != ok || !reflect.DeepEqual(got, want) {
				t.Errorf("%s of %v: %v", name, now, got)
			}
		}
	}
}
