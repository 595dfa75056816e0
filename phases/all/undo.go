// SPDX-License-Identifier: Apache-2.0

package all

import (
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/etcd"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// UndoPhase is the name of the phase of all tasks of an undo.
const UndoPhase = "undo"

// Undo returns the plan that restores what runs have changed, by host. It has the order of an install: control
// planes and members of etcd one at a time, objects of the API, and workers in their lane. A host keeps its slot
// until it serves again.
func Undo(c phases.Cluster, runs []string, targets map[string][]step.Target) plan.Plan {
	var servers, objects, workers []plan.Task
	for _, h := range c.Hosts {
		own, api := undoHost(c, h, runs, targets[h.Name])
		switch {
		case len(own.Steps) == 0:
		case isServer(h):
			servers = append(servers, own)
		default:
			workers = append(workers, own)
		}
		if len(api.Steps) > 0 {
			objects = append(objects, api)
		}
	}
	p := withLanes(c, plan.Plan{Cluster: c.Cluster(), Undoes: runs}) // for its slots
	p.Tasks = workers
	return p.Following(objects).Following(servers)
}

// undoHost returns the tasks for a host itself, and for the objects that it has applied.
func undoHost(c phases.Cluster, h inventory.Host, runs []string, targets []step.Target) (own, api plan.Task) {
	own = plan.Task{Host: h.Name, Phase: UndoPhase}
	api = plan.Task{Host: h.Name, Phase: UndoPhase, Part: "objects"}
	var rollouts step.List
	for _, t := range targets {
		if t.Kind == step.TargetUnit && strings.HasPrefix(t.Name, templates.EtcdService) {
			own.Steps = append(own.Steps, etcd.Spared(c, h)...)
		}
		if t.Kind != step.TargetObject {
			own.Steps = append(own.Steps, step.Revert{Runs: runs, Target: t})
			continue
		}
		api.Steps = append(api.Steps, step.Revert{Runs: runs, Target: t})
		if m := workloadPath.FindStringSubmatch(t.Name); m != nil && !strings.HasPrefix(m[3], addons.TargetPrefix) { // which the undo may delete
			rollouts = append(rollouts, apistep.Rollout{As: c.AsAdmin(), Namespace: m[1], DaemonSet: m[2] == "daemonsets", Name: m[3], Min: 1, Timeout: rollingTimeout})
		}
	}
	api.Steps = append(api.Steps, rollouts...)
	repairs := len(own.Steps) > 0 && slices.Contains(c.Down, h.Name) // it has a slot, which it has to return
	if repairs || slices.ContainsFunc(targets, func(t step.Target) bool { return t.Kind == step.TargetUnit }) {
		own.Steps, own.Lane = append(own.Steps, serving(c, h)...), plan.Workers
		if isServer(h) {
			own.Lane = plan.ControlPlane
		}
	}
	return own, api
}

// workloadPath matches the path of an object that runs pods.
var workloadPath = regexp.MustCompile(`^/apis/apps/v1/namespaces/([^/]+)/(deployments|daemonsets)/([^/ ]+)$`)
