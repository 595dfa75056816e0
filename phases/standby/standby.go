// SPDX-License-Identifier: Apache-2.0

// Package standby plans the hosts of a second site. They get the cluster's programs and
// images beforehand, and those that are to be control planes fetch its backups. Nothing of
// the cluster runs there.
//
// On hosts it owns muster-standby.timer, muster-standby.service, the user muster-standby,
// /etc/muster-standby, /var/lib/muster-standby and /run/muster-standby.
package standby

import (
	"slices"

	"github.com/muster-project/muster/internal/backupcopy/standby"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the name of the tasks' phase.
const Phase = "standby"

// Stage returns a task for each host that installs the programs of a plan for the whole
// cluster, and keeps its images. The steps of that plan are done then.
func Stage(c phases.Cluster, whole plan.Plan) ([]plan.Task, error) {
	var tasks []plan.Task
	for _, h := range c.Hosts {
		steps := step.List{step.Directory{Path: templates.BinDir, Mode: 0o755}}
		if h.Has(inventory.ControlPlane) { // which need not have a member of etcd
			programs, err := c.On(h).Programs("muster-etcd")
			if err != nil {
				return nil, err
			}
			steps = slices.Concat(steps, programs.Stage, programs.Use)
		}
		for _, t := range whole.Tasks {
			if t.Host == h.Name {
				steps = append(steps, staged(t.Steps, steps)...)
			}
		}
		tasks = append(tasks, plan.Task{Host: h.Name, Phase: Phase, Part: "install", Kind: plan.Upload, Steps: steps})
	}
	return tasks, nil
}

// staged returns those of the steps that only upload content of the bundle, and
// that are not in have.
func staged(all, have step.List) step.List {
	var steps step.List
	for _, s := range all {
		switch one := s.(type) {
		case step.Install, step.Link:
		case step.Image:
			s = step.Staged{Blob: one.Blob}
		default:
			continue
		}
		if !slices.Contains(have, s) && !slices.Contains(steps, s) {
			steps = append(steps, s)
		}
	}
	return steps
}

// Fetch returns a task for each control plane that has it fetch backups from the sources.
func Fetch(c phases.Cluster, sources []standby.Source) ([]plan.Task, error) {
	for i := range sources {
		sources[i].Key = templates.StandbyDir + "/ssh.key"
	}
	config, err := standby.Config{
		Cluster: c.Cluster(), Directory: templates.StandbyDir, Metrics: templates.StandbyMetricsPath, Keep: c.Backup.Keep,
		MaxAge: c.Standby.MaxAge, Sources: sources,
	}.Render()
	if err != nil {
		return nil, err
	}
	units, err := phases.Files(
		phases.PathAndTemplate{Path: phases.Unit(templates.StandbyService), Template: templates.StandbyUnit{}},
		phases.PathAndTemplate{Path: phases.Unit(templates.StandbyTimer), Template: templates.StandbyTimerUnit{}},
	)
	if err != nil {
		return nil, err
	}
	steps := append(step.List{
		hoststep.User{Name: templates.StandbyUser},
		step.Directory{Path: templates.StandbyDir, Mode: 0o700, Owner: templates.StandbyUser, Whole: true},
		step.File{Path: templates.StandbyConfigPath, Mode: 0o644, Data: string(config)},
	}, units...)
	steps = append(steps, step.Unit{
		Name: templates.StandbyTimer, Inputs: []string{phases.Unit(templates.StandbyService)}, Leaves: []string{templates.StandbyRunDir},
	})
	var tasks []plan.Task
	for _, h := range c.ControlPlanes() {
		t := plan.Task{Host: h.Name, Phase: Phase, Steps: steps}
		t.Needs = []plan.ID{plan.Task{Host: h.Name, Phase: Phase, Part: "install"}.ID()}
		tasks = append(tasks, t)
	}
	return tasks, nil
}

// End returns a task for each control plane after which it fetches no more backups.
func End(c phases.Cluster) []plan.Task {
	var tasks []plan.Task
	for _, h := range c.ControlPlanes() {
		tasks = append(tasks, plan.Task{Host: h.Name, Phase: Phase, Part: "end", Steps: step.List{hoststep.Stopped{Unit: templates.StandbyTimer}}})
	}
	return tasks
}
