// SPDX-License-Identifier: Apache-2.0

// Package cni plans the pod network: the CNI plugins that the runtime calls, and
// flannel as a systemd unit on every node, which runs before the first pod. muster's
// reconciler restores their settings if another program changes them. Another pod network gets
// its directories instead, and its objects are applied.
//
// On hosts it owns flanneld.service, muster-reconciler.service,
// /etc/muster/flannel.json, /etc/muster/reconciler.json,
// its files in /opt/cni and /etc/cni/net.d, /run/flannel, /run/muster-cni,
// the links of flannel and cni0, and the nftables table muster-pods; with cni: underlay also
// muster-addresses.service and /etc/muster/underlay.json.
package cni

import (
	"net/netip"
	"path"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/balancer"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/kubelet"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/proxier"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the cni phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "cni" }

// About is the help text.
func (Phase) About() string { return "run flannel and set up the pod network; nodes become Ready" }

// Ready returns the ID of the task after which a node can run pods.
func Ready(host string) plan.ID { return plan.Task{Host: host, Phase: "cni", Part: "ready"}.ID() }

// Plan returns the tasks of every node, and one for the manifests of another network.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) {
	tasks, err := c.EachNode(p.host)
	if err != nil || len(c.Network.Manifests) == 0 {
		return tasks, err
	}
	apply, err := p.manifests(c)
	return append(tasks, apply), err
}

func (p Phase) host(c phases.Cluster, h inventory.Host) ([]plan.Task, error) {
	plugins, later, err := plugins(c, h)
	if err != nil {
		return nil, err
	}
	var stage, start step.List // another network runs in pods, which write its configuration and plugins
	if c.Network.CNI != inventory.CustomCNI {
		if stage, start, err = flannel(c, h); err != nil {
			return nil, err
		}
	}
	keep, err := reconciler(c, h)
	if err != nil {
		return nil, err
	}
	folder := step.List{step.Directory{Path: "/opt/cni", Mode: 0o755, Whole: true}}
	install := plan.Task{Host: h.Name, Phase: p.Name(), Part: "install", Kind: plan.Upload, Steps: slices.Concat(folder, plugins, stage), Needs: []plan.ID{preflight.Task(h.Name)}}
	run := plan.Task{
		Host: h.Name, Phase: p.Name(), Steps: slices.Concat(keep, start),
		Needs: []plan.ID{install.ID(), cert.Task(h.Name), kubelet.Task(h.Name), balancer.Task(h.Name)},
	}
	// The scheduler may assign pods to a node as soon as it is Ready, so its service proxy
	// must run before.
	ready := plan.Task{
		Host: h.Name, Phase: p.Name(), Part: "ready",
		Steps: step.List{apistep.NodeReady{As: c.AsKubelet(), Node: h.Name, Condition: "Ready", Timeout: 6 * time.Minute}},
		Needs: []plan.ID{run.ID(), proxier.Task(h.Name)},
	}
	if c.Network.InstalledLater() {
		ready.Steps = step.List{apistep.NodeReady{As: c.AsKubelet(), Node: h.Name, Timeout: 6 * time.Minute}}
	}
	if c.Network.CNI != inventory.CustomCNI {
		ready.Steps = append(ready.Steps, hoststep.NoStrayPods{Timeout: 6 * time.Minute})
	}
	if len(c.Network.Manifests) > 0 {
		ready.Needs = append(ready.Needs, applied(c))
	}
	tasks := []plan.Task{install, run, ready}
	if len(later) > 0 {
		tasks = append(tasks, plan.Task{Host: h.Name, Phase: p.Name(), Part: "plugins", Steps: later, Needs: []plan.ID{ready.ID()}})
	}
	if c.Network.CNI == inventory.UnderlayCNI && h.Has(inventory.ControlPlane) {
		assign, err := addresses()
		if err != nil {
			return nil, err
		}
		tasks = append(tasks, plan.Task{Host: h.Name, Phase: p.Name(), Part: "addresses", Steps: assign, Needs: []plan.ID{run.ID(), controlplane.Ready(c)}})
	}
	return tasks, nil
}

