// SPDX-License-Identifier: Apache-2.0

// Package sample plans a sample Deployment with a Service, to test a new cluster. It
// needs no registry. It is not part of an install, so it is not in the list of phases.
package sample

import (
	"net/netip"
	"time"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
)

// Name is the phase's name in task IDs.
const Name = "sample"

// NodePort is the port of the sample's Service on every node.
const NodePort = addons.SampleNodePort

// Plan uploads the image to every worker, applies the objects, and waits until the Service
// answers on every node.
func Plan(c phases.Cluster) (plan.Plan, error) {
	artifact, err := c.On(c.ControlPlane()).Artifact("agnhost")
	if err != nil {
		return plan.Plan{}, err
	}
	addon, err := addons.Sample(artifact.Ref)
	if err != nil {
		return plan.Plan{}, err
	}
	objects, err := c.Objects(addon)
	if err != nil {
		return plan.Plan{}, err
	}
	apply := plan.Task{Host: c.ControlPlane().Name, Phase: Name, Steps: append(objects,
		apistep.Rollout{As: c.AsAdmin(), Namespace: "default", Name: "hello", Min: 1, Timeout: 5 * time.Minute})}
	p := plan.Plan{Cluster: c.Cluster()}
	for _, h := range c.Nodes() {
		image, err := c.On(h).Image("agnhost")
		if err != nil {
			return plan.Plan{}, err
		}
		load := plan.Task{Host: h.Name, Phase: Name, Part: "image", Kind: plan.Images, Steps: step.List{image}}
		if h.Has(inventory.Worker) { // where its pods may run
			apply.Needs = append(apply.Needs, load.ID())
			p.Tasks = append(p.Tasks, load)
		}
	}
	p.Tasks = append(p.Tasks, apply)
	for _, h := range c.Nodes() {
		p.Tasks = append(p.Tasks, plan.Task{
			Host: h.Name, Phase: Name, Part: "answers", Needs: []plan.ID{apply.ID()},
			Steps: step.List{apistep.Answers{URL: "http://" + netip.AddrPortFrom(h.Address, NodePort).String() + "/hostname", Timeout: 3 * time.Minute}},
		})
	}
	return p, p.Check()
}
