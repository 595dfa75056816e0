// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/templates"
)

// tryPodAddresses tests whether the network between the named nodes, or all, and their neighbours carries packets
// with the addresses of pods, if the cluster would send such packets. It returns the state with the result, by which
// Plan chooses the encapsulation of a new cluster. TryPorts includes it.
func (c *Cluster) tryPodAddresses(ctx context.Context, s State, hosts ...string) (State, error) {
	inv := s.encapsulated(c.Inventory)
	ways := preflight.PodWays(inv, s.remaining(query.Involved(c.Inventory, hosts)))
	var err error
	s.DropsPods, err = c.Pool.DropsPods(ctx, ways, inv.Network.Pods)
	return s, err
}

// encapsulated returns the inventory with the encapsulation that muster chooses if the file has none: that which
// the hosts have recorded or, for a new cluster, that which its network needs.
func (s State) encapsulated(inv inventory.Inventory) inventory.Inventory {
	if recorded, found := s.needsEncapsulation(inv); recorded || found {
		inv.Network.Encapsulation = inventory.Always
	}
	return inv
}

// needsEncapsulation reports whether hosts have recorded that choice, and whether it is made now.
func (s State) needsEncapsulation(inv inventory.Inventory) (recorded, found bool) {
	if !inv.Network.AutoEncapsulation {
		return false, false
	}
	exists := false
	for _, f := range s.Facts {
		recorded = recorded || f.Cluster == inv.Cluster && f.Encapsulates
		exists = exists || f.Cluster == inv.Cluster || f.Kubeadm != nil
	}
	return recorded, !exists && len(s.DropsPods) > 0
}

// announceEncapsulation returns one line if a new cluster gets encapsulation because of its network, and "" otherwise.
func (c *Cluster) announceEncapsulation(s State) string {
	if _, found := s.needsEncapsulation(c.Inventory); found {
		return "The network drops packets with pods' addresses: using `encapsulation: always`."
	}
	return ""
}

// addPodWays adds to the facts of hosts what the tests between them mean for the pod network.
func (s State) addPodWays(inv inventory.Inventory, found map[string]facts.Facts) {
	for _, w := range s.DropsPods {
		for _, name := range []string{w.From, w.To} {
			if f, ok := found[name]; ok {
				f.DropsPods = true
				found[name] = f
			}
		}
	}
	if inv.Network.Encapsulation != inventory.Always {
		return
	}
	for name, f := range found {
		blocked := make([]facts.Way, len(f.Blocked))
		for i, w := range f.Blocked {
			w.Spare = w.Spare && (w.Network != "udp" || w.Port != templates.VXLANPort) // also hosts of one subnet use it
			blocked[i] = w
		}
		f.Blocked = blocked
		found[name] = f
	}
}
