// SPDX-License-Identifier: Apache-2.0

package kubelet

import (
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
)

// The ConfigMap with the names and addresses of all nodes.
const configMaps, hostsMap = kube.SystemConfigMaps, kube.HostsConfigMap

// entry returns the addresses and names of a host, in the form that daemon/approver.Check reads.
func entry(h inventory.Host) string {
	var all []string
	for _, a := range h.Addresses() {
		all = append(all, a.String())
	}
	return strings.Join(append(all, h.Names...), ",")
}

// manyHosts is from how many hosts on they are announced together. Fewer keep tasks of their own, which can be undone.
const manyHosts = 10

// AnnounceTogether returns the plan with one task in place of those that announce its hosts, if these are many. Each
// would receive the entries of all, and their writes would conflict with each other's checks.
func AnnounceTogether(c phases.Cluster, p plan.Plan) plan.Plan {
	entries := apistep.Entries{As: c.AsAdmin(), Path: configMaps, Name: hostsMap, Data: map[string]string{}}
	all := plan.Task{Host: c.ControlPlane().Name, Phase: Phase{}.Name(), Part: "announce", Steps: step.List{entries}}
	replaced, first := map[plan.ID]bool{}, 0
	for i, t := range slices.Backward(p.Tasks) {
		h, _ := c.Host(t.For)
		repaired := (h.Has(inventory.ControlPlane) || h.Has(inventory.Etcd)) && slices.Contains(c.Down, h.Name) // see plan.Plan.RepairFirst
		if t.Kind == plan.Announce && !repaired {
			entries.Data[h.Name], replaced[t.ID()], first = entry(h), true, i
			all.Needs = t.Needs // which are the same for all
		}
	}
	if len(replaced) < manyHosts {
		return p
	}
	p.Tasks = slices.DeleteFunc(slices.Insert(slices.Clone(p.Tasks), first, all), func(t plan.Task) bool { return replaced[t.ID()] })
	return p
}
