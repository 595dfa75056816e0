// SPDX-License-Identifier: Apache-2.0

package inventory

import "slices"

// ReplicaHosts returns the hosts that keep replicas of the backups, so that each backup is on two more hosts if there
// are as many: the first two workers, or else control planes too. Members of pools do not last long enough.
func (i Inventory) ReplicaHosts() []Host {
	const replicas = 2
	workers := slices.DeleteFunc(i.WithRole(Worker), func(h Host) bool { return h.Has(ControlPlane) || h.Pool != "" })
	servers := i.WithRole(ControlPlane)
	if len(workers) >= replicas || len(servers) < 2 {
		return workers[:min(len(workers), replicas)]
	}
	all := append(workers, servers...)
	return all[:min(len(all), replicas+1)] // a control plane keeps no replicas of its own backups
}
