// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"slices"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
)

// outside returns the hosts of the inventory that answered and are part of no cluster:
// they have not joined yet, or have left.
func (s State) outside(inv inventory.Inventory) []string {
	var hosts []string
	for _, h := range inv.Hosts {
		if f, asked := s.Facts[h.Name]; asked && f.Cluster == "" {
			hosts = append(hosts, h.Name)
		}
	}
	return hosts
}

// refuseSecondCluster returns why hosts could not be reached without which it is not known whether
// there is a cluster: the others would found a second one.
func (s State) refuseSecondCluster(inv inventory.Inventory) error {
	var absent []string
	for _, h := range inv.Hosts {
		if s.isLeftOut(h.Name) && serves(h) {
			absent = append(absent, h.Name)
		}
	}
	keys, database := false, s.Nodes != nil // which an API server read from there
	for _, f := range s.Facts {
		keys, database = keys || f.Signs || f.Serves, database || f.Member || f.Database
	}
	if keys && database {
		return nil
	}
	return s.Unreachable(absent...)
}

// refuseEmptyControlPlanes returns an error if all control planes are empty, and other hosts have run in the cluster.
// A plan would begin an empty cluster with new CAs, whose kubelets end all pods.
func (s State) refuseEmptyControlPlanes(c *Cluster) error {
	for _, name := range c.Inventory.ControlPlanes() {
		if f, asked := s.Facts[name]; !asked || f.Cluster != "" || f.MarkLost {
			return nil
		}
	}
	if slices.ContainsFunc(c.Inventory.Names(), func(name string) bool { return s.Facts[name].Signs }) {
		return nil // a control plane has another role in the inventory, which loseRoles refuses
	}
	left := slices.DeleteFunc(c.Inventory.Names(), func(name string) bool {
		f := s.Facts[name]
		return f.Cluster != c.Inventory.Cluster || !f.KubeletRuns && !f.Database
	})
	if len(left) == 0 {
		return nil
	}
	return &RefusedError{"cluster " + c.Inventory.Cluster, fmt.Sprintf("is still on %s, and no control plane has its keys: if their disks are only unmounted, mount them, "+
		"or restore the cluster with `muster restore FILE`; for a new, empty cluster run `muster reset` first", prose.ShortList(left))}
}

// serves reports whether a host has an API server or a member of etcd.
func serves(h inventory.Host) bool { return h.Has(inventory.ControlPlane) || h.Has(inventory.Etcd) }

// down returns the hosts that have joined the cluster and do not serve now, and members
// of etcd that the inventory does not have and that do not answer.
func (s State) down(inv inventory.Inventory) []string {
	var hosts []string
	for _, h := range inv.Hosts {
		if s.isDown(h) {
			hosts = append(hosts, h.Name)
		}
	}
	for _, m := range s.Members {
		if _, listed := inv.Host(m.Name); !listed && m.Name != "" && !m.Learner && !m.Healthy {
			hosts = append(hosts, m.Name)
		}
	}
	return hosts
}

// isDown reports whether a host's node is not Ready, its member of etcd does not answer,
// or a program of the control plane does not run. A control plane that cannot be reached
// counts as down: nothing shows that its API server works.
func (s State) isDown(h inventory.Host) bool {
	node, isNode := s.Nodes[h.Name]
	member := slices.IndexFunc(s.Members, func(m etcd.Member) bool { return m.Name == h.Name })
	if s.isLeftOut(h.Name) && serves(h) {
		unknown := h.IsNode() && s.Nodes == nil || h.Has(inventory.Etcd) && s.Members == nil
		return isNode || member >= 0 || unknown
	}
	f, asked := s.Facts[h.Name]
	stopped := asked && (h.Has(inventory.ControlPlane) && !f.Serves || h.Has(inventory.Etcd) && !f.Member)
	silent := member >= 0 && !s.Members[member].Healthy
	return isNode && !node.Ready() || (isNode || member >= 0) && (stopped || silent)
}
