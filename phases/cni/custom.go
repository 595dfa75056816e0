// SPDX-License-Identifier: Apache-2.0

package cni

import (
	"fmt"

	"github.com/muster-project/muster/internal/kube/objects"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/plan"
)

// applied is the ID of the task that applies the manifests.
func applied(c phases.Cluster) plan.ID {
	return plan.Task{Host: c.ControlPlane().Name, Phase: Phase{}.Name(), Part: "manifests"}.ID()
}

// manifests applies the objects of the inventory's files in their order.
func (p Phase) manifests(c phases.Cluster) (plan.Task, error) {
	task := plan.Task{Host: c.ControlPlane().Name, Phase: p.Name(), Part: "manifests", Needs: []plan.ID{controlplane.Ready(c)}}
	for _, file := range c.Network.Manifests {
		all, err := objects.Parse(file.Text)
		if err != nil {
			return plan.Task{}, fmt.Errorf("%s: %w", file.Path, err)
		}
		for _, o := range all {
			task.Steps = append(c.Admit(task.Steps, o), manifeststep.Manifest{
				As: c.AsAdmin(), APIVersion: o.APIVersion, Kind: o.Kind, Namespace: o.Namespace, Name: o.Name, YAML: o.YAML, Private: file.Private,
			})
		}
	}
	return task, nil
}
