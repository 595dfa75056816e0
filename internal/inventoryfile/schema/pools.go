// SPDX-License-Identifier: Apache-2.0

package schema

import (
	"slices"
	"strings"
)

func poolSections() map[string][]Key {
	keys := []Key{
		{"name", one(Text), "", "name of the pool, with which the names of its members begin; required"},
		{"min", one(Number), "0", "smallest size"},
		{"max", one(Number), "", "largest size; required"},
		{"subnet", some(Text), "", "CIDR that contains the addresses of all members, one of each IP family; required"},
		{"driver", one(Text), "", "script that creates, lists and deletes machines (`muster help pool-drivers`)"},
		{"machines", list(section("pools.machines")), "", "spare machines, for a pool without a driver"},
		{"arch", word("amd64", "arm64"), "amd64", "architecture of the machines"},
		{"capacity", section("pools.capacity"), "", "size of one machine, which cluster-autoscaler needs while the pool is empty"},
		{"replaceAfter", one(Duration), "10m", "how long a member may be NotReady before it is replaced"},
		{"ssh", section("ssh"), "", "SSH settings for the members; key is required, and the control planes get a copy of that key"},
	}
	for _, k := range hostSections()["hosts"] {
		if !slices.Contains([]string{"name", "address", "roles", "names", "ssh"}, k.Name) {
			k.About = strings.Replace(k.About, "this host", "each member", 1)
			keys = append(keys, k)
		}
	}
	return map[string][]Key{
		"pools": append(keys, setupKeys("each member")...),
		"pools.machines": {
			{"address", some(Text), "", "IP address of the machine, one of each IP family; required"},
			{"hostKey", one(Text), "", "the machine's public SSH key; required unless ssh.firstContact is accept-new"},
		},
		"pools.capacity": {
			{"cpu", one(Number), "", "number of cores; required"},
			{"memory", one(Text), "", "memory, such as 32Gi; required"},
			{"disk", one(Text), "", "size of the file system with /var/lib/kubelet, such as 100Gi; required"},
		},
	}
}
