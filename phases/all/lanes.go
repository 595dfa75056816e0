// SPDX-License-Identifier: Apache-2.0

package all

import (
	"slices"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/addons"
	"github.com/muster-project/muster/phases/backup"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/coredns"
	"github.com/muster-project/muster/phases/etcd"
	"github.com/muster-project/muster/phases/pools"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/renewal"
	"github.com/muster-project/muster/phases/runtime"
	"github.com/muster-project/muster/phases/secrets"
	"github.com/muster-project/muster/plan"
)

// workersDown is how many percent of the workers may be down at once, of all and
// of those in each zone.
const workersDown = 10

// withLanes returns the plan with a limit of how many hosts restart services at
// the same time.
func withLanes(c phases.Cluster, p plan.Plan) plan.Plan {
	down := setOf(c.Down)
	for i, t := range p.Tasks {
		p.Tasks[i].Lane = laneOf(c, t, down[t.Host])
	}
	var members, workers []plan.LaneHost
	for _, h := range c.Hosts {
		host := plan.LaneHost{Name: h.Name, Zone: h.Zone, Rack: h.Rack, Down: down[h.Name]}
		if h.Has(inventory.ControlPlane) || h.Has(inventory.Etcd) {
			members = append(members, host)
		}
		if !h.Has(inventory.ControlPlane) && h.Has(inventory.Worker) {
			workers = append(workers, host)
		}
	}
	for _, name := range c.Unlisted {
		if down[name] {
			members = append(members, plan.LaneHost{Name: name, Down: true})
		}
	}
	p.Slots = map[plan.Lane]plan.Slots{
		plan.ControlPlane: plan.OneAtATime(members), plan.Workers: plan.Share(workersDown, workers),
	}
	return p.RepairFirst()
}

// settingsFirst has no service of a host restarted, and no inventory stored, before all programs there have accepted their settings.
// A new host has none, and does not wait for the upload of containerd.
func settingsFirst(c phases.Cluster, p plan.Plan) plan.Plan {
	checks := make(map[string][]plan.ID)
	var common []plan.ID // of all hosts that work
	for _, t := range p.Tasks {
		switch {
		case !slices.ContainsFunc(t.Steps, step.Checks.Of):
		case t.Phase == runtime.Phase{}.Name() && len(c.Facts[t.Host].Installed) == 0:
		case runsInPods(t):
			common = append(common, t.ID())
		default:
			checks[t.Host] = append(checks[t.Host], t.ID())
		}
	}
	down := setOf(c.Down)
	for i, t := range p.Tasks {
		needs := checks[t.Host]
		if len(common) > 0 && !down[t.Host] && len(c.Facts[t.Host].Installed) > 0 {
			needs = slices.Concat(needs, common)
		}
		for _, id := range needs {
			if (t.Lane != "" || backup.CopiesInventory(t)) && !slices.Contains(t.Needs, id) {
				p.Tasks[i].Needs = append(slices.Clone(p.Tasks[i].Needs), id)
			}
		}
	}
	return p
}

// laneOf returns the lane of a task that restarts services of its host or waits
// until the host serves again. A worker with a member of etcd is in both lanes.
func laneOf(c phases.Cluster, t plan.Task, down bool) plan.Lane {
	h, _ := c.Host(t.Host)
	switch {
	case !slices.ContainsFunc(t.Steps, concernsServices), runsInPods(t), t.Phase == secrets.Phase{}.Name(): // which are about the whole cluster
		return ""
	case t.Phase == cert.Phase{}.Name(), t.Phase == renewal.Phase{}.Name(), t.Phase == pools.Phase{}.Name(): // nothing uses their services all the time
		return ""
	case (t.Kind == plan.Replicas):
		return ""
	case t.Phase == preflight.Phase{}.Name(): // its mounts precede all services
		return ""
	case t.Phase == etcd.Phase{}.Name():
		if !c.Facts[h.Name].Member && !down {
			return "" // members that have never run wait for each other
		}
		return plan.ControlPlane
	case t.Phase == controlplane.Phase{}.Name() && !c.Facts[h.Name].Serves && !down:
		return "" // the only API server waits for new ones before it restarts
	case t.Phase == controlplane.Phase{}.Name() && controlplane.AwaitsElection(c, h, t.Part):
		return "" // in the lane, they would be started first on a host that is down
	case h.Has(inventory.ControlPlane):
		return plan.ControlPlane
	}
	return plan.Workers
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

// runsInPods reports whether a task is about pods, which no restart of a host's services concerns.
func runsInPods(t plan.Task) bool {
	return t.Phase == coredns.Phase{}.Name() || t.Phase == addons.Phase{}.Name()
}

func concernsServices(s step.Step) bool {
	_, restarts := s.(step.Restarter)
	_, waits := s.(step.Condition)
	return restarts || waits
}
