// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"fmt"
	"maps"
	"math/bits"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// protection returns the settings of the slice with muster's services. The weights and the protected memory of a unit count only
// within its slice. systemd applies them at its next reload, without a restart.
func protection(c phases.Cluster, h inventory.Host) step.File {
	f := c.Facts[h.Name]
	reserved := templates.ReservedOf(f.CPUs, f.MemoryMiB)
	text := fmt.Sprintf("# Protects the services of this host from its pods.\n[Slice]\nMemoryMin=%dM\n", reserved.MemoryMiB)
	if h.Has(inventory.ControlPlane) || h.Has(inventory.Etcd) {
		// The kubelet gives all pods a weight of 39 for each core. MemoryLow yields before a pod would be killed.
		const weightPerCore, maxWeight = 100, 10000
		low := reserved.AtLeast(max(c.Size().ControlPlaneMiB, templates.SmallControlPlaneMiB), f.MemoryMiB)
		text += fmt.Sprintf("MemoryLow=%dM\nCPUWeight=%d\nIOWeight=1000\n", low.MemoryMiB, min(max(f.CPUs, 1)*weightPerCore, maxWeight))
	}
	return step.File{Path: templates.UnitDir + "/system.slice.d/10-muster.conf", Mode: 0o644, Data: text}
}

// connectionTable sizes the hash table of IPVS, which has 4,096 buckets by default, with one bucket for each 32 KiB of memory or so.
// The kernel reads that when it loads the module. Older ones accept 20 bits at most.
func connectionTable(memoryMiB int) step.File {
	size := min(max(bits.Len(uint(memoryMiB))+5, 16), 20)
	return step.File{Path: "/etc/modprobe.d/10-muster.conf", Mode: 0o644, Data: fmt.Sprintf("options ip_vs conn_tab_bits=%d\n", size)}
}

// withNeighbourTables adds larger tables for ARP and NDP to the parameters of the inventory, in a cluster whose hosts and
// pods could fill the default of 1,024 entries.
func withNeighbourTables(c phases.Cluster, own map[string]string) map[string]string {
	const manyHosts = 500
	if c.Planned() <= manyHosts {
		return own
	}
	all := map[string]string{"net.ipv4.neigh.default.gc_thresh3": "32768"}
	if c.Sysctl().IPv6 {
		all["net.ipv6.neigh.default.gc_thresh3"] = "32768"
	}
	maps.Copy(all, own)
	return all
}
