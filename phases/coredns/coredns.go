// SPDX-License-Identifier: Apache-2.0

// Package coredns plans the cluster's DNS: a Deployment of two or more replicas, which are
// spread over the nodes. It owns no files on hosts.
package coredns

import (
	"net/netip"
	"slices"
	"time"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/cni"
	"github.com/muster-project/muster/phases/runtime"
	"github.com/muster-project/muster/plan"
)

// Phase is the coredns phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "coredns" }

// About is the help text.
func (Phase) About() string { return "run CoreDNS and wait until it answers" }

// Works returns the ID of the task after which names resolve, or will as soon as there is a pod network.
func Works(c phases.Cluster) plan.ID {
	t := plan.Task{Host: c.ControlPlane().Name, Phase: Phase{}.Name()}
	if !c.Network.InstalledLater() {
		t.Part = "answers"
	}
	return t.ID()
}

// Plan applies the add-on once every node is Ready, and waits until a name
// resolves.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) {
	artifact, err := c.On(c.ControlPlane()).Artifact("coredns")
	if err != nil {
		return nil, err
	}
	dns, err := c.ServiceIP(phases.DNSIndex)
	if err != nil {
		return nil, err
	}
	addon, err := addons.CoreDNS(addons.CoreDNSInput{
		Version: artifact.Version, Image: artifact.Ref, Checksum: c.Checksum("coredns"), ClusterIPs: dns, Domain: c.Network.Domain,
		Replicas: c.Size().DNSReplicas, MemoryMiB: c.Size().DNSMiB, DNS: c.Settings.DNS,
	})
	if err != nil {
		return nil, err
	}
	steps, err := c.Objects(addon)
	if err != nil {
		return nil, err
	}
	apply := plan.Task{Host: c.ControlPlane().Name, Phase: p.Name(), Steps: steps}
	answers := plan.Task{
		Host: c.ControlPlane().Name, Phase: p.Name(), Part: "answers",
		Steps: step.List{
			apistep.Rollout{As: c.AsAdmin(), Namespace: "kube-system", Name: "coredns", Min: 1, Timeout: 6 * time.Minute},
			apistep.Resolves{
				As: c.AsAdmin(), Server: netip.AddrPortFrom(dns[0], 53), Name: "kubernetes.default.svc." + c.Network.Domain + ".", Timeout: 3 * time.Minute,
			},
		},
		Needs: []plan.ID{apply.ID()},
	}
	var tasks []plan.Task
	for _, h := range c.Nodes() {
		image, err := c.On(h).Image("coredns")
		if err != nil {
			return nil, err
		}
		// Every node gets the image, as a replica may be scheduled anywhere, and there may be no
		// registry to pull it from. It is uploaded last, as a node becomes Ready without it.
		load := plan.Task{
			Host: h.Name, Phase: p.Name(), Part: "image", Kind: plan.Images, Steps: step.List{image}, Needs: []plan.ID{runtime.Task(h.Name)},
		}
		if c.Joins(h) {
			load.Needs = append(load.Needs, cni.Ready(h.Name))
		}
		tasks = append(tasks, load)
		// The scheduler spreads the replicas over the nodes that are Ready at the time. If the
		// Deployment was applied earlier, both would run on the first one.
		apply.Needs = append(apply.Needs, cni.Ready(h.Name), load.ID())
	}
	if c.Network.InstalledLater() { // its pods start when there is a network
		return append(tasks, apply), nil
	}
	return slices.Concat(tasks, []plan.Task{apply, answers}, p.followNameServers(c)), nil
}

// followNameServers returns a task for each node that may have pods of CoreDNS from an earlier run.
func (p Phase) followNameServers(c phases.Cluster) []plan.Task {
	var tasks []plan.Task
	for _, h := range c.Nodes() {
		if c.Facts[h.Name].KubeletRuns {
			steps := step.List{hoststep.CurrentNameServers{As: c.AsKubelet()}}
			tasks = append(tasks, plan.Task{Host: h.Name, Phase: p.Name(), Part: "name-servers", Steps: steps, Needs: []plan.ID{Works(c)}})
		}
	}
	return tasks
}