// plugins returns the steps that install the standard plugins, of which other projects have copies of their own.
// Those that a new worker's network does not use are a fifth of all that it is sent, and come later.
func plugins(c phases.Cluster, h inventory.Host) (now, later step.List, err error) {
	a, err := c.Artifact("cni-plugins")
	if err != nil {
		return nil, nil, err
	}
	steps, err := c.Install("cni-plugins", templates.CNIBinDir)
	own := c.Network.CNI != inventory.CustomCNI
	for _, s := range steps {
		install, _ := s.(step.Install)
		used := own && slices.Contains([]string{"bridge", "host-local", "portmap"}, path.Base(install.Path))
		install.Plugin = step.CNIPlugin{Version: "v" + a.Version, Used: used}
		if own && !used && c.Joins(h) {
			later = append(later, install)
		} else {
			now = append(now, install)
		}
	}
	return now, later, err
}

// flannel returns the steps that upload flannel, and those that run it.
func flannel(c phases.Cluster, h inventory.Host) (stage, start step.List, err error) {
	programs, err := c.Programs("flannel")
	if err != nil {
		return nil, nil, err
	}
	stage = programs.Stage
	if c.Network.CNI == inventory.UnderlayCNI {
		plugin, err := underlayPlugin(c, h)
		if err != nil {
			return nil, nil, err
		}
		stage = slices.Concat(stage, plugin)
	}
	steps, err := service(c, h)
	return stage, slices.Concat(programs.Use, steps), err
}

func service(c phases.Cluster, h inventory.Host) (step.List, error) {
	kubeconfig, err := c.ClientConfig(templates.FlannelConf, phases.AnyServer(), pki.Flannel(h.Name))
	if err != nil {
		return nil, err
	}
	files, err := phases.Files(
		phases.PathAndTemplate{Path: templates.FlannelNetConfPath, Template: templates.FlannelNetConf{
			Networks: c.Network.Pods, Backend: c.Network.Backend, AlwaysEncapsulate: c.Network.Encapsulation == inventory.Always,
		}},
		phases.PathAndTemplate{Path: phases.Unit(templates.FlanneldService), Template: templates.FlanneldUnit{
			Node: h.Name, Addresses: h.Addresses(), Underlay: c.Network.CNI == inventory.UnderlayCNI, Headroom: headroom(c.Network),
		}},
	)
	if err != nil {
		return nil, err
	}
	return append(append(step.List{kubeconfig}, files...), c.Start(h, units.Flanneld())...), nil
}

// headroom returns how many bytes a tunnel needs that flannel does not subtract from the MTU: it counts 50 for
// VXLAN (pkg/backend/vxlan, encapOverhead), and over IPv6 these are 70 (VXLAN6_HEADROOM in Linux).
func headroom(n inventory.Network) int {
	if n.Backend == inventory.VXLAN && slices.ContainsFunc(n.Pods, func(p netip.Prefix) bool { return p.Addr().Is6() }) {
		return 20
	}
	return 0
}

// reconciler returns the steps for muster's reconciler. It starts before flannel, so
// that the first pod's traffic is masqueraded.
func reconciler(c phases.Cluster, h inventory.Host) (step.List, error) {
	sysctl := c.Sysctl()
	sysctl.Own = c.Settings.SysctlOf(h) // or the reconciler would restore muster's values
	config := templates.Reconciler{
		Node: h.Name, Server: phases.AnyServer(), Networks: c.Network.Pods,
		AlwaysEncapsulate: c.Network.Encapsulation == inventory.Always, Settings: sysctl.Settings(),
		OnlySettings: c.Network.CNI == inventory.CustomCNI, Headroom: headroom(c.Network), Volumes: volumeSpace(c, h),
	}
	if c.Network.CNI == inventory.UnderlayCNI {
		config.Underlay = &templates.Underlay{Own: h.Address, Network: c.Network.Underlay}
	}
	steps, err := phases.Files(
		phases.PathAndTemplate{Path: templates.ReconcilerConfigPath, Template: config},
		phases.PathAndTemplate{Path: phases.Unit(templates.ReconcilerService), Template: templates.ReconcilerUnit{}},
	)
	// The unit's sandbox gives it access only to directories that exist when it starts.
	steps = append(step.List{step.Directory{Path: templates.CustomCNIConfDir, Mode: 0o755, Whole: true}}, steps...)
	return append(steps, units.Reconciler().Step()), err
}
