// SPDX-License-Identifier: Apache-2.0

package addons

import (
	"errors"
	"slices"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/plan"
)

// derivedPart is the task for the objects that follow from the keys containerd.runtimes, exposeMetrics and podSecurity.
const derivedPart = "derived"

func (p Phase) derived(c phases.Cluster) (plan.Task, error) {
	classes, errClasses := pruned(c, kube.RuntimeClasses, c.Runtimes(), addons.RuntimeClass)
	wanted, errImage := targets(c)
	sets, errSets := pruned(c, kube.In(kube.DaemonSets, kube.System), wanted, addons.Target.Objects)
	t := plan.Task{Host: c.ControlPlane().Name, Phase: p.Name(), Part: derivedPart, Steps: slices.Concat(podSecurity(c), classes, sets), Needs: []plan.ID{controlplane.Ready(c)}}
	return t, errors.Join(errClasses, errImage, errSets)
}

// podSecurity returns the step that records the enforcement of a standard.
func podSecurity(c phases.Cluster) step.List {
	switch {
	case c.PodSecurity.LabelsNamespaces():
		return step.List{manifeststep.WorkloadsAdmitted{As: c.AsAdmin(), Once: true}}
	case c.PodSecurity.Enforce == inventory.Privileged:
		return nil
	}
	return step.List{manifeststep.PodSecurityRecord(c.AsAdmin())}
}

// pruned returns the steps after which a collection has the object of each input, and no former ones.
func pruned[T any](c phases.Cluster, collection string, inputs []T, render func(T) ([]addons.Object, error)) (step.List, error) {
	var all addons.Addon
	others := step.Pruned{As: c.AsAdmin(), Path: collection}
	for _, in := range inputs {
		objects, err := render(in)
		if err != nil {
			return nil, err
		}
		all.Objects, others.Wanted = append(all.Objects, objects...), append(others.Wanted, objects[0].Name)
	}
	steps, err := c.Objects(all)
	return append(steps, others), err
}

func targets(c phases.Cluster) ([]addons.Target, error) {
	if !c.Settings.ExposeMetrics {
		return nil, nil
	}
	pause, err := c.On(c.ControlPlane()).Image("pause")
	component := func(program string, role inventory.Role) addons.Target {
		t := addons.Target{Label: "component", Program: program, Image: pause.Ref}
		for _, h := range c.WithRole(role) {
			t.Nodes = append(t.Nodes, h.Name)
		}
		return t
	}
	all := []addons.Target{
		component(inventory.ControllerManager, inventory.ControlPlane), component(inventory.Scheduler, inventory.ControlPlane), component("etcd", inventory.Etcd),
	}
	if c.Network.Proxy != inventory.NoProxy {
		all = append(all, addons.Target{Label: "k8s-app", Program: inventory.KubeProxy, Image: pause.Ref})
	}
	return all, err
}
