// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/muster-project/muster/internal/kube/workload"
)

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

// Allocatable returns what a kubelet with this configuration leaves to pods of a node's CPU, memory and disk, and how many it admits
// (https://kubernetes.io/docs/tasks/administer-cluster/reserve-compute-resources/).
func (c KubeletConfig) Allocatable(capacity workload.Resources) (workload.Resources, error) {
	const milli = 1000
	fields := struct {
		MaxPods                      int64
		KubeReserved, SystemReserved workload.Resources
		EvictionHard                 map[string]string
	}{
		MaxPods:      int64(cmp.Or(c.MaxPods, 110)),
		KubeReserved: workload.Resources{workload.CPU: int64(c.Reserved.MilliCPU), workload.Memory: int64(c.Reserved.MemoryMiB) << 20 * milli},
	}
	own, err := json.Marshal(c.Fields)
	if err := cmp.Or(err, json.Unmarshal(own, &fields)); err != nil {
		return nil, fmt.Errorf("read the kubelet's reservations: %w", err)
	}
	thresholds := map[string]string{}
	if fields.EvictionHard == nil || len(fields.EvictionHard) > 0 { // see Render
		thresholds[workload.Memory] = cmp.Or(fields.EvictionHard["memory.available"], "100Mi")
		thresholds[workload.Storage] = cmp.Or(fields.EvictionHard["nodefs.available"], "10%")
	}
	left := workload.Resources{workload.Pods: fields.MaxPods * milli}
	for _, name := range []string{workload.CPU, workload.Memory, workload.Storage} {
		kept, err := threshold(thresholds[name], capacity[name]/milli)
		if err != nil {
			return nil, fmt.Errorf("read the kubelet's evictionHard: %w", err)
		}
		left[name] = max(capacity[name]-kept*milli-fields.KubeReserved[name]-fields.SystemReserved[name], 0)
	}
	return left, nil
}

// threshold returns the bytes of a threshold for evictions, which is a quantity or a percentage. The kubelet ignores 100%.
func threshold(text string, of int64) (int64, error) {
	if text == "" || text == "100%" {
		return 0, nil
	}
	number, relative := strings.CutSuffix(text, "%")
	if !relative {
		amount, err := resource.ParseQuantity(text)
		return amount.Value(), err
	}
	percent, err := strconv.ParseFloat(number, 64)
	return int64(float64(of) * percent / 100), err
}
