// SPDX-License-Identifier: Apache-2.0

// Package vip plans the service that keeps the API's address on one control plane.
//
// On hosts it owns muster-vip.service, /etc/muster/vip.json, and vip.crt and
// vip.key in /etc/kubernetes/pki. The address itself the service removes when it
// stops.
package vip

import (
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the vip phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "vip" }

// About is the help text.
func (Phase) About() string { return "keep api.vip on one healthy control plane" }

// ForJoin makes a new control plane known to the others.
func (Phase) ForJoin(j phases.Join, t plan.Task) (plan.Task, bool) {
	return t, j.NewControlPlane && j.Serves(t.Host)
}

// Plan does every control plane. Without api.vip it removes what an earlier version of
// the inventory has led to. Nothing is changed while a control plane runs that the others
// would not know: it and another one would have the address at the same time.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) {
	if len(c.API.VIP) > 0 && len(c.Former) > 0 {
		return nil, nil
	}
	var tasks []plan.Task
	for _, h := range c.ControlPlanes() {
		task := plan.Task{Host: h.Name, Phase: p.Name(), Steps: noService(h), Needs: []plan.ID{preflight.Task(h.Name)}}
		if len(c.API.VIP) > 0 {
			steps, err := service(c, h)
			if err != nil {
				return nil, err
			}
			// The address stays in a restart of the service or of the API server, but not of both at once.
			task.Steps, task.Needs = steps, []plan.ID{cert.Task(h.Name), controlplane.Serves(h.Name)}
		}
		tasks = append(tasks, task)
	}
	return tasks, nil
}

// noService stops the service first, as that removes the address that its
// configuration names.
func noService(h inventory.Host) step.List {
	identity := pki.VIP(h.Name)
	steps := step.List{hoststep.Stopped{Unit: templates.VIPService}}
	for _, path := range []string{
		phases.Unit(templates.VIPService), templates.VIPConfigPath, phases.PKI(identity.CertFile()), phases.PKI(identity.KeyFile()),
	} {
		steps = append(steps, step.Absent{Path: path})
	}
	steps = append(steps, step.Absent{Path: phases.PKI(identity.Name + ".pair"), Whole: true})
	return steps
}

func service(c phases.Cluster, h inventory.Host) (step.List, error) {
	config := templates.VIP{Host: h.Name, Addresses: c.API.VIP}
	for _, other := range c.ControlPlanes() {
		config.Hosts = append(config.Hosts, templates.VIPHost{Name: other.Name, Address: other.Address})
	}
	files, err := phases.Files(
		phases.PathAndTemplate{Path: templates.VIPConfigPath, Template: config},
		phases.PathAndTemplate{Path: phases.Unit(templates.VIPService), Template: templates.VIPUnit{}},
	)
	if err != nil {
		return nil, err
	}
	identity := pki.VIP(h.Name)
	steps := step.List{hoststep.User{Name: templates.VIPUser}, c.Leaf(identity, templates.VIPUser)}
	return append(append(steps, files...), units.VIP().Step()), nil
}
