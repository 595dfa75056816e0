// SPDX-License-Identifier: Apache-2.0

package all

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/addons"
	"github.com/muster-project/muster/phases/backup"
	"github.com/muster-project/muster/phases/balancer"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/phases/cni"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/coredns"
	"github.com/muster-project/muster/phases/etcd"
	"github.com/muster-project/muster/phases/kubelet"
	"github.com/muster-project/muster/phases/pools"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/proxier"
	"github.com/muster-project/muster/phases/renewal"
	"github.com/muster-project/muster/phases/runtime"
	"github.com/muster-project/muster/phases/secrets"
	"github.com/muster-project/muster/phases/vip"
	"github.com/muster-project/muster/plan"
)

// Phases is everything that an install does.
func Phases() []phases.Phase {
	return []phases.Phase{
		preflight.Phase{},
		cert.Phase{},
		etcd.Phase{},
		controlplane.Phase{},
		secrets.Phase{},
		balancer.Phase{},
		vip.Phase{},
		runtime.Phase{},
		kubelet.Phase{},
		proxier.Phase{},
		cni.Phase{},
		renewal.Phase{},
		coredns.Phase{},
		addons.Phase{},
		backup.Phase{},
		pools.Phase{},
	}
}

// Plan is the whole install.
func Plan(c phases.Cluster) (plan.Plan, error) {
	if err := checkAttachments(c.Inventory); err != nil {
		return plan.Plan{}, err
	}
	p := plan.Plan{Cluster: c.Cluster()}
	for _, phase := range Phases() {
		tasks, err := phase.Plan(c)
		if err != nil {
			return plan.Plan{}, fmt.Errorf("plan %s: %w", phase.Name(), err)
		}
		for _, t := range tasks {
			if phase, is := phase.(phases.Kinded); is {
				t.Kind = cmp.Or(t.Kind, phase.Kind())
			}
			p.Tasks = append(p.Tasks, t)
		}
	}
	if err := setResources(c.Settings.Resources, p); err != nil {
		return plan.Plan{}, err
	}
	p = settingsFirst(c, withLanes(c, p))
	return p, cmp.Or(checkFiles(c, p), checkManifests(p), p.Check())
}

// Join restricts a plan to what some hosts need to become part of the cluster: their own tasks, those
// elsewhere that are about them, and what each phases.Joiner adds. Other hosts that the inventory has,
// but that have not joined or have left, stay as they are.
func Join(c phases.Cluster, p plan.Plan, hosts []string) plan.Plan {
	named := func(host string) bool { return slices.Contains(hosts, host) }
	j := phases.Join{Cluster: c, New: hosts}
	for _, h := range c.Hosts {
		j.NewControlPlane = j.NewControlPlane || h.Has(inventory.ControlPlane) && named(h.Name)
		j.NewMember = j.NewMember || h.Has(inventory.Etcd) && named(h.Name)
		j.GrowsNetwork = j.GrowsNetwork || h.Has(inventory.ControlPlane) && preflight.GrowsNetwork(c.Inventory, c.Facts[h.Name].Mark)
	}
	joiners := make(map[string]phases.Joiner)
	for _, phase := range Phases() {
		joiners[phase.Name()], _ = phase.(phases.Joiner)
	}
	takesPart := func(host string) bool {
		f, asked := c.Facts[host]
		return named(host) || !asked || f.Cluster != ""
	}
	needed := make(map[plan.ID]bool)
	p.Tasks = slices.Clone(p.Tasks)
	for i, t := range p.Tasks {
		if named(t.About()) {
			needed[t.ID()] = true
		} else if joiner := joiners[t.Phase]; joiner != nil && len(hosts) > 0 {
			p.Tasks[i], needed[t.ID()] = joiner.ForJoin(j, t)
		}
	}
	return p.Only(withImages(p, takesPart, func(t plan.Task) bool { return takesPart(t.Host) && needed[t.ID()] }))
}

// withImages narrows a choice of tasks: CoreDNS and an add-on stay as they are unless all of their
// nodes get their images, as new pods could not start on the others.
func withImages(p plan.Plan, inCluster func(host string) bool, chosen func(plan.Task) bool) func(plan.Task) bool {
	lacking := make(map[plan.ID]bool)
	for _, t := range p.Tasks { // in these phases a task comes after those that it needs
		needsLacking := slices.ContainsFunc(t.Needs, func(id plan.ID) bool { return lacking[id] })
		lacking[t.ID()] = runsInPods(t) && (needsLacking || inCluster(t.Host) && !chosen(t))
	}
	return func(t plan.Task) bool { return chosen(t) && !lacking[t.ID()] }
}
