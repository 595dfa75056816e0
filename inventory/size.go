// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Size has the settings that follow the number of hosts. They change in few steps, as each step restarts
// programs of the control plane. A zero field leaves a setting as Kubernetes has it.
// docs/large-clusters.md has the reasons.
type Size struct {
	// Hosts is the largest number of hosts with these settings.
	Hosts int
	// Renew is the interval at which a kubelet renews its Lease.
	Renew time.Duration
	// Report is the interval at which a kubelet writes a status that has not changed. Three programs of each
	// node receive that of every node.
	Report time.Duration
	// Requests is how many an API server executes at the same time.
	Requests int
	// ControllerQPS and SchedulerQPS are requests per second, of each controller and of the scheduler.
	ControllerQPS, SchedulerQPS int
	// ControlPlaneMiB is the memory that pods do not get of a control plane.
	ControlPlaneMiB int
	// HoldsEvictions is set if no pods are evicted while most nodes of a zone, or all workers, are silent.
	HoldsEvictions bool
	// OwnEvents is set if Events have an etcd of their own.
	OwnEvents bool
	// DNSReplicas and DNSMiB are the number of CoreDNS' pods, and the memory limit of each.
	DNSReplicas, DNSMiB int
}

// Sizes returns the settings for clusters of all sizes, the smallest first. The first step is Kubernetes'
// --large-cluster-size-threshold, and the last one the largest cluster that it supports.
func Sizes() []Size {
	const second, minute = time.Second, time.Minute
	return []Size{
		{Hosts: 50, Renew: 2 * second, ControllerQPS: 200, DNSReplicas: 2, DNSMiB: 170},
		{Hosts: 200, Renew: 2 * second, ControllerQPS: 200, DNSReplicas: 3, DNSMiB: 256, HoldsEvictions: true},
		{
			Hosts: 500, Renew: 5 * second, ControllerQPS: 200, DNSReplicas: 5, DNSMiB: 384, HoldsEvictions: true,
			Report: 15 * minute, Requests: 900, SchedulerQPS: 100, ControlPlaneMiB: 6 << 10,
		},
		{
			Hosts: 2000, Renew: 10 * second, ControllerQPS: 300, DNSReplicas: 10, DNSMiB: 768, HoldsEvictions: true,
			Report: 60 * minute, Requests: 1800, SchedulerQPS: 200, ControlPlaneMiB: 16 << 10, OwnEvents: true,
		},
		{
			Hosts: 5000, Renew: 10 * second, ControllerQPS: 500, DNSReplicas: 20, DNSMiB: 1536, HoldsEvictions: true,
			Report: 60 * minute, Requests: 3600, SchedulerQPS: 300, ControlPlaneMiB: 48 << 10, OwnEvents: true,
		},
	}
}

// SizeOf returns the settings for a number of hosts.
func SizeOf(hosts int) Size {
	all := Sizes()
	if i := slices.IndexFunc(all, func(s Size) bool { return hosts <= s.Hosts }); i >= 0 {
		return all[i]
	}
	return all[len(all)-1]
}

// Planned returns the number of hosts that the settings follow.
func (i Inventory) Planned() int { return max(i.Expected, i.MostHosts()) }

// Size returns the settings of the cluster.
func (i Inventory) Size() Size { return SizeOf(i.Planned()) }

// UncountedLabel is that of control planes without the role worker if Size.HoldsEvictions is set. Kubernetes evicts no pods
// while all nodes without it are silent, and a control plane never is (pkg/controller/nodelifecycle, handleDisruption).
const UncountedLabel = "node.kubernetes.io/exclude-disruption"

// Values of API.Events.
const (
	SharedEvents   = "shared"   // in the etcd with all other objects
	SeparateEvents = "separate" // in an etcd of their own
)

// OwnEvents reports whether muster runs an etcd for Events.
func (i Inventory) OwnEvents() bool {
	if i.API.Events != "" {
		return i.API.Events == SeparateEvents
	}
	return i.Size().OwnEvents && !i.Settings.placesEvents()
}

// placesEvents reports whether an argument of the file names an etcd for Events.
func (s Settings) placesEvents() bool {
	return strings.Contains(","+s.Arguments[APIServer]["etcd-servers-overrides"], ",/events#")
}

func checkEvents(r *reader, f file) {
	if f.inv.API.Events != "" && f.inv.Settings.placesEvents() {
		r.fault("api.events", "remove one of them", "the argument etcd-servers-overrides also names an etcd for Events")
	}
}

// Prefix lengths of a node's subnet of IPv4. The shortest has addresses for 1,021 pods, the longest for 13.
const (
	defaultNodeMask  = 24
	shortestNodeMask = 22
	longestNodeMask  = 28
)

// Mask returns the prefix length of each node's subnet of IPv4.
func (n Network) Mask() int { return cmp.Or(n.NodeMask, defaultNodeMask) }

// podsOfNode returns how many pods have an address on a node, or 0 if muster does not know of a limit. The network,
// the bridge and the broadcast have one each.
func (n Network) podsOfNode() int {
	if n.CNI == CustomCNI || !slices.ContainsFunc(n.Pods, func(p netip.Prefix) bool { return p.Addr().Is4() }) {
		return 0
	}
	return 1<<(32-n.Mask()) - 3
}

// MaxPods returns the kubelet's maxPods if a node has fewer addresses than its default of 110 needs, and otherwise 0.
func (n Network) MaxPods() int {
	if pods := n.podsOfNode(); pods < 110 {
		return pods
	}
	return 0
}

func (r *reader) nodeMask(v value) int {
	switch n := r.number(v); {
	case n == 0 || n == defaultNodeMask:
	case n < shortestNodeMask || n > longestNodeMask:
		r.fault(v.path, "write 22 to 28", "%d is not a valid prefix length for a node's pod subnet", n)
	default:
		return n
	}
	return 0
}

// DefaultPods returns the networks of pods that a file without one may get, each of which contains the one before.
func DefaultPods() []netip.Prefix {
	return []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("10.240.0.0/12"), netip.MustParsePrefix("10.224.0.0/11")}
}

// choosePods selects the smallest of DefaultPods that has a subnet for each host.
func (n *Network) choosePods(hosts int) {
	for i, p := range DefaultPods() {
		n.Pods, n.PodsBySize = []netip.Prefix{p}, i > 0
		if hosts <= 1<<(n.Mask()-p.Bits()) {
			return
		}
	}
}
