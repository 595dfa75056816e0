// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"slices"

	"github.com/muster-project/muster/inventory"
)

// formerControlPlanes returns the nodes that are control planes and that the inventory does
// not have as such: the programs there work until the hosts are reset.
func (s State) formerControlPlanes(inv inventory.Inventory) []string {
	var former []string
	for name, node := range s.Nodes {
		_, is := node.Metadata.Labels[inventory.ControlPlane.Label()]
		f, asked := s.Facts[name]
		wasReset := asked && f.Cluster == ""
		if !is || wasReset {
			continue
		}
		if h, _ := inv.Host(name); !h.Has(inventory.ControlPlane) {
			former = append(former, name)
		}
	}
	slices.Sort(former)
	return former
}

// unregistered returns the hosts of the cluster that run a kubelet and have no node.
func (s State) unregistered(inv inventory.Inventory) []string {
	if s.Nodes == nil {
		return nil
	}
	var all []string
	for _, h := range inv.Hosts {
		if _, is := s.Nodes[h.Name]; !is && h.IsNode() && s.Facts[h.Name].Cluster == inv.Cluster {
			all = append(all, h.Name)
		}
	}
	return all
}
