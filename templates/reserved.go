// SPDX-License-Identifier: Apache-2.0

package templates

import "fmt"

// Reserved are the resources that are reserved for the host's own programs: the
// kubelet, the runtime, and on a control plane also etcd and the API server.
type Reserved struct{ MilliCPU, MemoryMiB int }

// reservedPIDs is the number of process IDs that pods cannot use, so that a fork bomb
// in a pod does not stop the host's own programs.
const reservedPIDs = "1000"

// SmallControlPlaneMiB is the memory that all services of an idle control plane use; see docs/development/benchmarks.md.
const SmallControlPlaneMiB = 768

// ReservedOf returns the resources to reserve on a host. They are those of managed
// clusters (https://cloud.google.com/kubernetes-engine/docs/concepts/plan-node-sizes),
// which reserve a smaller share of each further CPU and GiB. An unknown size counts as
// the smallest.
func ReservedOf(cpus, memoryMiB int) Reserved {
	return Reserved{
		MilliCPU:  share(max(cpus, 1)*1000, []piece{{1000, 60}, {1000, 10}, {2000, 5}, {1 << 30, 2}}),
		MemoryMiB: share(installed(memoryMiB), []piece{{4 << 10, 250}, {4 << 10, 200}, {8 << 10, 100}, {112 << 10, 60}, {1 << 30, 20}}),
	}
}

// installed rounds the memory of a host up. The facts do not include the kernel's own memory, so
// each new kernel would change the configuration otherwise.
func installed(memoryMiB int) int {
	const stick = 512
	return max((memoryMiB+stick-1)/stick, 1) * stick
}

// AtLeast returns the reservation with more memory for a control plane. A third of the host's stays for pods.
func (r Reserved) AtLeast(wantedMiB, hostMiB int) Reserved {
	r.MemoryMiB = max(r.MemoryMiB, min(wantedMiB, installed(hostMiB)*2/3))
	return r
}

// piece is a part of a size, with the share that is reserved.
type piece struct{ size, permille int }

func share(size int, pieces []piece) int {
	sum := 0
	for _, p := range pieces {
		part := min(size, p.size)
		sum += part * p.permille / 1000
		size -= part
	}
	return sum
}

// CPU returns the quantity for the kubelet's configuration.
func (r Reserved) CPU() string { return fmt.Sprintf("%dm", r.MilliCPU) }

// Memory returns the quantity for the kubelet's configuration.
func (r Reserved) Memory() string { return fmt.Sprintf("%dMi", r.MemoryMiB) }
