// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"slices"

	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/templates"
)

// announceSize returns why services restart if the cluster has the settings for another number of hosts than it
// needs, or "" if it has not.
func (c *Cluster) announceSize(s State, g Goal) string {
	if g, is := g.(varying); is {
		return g.announceSize(c, s)
	}
	return ""
}

func (g Converge) announceSize(c *Cluster, s State) string {
	wants := c.Inventory.Size()
	for _, h := range c.Inventory.WithRole(inventory.ControlPlane) {
		f := s.Facts[h.Name]
		has := inventory.SizeOf(f.Size)
		if !f.Served || has == wants {
			continue
		}
		restart := "the controller managers"
		if has.Requests != wants.Requests {
			restart = "the control planes, one at a time"
		}
		if has.Renew != wants.Renew || has.Report != wants.Report {
			restart += ", and the kubelets"
		}
		text := fmt.Sprintf("The cluster has the settings for up to %d hosts. With %d hosts it gets the settings for up to %d, which restarts %s; pods keep running.",
			has.Hosts, c.Inventory.Planned(), wants.Hosts, restart)
		if wants.ControlPlaneMiB > has.ControlPlaneMiB && !h.Has(inventory.Worker) {
			text += fmt.Sprintf(" Control planes then reserve up to %d GiB, and stop any of their pods that no longer fit.", wants.ControlPlaneMiB>>10)
		}
		if len(g.Hosts) > 0 {
			text += " Run `muster apply` for that afterwards."
		}
		if wants.Hosts < has.Hosts {
			text += fmt.Sprintf(" To keep the settings, write `size: %d` in the inventory.", has.Hosts)
		}
		return text
	}
	return ""
}

// addsEvents reports whether running control planes get an etcd for Events, whose port a firewall may not have open yet.
func (c *Cluster) addsEvents(s State) bool {
	return c.Inventory.OwnEvents() && slices.ContainsFunc(c.Inventory.WithRole(inventory.ControlPlane), func(h inventory.Host) bool {
		return s.Facts[h.Name].Served && !slices.Contains(s.Facts[h.Name].Installed, templates.EventsService)
	})
}

// keepsNetwork refuses an inventory in which the subnets of a running cluster would change without a line that asks
// for it, or in a way that is not possible. Preflight judges only the hosts that a run is about.
func (s State) keepsNetwork(inv inventory.Inventory) error {
	wants, defaults := inv.Network, inventory.DefaultPods()
	for _, h := range inv.WithRole(inventory.ControlPlane) {
		f := s.Facts[h.Name]
		has := preflight.Network(f.Mark)
		if f.Cluster != inv.Cluster || len(has.Pods) == 0 {
			continue
		}
		switch {
		case has.Mask() != wants.Mask():
			return fmt.Errorf("each node of the cluster has a /%d for its pods, which cannot become a /%d: write network: {nodeMask: %[1]d}", has.Mask(), wants.Mask())
		case slices.Equal(has.Pods, wants.Pods):
		case wants.PodsBySize && wants.Contains(has.Pods):
			return fmt.Errorf("the cluster's network of pods, %s, has subnets for %d hosts, and the inventory is for %d. To let it grow, "+
				"check that no other machine has an address of %s, and write network: {pods: [%[4]s]}",
				has.Pods[0], 1<<max(has.Mask()-has.Pods[0].Bits(), 0), inv.Planned(), wants.Pods[0])
		case wants.PodsBySize || slices.Contains(defaults, wants.Pods[0]) && slices.Contains(defaults, has.Pods[0]) && !wants.Contains(has.Pods):
			return fmt.Errorf("the cluster keeps its network of pods, and with %d hosts the inventory has %s: write network: {pods: [%s]}",
				inv.Planned(), wants.Pods[0], has.Pods[0])
		}
	}
	return nil
}
