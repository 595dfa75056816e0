// SPDX-License-Identifier: Apache-2.0

package gate

import (
	"maps"
	"slices"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/addons"
	"github.com/muster-project/muster/phases/coredns"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/runtime"
	"github.com/muster-project/muster/plan"
)

// Lanes for changes that take effect without a restart. A host that is down does not block them.
const (
	setupServers plan.Lane = "setup-control-plane"
	setupWorkers plan.Lane = "setup-workers"
	rollingLane  plan.Lane = "rolling"
)

func isSetup(l plan.Lane) bool { return l == setupServers || l == setupWorkers }

// actsAtOnce reports whether a step can break a host without restarting a service.
func actsAtOnce(s step.Step) bool {
	switch s.(type) {
	case step.Files, hoststep.Packages, step.Module, step.Sysctl, hoststep.Sysctls:
		return true
	}
	return false
}

// appliesPods reports whether a task applies CoreDNS or an add-on, or waits for its pods.
func appliesPods(t plan.Task) bool {
	if t.Phase != (coredns.Phase{}).Name() && t.Phase != (addons.Phase{}).Name() || addons.ForManifests(t) {
		return false
	}
	return slices.ContainsFunc(t.Steps, func(s step.Step) bool {
		switch s.(type) {
		case step.Object, apistep.Rollout:
			return true
		}
		return false
	})
}

// Widen returns the plan with lanes for the inventory's files, modules and kernel parameters on the installed hosts where these
// change, and reports whether CoreDNS or an add-on does. done returns the tasks of a plan that have nothing to do.
func Widen(p plan.Plan, c phases.Cluster, done func(plan.Plan) map[plan.ID]bool) (_ plan.Plan, pods bool) {
	var asked plan.Plan
	setup := map[string]step.List{}
	for _, t := range p.Tasks {
		switch {
		case len(c.Facts[t.Host].Installed) == 0:
		case appliesPods(t):
			asked.Tasks = append(asked.Tasks, t)
		case t.ID() == preflight.Task(t.Host), t.ID() == runtime.Task(t.Host):
			t.Steps = slices.DeleteFunc(slices.Clone(t.Steps), func(s step.Step) bool { return !actsAtOnce(s) })
			asked.Tasks = append(asked.Tasks, t)
			if t.ID() == runtime.Task(t.Host) {
				setup[t.Host] = t.Steps
			}
		}
	}
	finished, pending := done(asked), map[string]bool{}
	for _, t := range asked.Tasks {
		if !finished[t.ID()] && appliesPods(t) {
			pods = true
		} else if !finished[t.ID()] {
			pending[t.Host] = true
		}
	}
	p.Tasks = slices.Clone(p.Tasks)
	for i, t := range p.Tasks {
		// The first task of a host waits for no other, so its slot cannot block one. It also sets the kernel parameters.
		if pending[t.Host] && t.ID() == preflight.Task(t.Host) && len(t.Needs) == 0 {
			t.Lane, t.Disrupts, t.Steps = setupWorkers, true, slices.Concat(t.Steps, setup[t.Host])
			if h, _ := c.Host(t.Host); h.Has(inventory.ControlPlane) || h.Has(inventory.Etcd) {
				t.Lane = setupServers
			}
			p.Tasks[i] = t
		}
	}
	slots := map[plan.Lane]plan.Slots{setupServers: {Max: 1, Spare: true}, setupWorkers: {Max: max(1, p.Slots[plan.Workers].Max), Spare: true}}
	maps.Copy(slots, p.Slots)
	p.Slots = slots
	return p, pods
}

// WidenRolling returns the plan of a rollout with a lane, so that a host passes the gate before it returns to service. The
// stages of the plan limit how many hosts are down.
func WidenRolling(p plan.Plan) plan.Plan {
	p.Tasks = slices.Clone(p.Tasks)
	for i, t := range p.Tasks {
		if t.Kind != plan.Settle && (t.For == "" || t.Kind == plan.Drain) {
			p.Tasks[i].Lane, p.Tasks[i].Disrupts = rollingLane, true
		}
	}
	p.Slots = map[plan.Lane]plan.Slots{rollingLane: {Max: len(p.Tasks)}}
	return p
}
