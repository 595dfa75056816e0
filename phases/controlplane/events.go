// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"slices"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/phases/etcd"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// withEvents returns the task of a host's API server with those for the etcd of Events. That runs before an API server
// that uses it, which would not start otherwise, and is removed after the API server has ceased to.
func withEvents(c phases.Cluster, h inventory.Host, api plan.Task) ([]plan.Task, error) {
	events := plan.Task{Host: h.Name, Phase: api.Phase, Part: "events", Kind: plan.Database}
	path := phases.Unit(templates.EventsService)
	if !c.OwnEvents() {
		if !c.Installed(h, templates.EventsService) {
			return []plan.Task{api}, nil
		}
		// The unit's file is the last one, as the next run knows by it that something is left.
		events.Steps = step.List{hoststep.Stopped{Unit: templates.EventsService}, step.Absent{Path: templates.EventsDataDir, Whole: true}, step.Absent{Path: path}}
		events.Part, events.Needs = "no-events", []plan.ID{api.ID()}
		return []plan.Task{api, events}, nil
	}
	programs, err := c.Programs("muster-etcd")
	if err != nil {
		return nil, err
	}
	unit := templates.EventsUnit{Address: h.Address}
	for _, other := range c.ControlPlanes() {
		unit.Hosts = append(unit.Hosts, other.Address)
	}
	file, err := phases.File(path, unit)
	events.Steps = step.List{file, units.Events().Step()}
	if !h.Has(inventory.Etcd) { // whose member has the same program
		events.Steps = slices.Concat(programs.Stage, programs.Use, events.Steps)
	}
	events.Needs = append(etcd.Before(c, h), cert.Task(h.Name))
	api.Needs = append(api.Needs, events.ID())
	return []plan.Task{events, api}, err
}

// Events returns the ID of the task that runs the etcd for Events of a host, in a cluster that has one.
func Events(host string) plan.ID { return id(host, "events") }
