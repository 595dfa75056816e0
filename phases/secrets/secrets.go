// SPDX-License-Identifier: Apache-2.0

// Package secrets plans the change to a new key for Secrets in etcd, in stages that can be
// interrupted anywhere; see encryption.Stages. Phase control-plane creates the
// first key, and the API servers start with it.
//
// On hosts it owns /etc/kubernetes/encryption.json.
package secrets

import (
	"slices"
	"time"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/plan"
)

// Phase is the secrets phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "secrets" }

// Kind implements phases.Kinded.
func (Phase) Kind() plan.TaskKind { return plan.Controllers }

// About is the help text.
func (Phase) About() string { return "encrypt the Secrets in etcd with the current key" }

// ForJoin keeps the API servers alike: one without a new key could not read Secrets.
func (Phase) ForJoin(j phases.Join, t plan.Task) (plan.Task, bool) {
	return t, j.NewControlPlane && j.Serves(t.Host)
}

// Plan plans what is left of a change to a new key; nothing in a cluster that has completed
// it, or while an API server cannot be changed.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) {
	e, err := c.Encryption()
	if err != nil || e.Used == nil || c.AllServers() != nil {
		return nil, err
	}
	return p.stages(c, e, c.ControlPlanes(), func(h inventory.Host) []plan.ID { return []plan.ID{controlplane.Serves(h.Name)} }), nil
}

// Rotate plans the change to a new key in a cluster that runs, or the rest of one that was
// interrupted.
func Rotate(c phases.Cluster) ([]plan.Task, error) {
	e, err := c.Rotation()
	if err != nil {
		return nil, err
	}
	var hosts []inventory.Host
	for _, h := range c.ControlPlanes() {
		switch f := c.Facts[h.Name]; {
		case f.Cluster == "": // has not joined
		case !f.Encrypts:
			return nil, phases.ErrNoKeys
		default:
			hosts = append(hosts, h)
		}
	}
	return Phase{}.stages(c, e, hosts, func(inventory.Host) []plan.ID { return nil }), c.AllServers()
}

// loadTimeout is enough for an API server that reads the file every minute.
const loadTimeout = 4 * time.Minute

// stages returns the tasks of all stages that are left. Each stage waits for all hosts.
func (p Phase) stages(c phases.Cluster, e phases.Encryption, hosts []inventory.Host, first func(inventory.Host) []plan.ID) []plan.Task {
	var tasks []plan.Task
	var before []plan.ID // the last stage
	stage := func(part string, hosts []inventory.Host, steps func(inventory.Host) step.List) {
		var ids []plan.ID
		for _, h := range hosts {
			t := plan.Task{Host: h.Name, Phase: p.Name(), Part: part, Needs: slices.Concat(first(h), before), Steps: steps(h)}
			tasks, ids = append(tasks, t), append(ids, t.ID())
		}
		before = ids
	}
	loaded := func(names []string) func(inventory.Host) step.List {
		return func(h inventory.Host) step.List {
			return step.List{e.Keys(c, h, names), certstep.KeysLoaded{As: c.AsAdmin(), Timeout: loadTimeout}}
		}
	}
	writer := c.ControlPlane()
	if e.Readable != nil {
		// The others copy the new key from the host that creates it.
		stage("create", []inventory.Host{writer}, func(h inventory.Host) step.List { return step.List{e.Keys(c, h, e.Readable)} })
		stage("read", hosts, loaded(e.Readable))
	}
	if e.Used != nil {
		stage("write", hosts, loaded(e.Used))
		stage("rewrite", []inventory.Host{writer}, func(h inventory.Host) step.List {
			return step.List{certstep.RetireKeys{EncryptionKeys: e.Keys(c, h, e.Only), As: c.AsAdmin()}}
		})
	}
	var others []inventory.Host
	for _, h := range hosts {
		if h.Name != writer.Name || e.Used == nil {
			others = append(others, h)
		}
	}
	if len(others) > 0 {
		stage("retire", others, func(h inventory.Host) step.List { return step.List{e.Keys(c, h, e.Only)} })
	}
	return tasks
}
