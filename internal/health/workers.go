// SPDX-License-Identifier: Apache-2.0

package health

import (
	"slices"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/inventory"
)

// addClosedWorkers warns if no worker accepts the pods that the inventory intends for it. Test pods tolerate all taints.
func (l *look) addClosedWorkers() {
	workers := l.cluster.WithRole(inventory.Worker)
	for _, h := range workers {
		if node := l.nodes[h.Name]; !node.Ready() || !closed(h, node) { // one that is not Ready has an error
			return
		}
	}
	for _, h := range workers {
		l.host(h.Name).found(diagnose.About("", fault.WorkersClosed, "new pods stay Pending, because each worker is cordoned or has a taint that the inventory lacks"))
	}
}

func closed(h inventory.Host, node diagnose.Node) bool {
	for _, t := range node.Spec.Taints {
		listed := slices.ContainsFunc(h.Taints, func(own inventory.Taint) bool { return own.Key == t.Key && own.Effect == t.Effect })
		if !listed && t.Effect != "PreferNoSchedule" {
			return true
		}
	}
	return node.Spec.Unschedulable
}
