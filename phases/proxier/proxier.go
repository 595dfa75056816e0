// SPDX-License-Identifier: Apache-2.0

// Package proxier plans the service proxy of every node: muster-proxier, kube-proxy, or none
// if another program carries Services. A host that had another one changes in its turn, and
// keeps nothing of the former one.
//
// On hosts it owns muster-proxier.service, /etc/muster/proxier.yaml,
// /etc/kubernetes/proxier.conf, /var/lib/muster-proxier and /run/muster-proxier, or
// kube-proxy.service, /etc/muster/kube-proxy.yaml and /run/kube-proxy. What
// muster-proxier writes to the kernel it removes itself with --cleanup. While its connections
// end beside another proxy, muster-proxier-handover.service runs.
package proxier

import (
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
	"github.com/muster-project/muster/phases/runtime"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the proxier phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "proxier" }

// About is the help text.
func (Phase) About() string { return "run the service proxy: muster-proxier, or kube-proxy" }

// Task is the ID of a host's running proxier.
func Task(host string) plan.ID { return plan.Task{Host: host, Phase: "proxier"}.ID() }

// Plan does every node.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) { return c.EachNode(p.host) }

func (p Phase) host(c phases.Cluster, h inventory.Host) ([]plan.Task, error) {
	// Without muster-proxier, its program still removes what it has left in the kernel.
	programs, err := c.Programs("muster-proxier")
	if err != nil {
		return nil, err
	}
	install := plan.Task{Host: h.Name, Phase: p.Name(), Part: "install", Kind: plan.Upload, Steps: programs.Stage, Needs: []plan.ID{preflight.Task(h.Name)}}
	run := plan.Task{
		Host: h.Name, Phase: p.Name(),
		// The runtime phase has loaded the kernel's side.
		Needs: []plan.ID{install.ID(), cert.Task(h.Name), runtime.Task(h.Name), controlplane.Ready(c), balancer.Task(h.Name)},
	}
	var steps step.List
	switch c.Network.Proxy {
	case inventory.KubeProxy:
		var proxy phases.Programs
		if proxy, err = c.KubernetesPrograms("kube-proxy"); err != nil {
			return nil, err
		}
		// Where the kubelet is the same file, its phase has uploaded it.
		install.Steps, install.Needs = slices.Concat(install.Steps, proxy.Stage), append(install.Needs, kubelet.Installed(h.Name))
		steps, err = kubeProxy(c, h, proxy)
	case inventory.NoProxy:
		steps = none(c, h)
	default:
		steps, err = musterProxier(c, h)
	}
	run.Steps = slices.Concat(programs.Use, steps)
	return []plan.Task{install, run}, err
}

// kubeconfig is that of both proxies.
func kubeconfig(c phases.Cluster, h inventory.Host) (step.File, error) {
	return c.ClientConfig(templates.ProxierConf, phases.AnyServer(), pki.Proxier(h.Name))
}

func musterProxier(c phases.Cluster, h inventory.Host) (step.List, error) {
	kubeconfig, err := kubeconfig(c, h)
	if err != nil {
		return nil, err
	}
	files, err := phases.Files(
		phases.PathAndTemplate{Path: templates.ProxierConfigPath, Template: templates.ProxierConfig{
			Node: h.Name, PodCIDRs: c.Network.Pods, ByBridge: c.Network.CNI == inventory.UnderlayCNI, ExposeMetrics: c.Settings.ExposeMetrics,
			Sysctl: c.Settings.SysctlOf(h),
		}},
		phases.PathAndTemplate{Path: phases.Unit(templates.ProxierService), Template: templates.ProxierUnit{
			NodeIPs: h.Addresses(), LocalAPIPort: templates.LocalAPIPort, Endpoint: c.API.Endpoint, Calico: c.Network.CNI == inventory.CustomCNI,
		}},
	)
	if err != nil {
		return nil, err
	}
	steps := append(step.List{kubeconfig}, files...)
	if !c.Installed(h, templates.KubeProxyService) {
		return append(steps, units.Proxier().Step()), nil
	}
	// muster-proxier starts when kube-proxy has ended, takes over its connections and removes
	// its rules, except for those of iptables-legacy, for which its service has no right.
	steps = append(steps, hoststep.Superseded{Unit: templates.KubeProxyService}, units.Proxier().Step())
	for _, mode := range []string{inventory.IPTables, inventory.IPVS} {
		steps = append(steps, hoststep.Cleared{Mark: templates.KubeProxyMark(mode), Argv: []string{program, "--clear-kube-proxy"}})
	}
	return append(steps, withoutKubeProxy()...), nil
}

