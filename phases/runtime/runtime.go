// SPDX-License-Identifier: Apache-2.0

// Package runtime plans the container runtime: kernel features and settings,
// containerd with runc, muster's shim and the stock one, the image of pod
// sandboxes, and the images of the inventory's archives.
//
// On hosts it owns containerd.service, muster-shim.service, /run/muster-shim, muster-image-guard.service, /var/lib/muster-image-guard,
// /etc/containerd, /var/lib/containerd, /run/containerd, /opt/containerd,
// /run/runc, /run/nri, /etc/cni, /var/lib/cni, /etc/crictl.yaml, links in /usr/local/bin, and /etc/sysctl.d/zz-muster.conf and
// /etc/modules-load.d/muster.conf with what they set, and 10-muster.conf in /etc/modprobe.d and /etc/systemd/system/system.slice.d.
package runtime

import (
	"slices"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the runtime phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "runtime" }

// About is the help text.
func (Phase) About() string { return "prepare the kernel and run containerd" }

// Task is the ID of a host's running runtime.
func Task(host string) plan.ID { return plan.Task{Host: host, Phase: "runtime"}.ID() }

// Plan does every node.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) { return c.EachNode(p.host) }

func (p Phase) host(c phases.Cluster, h inventory.Host) ([]plan.Task, error) {
	programs, err := c.Programs("containerd", "containerd-shim-muster-v2", "containerd-shim-runc-v2", "ctr", "runc")
	if err != nil {
		return nil, err
	}
	check, config, err := configuration(c, h, programs)
	if err != nil {
		return nil, err
	}
	service, err := service(c, h, config)
	if err != nil {
		return nil, err
	}
	kernel, err := kernel(c, h)
	if err != nil {
		return nil, err
	}
	tools := tools(c)
	install := plan.Task{
		Host: h.Name, Phase: p.Name(), Part: "install", Kind: plan.Upload, Steps: slices.Concat(programs.Stage, tools.Stage, step.List{check}), Needs: []plan.ID{preflight.Task(h.Name)},
	}
	run := plan.Task{Host: h.Name, Phase: p.Name(), Steps: slices.Concat(kernel, programs.Use, tools.Use, service, c.ImageSteps[h.Name]), Needs: []plan.ID{install.ID()}}
	if units.ImageGuard().Wanted(c.Inventory) {
		run.Needs = append(run.Needs, cert.Task(h.Name))
	}
	return []plan.Task{install, run}, nil
}

// probes tell whether a kernel feature is there, loaded or built in. Modules
// without a probe are loaded by the kernel when they are first used, and again
// at boot by modules-load.d.
var probes = map[string]string{
	"overlay":      "/proc/filesystems:overlay",
	"br_netfilter": "/proc/sys/net/bridge/bridge-nf-call-iptables",
	"nf_conntrack": "/proc/sys/net/netfilter/nf_conntrack_max",
	"ip_vs":        "/proc/net/ip_vs",
}

func kernel(c phases.Cluster, h inventory.Host) (step.List, error) {
	modules, settings := templates.Modules{NoIPVS: !c.Network.UsesIPVS(), Backend: c.Network.Backend}, c.Sysctl()
	settings.Own = withNeighbourTables(c, c.Settings.SysctlOf(h))
	files, err := phases.Files(
		phases.PathAndTemplate{Path: templates.ModulesLoadPath, Template: modules},
		phases.PathAndTemplate{Path: templates.SysctlPath, Template: settings},
	)
	if err != nil {
		return nil, err
	}
	var steps step.List
	if !modules.NoIPVS {
		steps = append(steps, connectionTable(c.Facts[h.Name].MemoryMiB))
	}
	own := hoststep.Sysctls{Values: settings.Others()}
	for _, m := range modules.List() {
		if probe, ok := probes[m.Name]; ok {
			steps = append(steps, step.Module{Name: m.Name, Probe: probe})
			own.Modules = append(own.Modules, step.Module{Name: m.Name, Probe: probe})
		}
	}
	for _, name := range c.Settings.SetupOf(h).Modules {
		own.Modules = append(own.Modules, step.Module{Name: name})
	}
	if len(own.Values) == 0 {
		own.Modules = nil
	}
	for _, s := range settings.Settings() {
		steps = append(steps, step.Sysctl{Key: s.Key, Value: s.Value, Optional: s.Optional})
	}
	// The files come last: a boot applies them, and the journal could then not record the former values.
	return append(append(steps, own), files...), nil
}

// containerdUnit has the proxy for images. The cluster's own networks and names
// are reached without it: a registry may run inside.
func containerdUnit(c phases.Cluster) templates.ContainerdUnit {
	direct := []string{"localhost", "127.0.0.0/8", "::1", ".svc", "." + c.Network.Domain}
	for _, p := range slices.Concat(c.Network.Pods, c.Network.Services) {
		direct = append(direct, p.String())
	}
	return templates.ContainerdUnit{
		HTTPProxy: c.Proxy.HTTP, HTTPSProxy: c.Proxy.HTTPS, NoProxy: append(direct, c.Proxy.Except...),
	}
}

func service(c phases.Cluster, h inventory.Host, config step.List) (step.List, error) {
	pause, err := c.Image("pause")
	if err != nil {
		return nil, err
	}
	own := c.Shim != inventory.Runc
	all := []phases.PathAndTemplate{{Path: phases.Unit(templates.ContainerdService), Template: containerdUnit(c)}}
	if own {
		all = append(all, phases.PathAndTemplate{Path: phases.Unit(templates.ShimService), Template: templates.ShimUnit{}})
	}
	files, err := phases.Files(all...)
	if err != nil {
		return nil, err
	}
	registries, err := registries(c)
	if err != nil {
		return nil, err
	}
	guarded, err := withImageGuard(c, h, registries)
	if err != nil {
		return nil, err
	}
	steps := slices.Concat(step.List{step.Directory{Path: "/etc/containerd", Mode: 0o755, Whole: true}}, guarded, step.List{protection(c, h)}, config, files)
	if own {
		steps = append(steps, units.Shim().Step())
	}
	steps = append(steps, units.Containerd().Step())
	if !own && c.Installed(h, templates.ShimService) { // after containerd has learnt of the other shim
		steps = append(steps, hoststep.ShimUnneeded{})
	}
	return append(steps, pause), nil
}
