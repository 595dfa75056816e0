// SPDX-License-Identifier: Apache-2.0

// Package all has the list of phases: the first file to read. The order is
// that of `muster phase` and of the reports; what really waits for what is in
// the tasks.
package all

import (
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
	}
}

// Plan is the whole install.
func Plan(c phases.Cluster) (plan.Plan, error) {
	p := plan.Plan{Cluster: c.Cluster()}
	for _, phase := range Phases() {
		tasks, err := phase.Plan(c)
		if err != nil {
			return plan.Plan{}, fmt.Errorf("plan %s: %w", phase.Name(), err)
		}
		p.Tasks = append(p.Tasks, tasks...)
	}
	p = settingsFirst(withLanes(c, p))
	return p, p.Check()
}

// Join restricts a plan to what some hosts need to become part of the cluster: their
// own tasks, and those elsewhere that are about them. Control planes know of each
// other, and so do members of etcd: with one of them come the tasks of all that are part
// of the cluster. A new control plane also renews the certificates of all others. Other
// hosts that the inventory has, but that have not joined or have left, stay as they are.
func Join(c phases.Cluster, p plan.Plan, hosts []string) plan.Plan {
	together := make(map[string]bool)
	for _, h := range c.WithRole(inventory.ControlPlane) {
		if len(hosts) > 0 && preflight.GrowsNetwork(c.Inventory, c.Facts[h.Name].Mark) { // its controller manager assigns the subnets of new hosts
			together[controlplane.Phase{}.Name()] = true
		}
	}
	for _, h := range c.Hosts {
		if !slices.Contains(hosts, h.Name) {
			continue
		}
		if h.Has(inventory.ControlPlane) {
			// An API server that does not get a new key for Secrets could not read them. Some add-ons
			// have a pod on two control planes.
			for _, phase := range []phases.Phase{controlplane.Phase{}, secrets.Phase{}, vip.Phase{}, backup.Phase{}, addons.Phase{}} {
				together[phase.Name()] = true
			}
		}
		if h.Has(inventory.Etcd) {
			together[etcd.Phase{}.Name()] = true
		}
	}
	named := func(host string) bool { return slices.Contains(hosts, host) }
	takesPart := func(host string) bool {
		f, asked := c.Facts[host]
		return named(host) || !asked || f.Cluster != ""
	}
	joined := p.Only(withImages(p, takesPart, func(t plan.Task) bool {
		_, asked := c.Facts[t.Host]
		renews := t.Phase == renewal.Phase{}.Name() && named(t.Host)
		// A control plane that does not answer gets its copy later.
		copies := asked && len(hosts) > 0 && backup.CopiesInventory(t)
		h, _ := c.Host(t.Host)
		shares := together[t.Phase] && (h.Has(inventory.ControlPlane) || h.Has(inventory.Etcd))
		// A control plane without a member has no certificate for the etcd of Events before it gets one.
		certifies := t.ID() == cert.Task(t.Host) && together[controlplane.Phase{}.Name()] && c.OwnEvents() && h.Has(inventory.ControlPlane) && !h.Has(inventory.Etcd)
		return takesPart(t.Host) && (named(t.About()) || shares || renews || copies || certifies)
	}))
	// The firewalls of the others accept the addresses of the new hosts.
	for _, t := range p.Tasks {
		if t.ID() == preflight.Task(t.Host) && len(hosts) > 0 && !named(t.Host) && takesPart(t.Host) {
			if rules, ok := preflight.OnlyFirewall(t); ok {
				joined.Tasks = append(joined.Tasks, rules)
			}
		}
	}
	return joined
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