const (
	program = templates.BinDir + "/muster-proxier"
	// handover waits for the end of the connections that muster-proxier has begun.
	handover = "muster-proxier-handover.service"
)

func kubeProxy(c phases.Cluster, h inventory.Host, programs phases.Programs) (step.List, error) {
	mode := c.Network.KubeProxyMode
	kubeconfig, err := kubeconfig(c, h)
	if err != nil {
		return nil, err
	}
	files, err := phases.Files(
		phases.PathAndTemplate{Path: templates.KubeProxyConfigPath, Template: templates.ProxierConfig{
			Node: h.Name, PodCIDRs: c.Network.Pods, ByBridge: c.Network.CNI == inventory.UnderlayCNI, ExposeMetrics: c.Settings.ExposeMetrics, Mode: mode,
			Sysctl: c.Settings.SysctlOf(h), FeatureGates: c.Settings.FeatureGates,
		}},
		phases.PathAndTemplate{Path: phases.Unit(templates.KubeProxyService), Template: templates.KubeProxyUnit{Mode: mode}},
	)
	if err != nil {
		return nil, err
	}
	steps := append(append(programs.Use, kubeconfig), files...)
	if c.Installed(h, templates.KubeProxyService) {
		steps = append(steps, leaveModes(mode)...)
	}
	had := c.Installed(h, templates.ProxierService)
	if had {
		steps = append(steps, hoststep.Superseded{Unit: templates.ProxierService})
	}
	if had && mode == inventory.IPVS { // both would write the same virtual servers
		steps = append(steps, hoststep.Cleared{Mark: templates.ProxierStateDir, Argv: []string{program, "--cleanup"}})
	}
	steps = append(steps, units.KubeProxy().Step(), synced(c))
	if had {
		steps = append(append(steps, yield()), withoutProxier()...)
	}
	return steps, nil
}

// syncTimeout is how long kube-proxy may take to write its rules.
const syncTimeout = 3 * time.Minute

// synced waits until kube-proxy has written its rules. Its health check succeeds before.
func synced(c phases.Cluster) apistep.Answers {
	family := "IPv4"
	if c.Network.Pods[0].Addr().Is6() {
		family = "IPv6"
	}
	return apistep.Answers{
		URL: "http://" + templates.ProxyMetrics + "/metrics", Timeout: syncTimeout,
		Text: `kubeproxy_sync_proxy_rules_last_timestamp_seconds{ip_family="` + family + `"}`,
	}
}

// none leaves Services to another program.
func none(c phases.Cluster, h inventory.Host) step.List {
	var steps step.List
	if c.Installed(h, templates.ProxierService) {
		steps = append(steps, hoststep.Superseded{Unit: templates.ProxierService}, yield())
	}
	if c.Installed(h, templates.KubeProxyService) {
		steps = append(steps, leaveModes("")...)
	}
	return slices.Concat(steps, withoutProxier(), withoutKubeProxy())
}

// yield removes what muster-proxier has left, once its connections have ended.
func yield() hoststep.Cleared {
	return hoststep.Cleared{Mark: templates.ProxierStateDir, Argv: []string{program, "--hand-over"}, Unit: handover}
}

// leaveModes ends kube-proxy if it runs in another mode, and removes the rules of that.
func leaveModes(stays string) step.List {
	var steps step.List
	for _, mode := range inventory.KubeProxyModes() {
		if mode == stays {
			continue
		}
		argv := []string{templates.BinDir + "/kube-proxy", "--cleanup"}
		if mode == inventory.NFTables { // the other one would also delete virtual servers of other programs
			argv = []string{"nft", "add table ip kube-proxy; delete table ip kube-proxy; add table ip6 kube-proxy; delete table ip6 kube-proxy"}
		}
		mark := templates.KubeProxyMark(mode)
		steps = append(steps, hoststep.Superseded{Unit: templates.KubeProxyService, Mark: mark}, hoststep.Cleared{Mark: mark, Argv: argv})
	}
	return steps
}

// withoutProxier removes the files of muster-proxier's service. They come last: as long as the
// unit is there, the next run completes an interrupted change.
func withoutProxier() step.List {
	return step.List{step.Absent{Path: templates.ProxierConfigPath}, step.Absent{Path: phases.Unit(templates.ProxierService)}}
}

func withoutKubeProxy() step.List {
	return step.List{
		step.Absent{Path: templates.KubeProxyRunDir, Whole: true}, step.Absent{Path: templates.KubeProxyConfigPath},
		step.Absent{Path: phases.Unit(templates.KubeProxyService)},
	}
}
