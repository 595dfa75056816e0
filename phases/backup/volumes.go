// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"cmp"
	"slices"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/balancer"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// volumes returns the tasks for the backups of local volumes, or those that end them. The backups stay then.
func (p Phase) volumes(c phases.Cluster) ([]plan.Task, error) {
	if !units.Volumes().Wanted(c.Inventory) {
		return p.endVolumes(c), nil
	}
	role, err := addons.VolumesRBAC()
	if err != nil {
		return nil, err
	}
	objects, err := c.Objects(role)
	if err != nil {
		return nil, err
	}
	rights := p.forVolumes(c.ControlPlane(), "volume-rights", objects, controlplane.Ready(c))
	tasks, err := c.EachNode(func(c phases.Cluster, h inventory.Host) ([]plan.Task, error) {
		provisioner, provisions := c.Addon(catalogue.LocalPath)
		dirs := provisioner.Options["directories"]
		var steps step.List
		if !provisions { // for the volumes that move to the node
			dirs, steps = []string{catalogue.VolumeDirectory}, step.List{step.Directory{Path: catalogue.VolumeDirectory, Mode: 0o700, Whole: true}}
		}
		unit, err := phases.File(phases.Unit(templates.VolumesService), templates.VolumesUnit{Address: h.Address, Directories: dirs})
		steps = append(steps,
			VolumeBackupDir(), step.Directory{Path: templates.VolumesWorkDir, Mode: 0o700, Whole: true}, step.Directory{Path: templates.ResticDir, Mode: 0o755, Whole: true},
			unit, units.Volumes().Step(),
		)
		tasks := []plan.Task{p.forVolumes(h, "volumes", steps, cert.Task(h.Name), balancer.Task(h.Name))}
		if err != nil || !h.Has(inventory.ControlPlane) {
			return tasks, err
		}
		steps, err = controller(c)
		return append(tasks, p.forVolumes(h, "volume-controller", steps, plan.Task{Host: h.Name, Phase: p.Name()}.ID(), tasks[0].ID(), rights.ID())), err
	})
	return append([]plan.Task{rights}, tasks...), err
}

func (p Phase) forVolumes(h inventory.Host, part string, steps step.List, needs ...plan.ID) plan.Task {
	return plan.Task{Host: h.Name, Phase: p.Name(), Part: part, Kind: plan.Replicas, Steps: steps, Needs: needs}
}

// VolumeBackupDir returns the step for the directory in which a node keeps backups of volumes.
func VolumeBackupDir() step.Step {
	return step.Directory{Path: templates.VolumeBackupDir, Mode: 0o700, Whole: true}
}

// controller installs restic for each architecture that the bundle has it for. A node gets it from there with its first backup.
func controller(c phases.Cluster) (step.List, error) {
	own, err := c.Programs("muster-storage")
	if err != nil {
		return nil, err
	}
	steps := slices.Concat(own.Stage, own.Use)
	for _, arch := range bundle.Architectures() {
		if programs, err := c.For(arch).Install(catalogue.Restic, templates.ResticDir+"/"+arch); err == nil {
			steps = slices.Concat(steps, step.List{step.Directory{Path: templates.ResticDir + "/" + arch, Mode: 0o755}}, programs)
		}
	}
	_, missing := c.Artifact(catalogue.Restic)
	unit, err := phases.File(phases.Unit(templates.VolumeControllerService), templates.VolumeControllerUnit{Every: c.Backup.Every, Directories: directories(c.Backup)})
	return append(steps, unit, units.VolumeController().Step()), cmp.Or(missing, err)
}

func (p Phase) endVolumes(c phases.Cluster) (tasks []plan.Task) {
	for _, h := range c.Nodes() {
		var steps step.List
		for _, unit := range []string{templates.VolumeControllerService, templates.VolumesService} {
			if c.Installed(h, unit) {
				steps = append(steps, hoststep.Stopped{Unit: unit}, step.Absent{Path: phases.Unit(unit)})
			}
		}
		if len(steps) > 0 {
			tasks = append(tasks, p.forVolumes(h, "volumes", steps))
		}
	}
	return tasks
}
