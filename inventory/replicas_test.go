// SPDX-License-Identifier: Apache-2.0

package inventory_test

import (
	"strings"
	"testing"

	"github.com/muster-project/muster/inventory"
)

func TestReplicaHosts(t *testing.T) {
	for hosts, want := range map[string]string{
		"cp-1":                   "",
		"cp-1 pool-1":            "",
		"cp-1 w-1":               "w-1",
		"cp-1 w-3 w-2 w-1":       "w-1 w-2",
		"cp-1 cp-2 cp-3":         "cp-1 cp-2 cp-3",
		"cp-1 cp-2 cp-3 w-1":     "w-1 cp-1 cp-2",
		"cp-1 cp-2 cp-3 w-1 w-2": "w-1 w-2",
	} {
		var inv inventory.Inventory
		for _, name := range strings.Fields(hosts) {
			h := inventory.Host{Name: name, Roles: []inventory.Role{inventory.Worker}}
			if strings.HasPrefix(name, "cp") {
				h.Roles = append(h.Roles, inventory.ControlPlane)
			} else if strings.HasPrefix(name, "pool") {
				h.Pool = "pool"
			}
			inv.Hosts = append(inv.Hosts, h)
		}
		var got []string
		for _, h := range inv.ReplicaHosts() {
			got = append(got, h.Name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %q, want %s", hosts, got, want)
		}
	}
}
