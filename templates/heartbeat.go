// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"time"

	"github.com/muster-project/muster/inventory"
)

// Heartbeat is how often kubelets renew their Leases, and after which time without a
// renewal the node lifecycle controller marks a node as not ready. Its pods are then
// removed from the endpoints of Services.
type Heartbeat struct {
	// Renew is the interval at which a kubelet renews its Lease, which is a quarter of
	// the Lease's duration (pkg/kubelet/kubelet.go, nodeLeaseRenewIntervalFraction).
	Renew time.Duration
	// Monitor is the interval at which the controller compares the Leases.
	Monitor time.Duration
	// Grace is the time without a renewal after which the node is lost.
	Grace time.Duration
}

// longestRetry is when a kubelet that could not renew its Lease has tried for the seventh
// time: it waits 0.2, 0.4, 0.8, 1.6, 3.2 and 6.4 seconds in between
// (k8s.io/component-helpers/apimachinery/lease, backoffEnsureLease).
const longestRetry = 12600 * time.Millisecond

// HeartbeatOf returns the heartbeat of a cluster with a number of nodes. All of them
// together write at most 100 Leases a second, as those of Kubernetes' own settings do in
// a cluster of 1,000. Up to 200 nodes, one that dies is lost after 14 to 18 seconds:
// between Grace-Renew and Grace+2*Monitor.
//
// An API that is unavailable, such as during an election of etcd, must not look like the
// death of all nodes: that would take the endpoints of every Service. When it answers
// again, the last renewal of a healthy node is as old as
//
//	Renew + the outage + the pause of the kubelet until its next attempt
//
// which is at most Renew+longestRetry for an outage of 12 seconds, and less than Grace.
// After a longer one, an admission policy holds the verdict back (addons.ContactPolicy).
//
// Should all nodes be silent nevertheless, or three and 55 % of a zone, the
// controller evicts no pods there (handleDisruption in pkg/controller/nodelifecycle).
//
// Kubernetes recommends more than 45 seconds, which HTTP/2 needs to notice a dead
// connection. A kubelet's goes through muster-balancer, which closes it within 3 seconds.
func HeartbeatOf(nodes int) Heartbeat {
	renew := inventory.SizeOf(nodes).Renew
	monitor := renew / 2
	return Heartbeat{Renew: renew, Monitor: monitor, Grace: (renew + longestRetry + monitor).Round(time.Second)}
}

// leaseSeconds is the kubelet's nodeLeaseDurationSeconds.
func (h Heartbeat) leaseSeconds() int { return int(4 * h.Renew / time.Second) }
