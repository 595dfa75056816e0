// SPDX-License-Identifier: Apache-2.0

package adopt

import (
	"cmp"
	"maps"
	"path"
	"slices"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/adoptstep"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// daemonSets returns those that services of muster replace. The manifest of flannel has had two namespaces.
func daemonSets(n inventory.Network) []adoptstep.DaemonSet {
	var sets []adoptstep.DaemonSet
	if n.Proxy != inventory.NoProxy {
		sets = append(sets, kubeProxy())
	}
	if n.CNI != inventory.CustomCNI {
		sets = append(sets, flannelSets()...)
	}
	return sets
}

func kubeProxy() adoptstep.DaemonSet {
	return adoptstep.DaemonSet{Namespace: "kube-system", Name: "kube-proxy"}
}

func flannelSets() []adoptstep.DaemonSet {
	return []adoptstep.DaemonSet{{Namespace: "kube-flannel", Name: "kube-flannel-ds"}, {Namespace: "kube-system", Name: "kube-flannel-ds"}}
}

// nodes returns the turns of the nodes, workers first. They come before the API servers: kubeadm's accept
// any serving certificate of a kubelet, and muster's only those of its CA; and when a server ends, all
// nodes have a balancer that uses the others.
func (p planner) nodes() []plan.Stage {
	turns := all.Turns(p.c, p.c.Nodes())
	isServer := func(turn []inventory.Host) int {
		if turn[0].Has(inventory.ControlPlane) {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(turns, func(a, b []inventory.Host) int { return cmp.Compare(isServer(a), isServer(b)) })
	var stages []plan.Stage
	for _, turn := range turns {
		s := plan.Stage{Gate: own(p.c.ControlPlane().Name, "settled-"+turn[0].Name, p.ready(), apistep.Settled{As: p.c.AsAdmin(), Before: p.levels(), Timeout: timeout})}
		for _, h := range turn {
			s.Tasks = append(s.Tasks, p.node(h)...)
		}
		stages = append(stages, s)
	}
	return stages
}

// node returns the turn of one node. muster's flanneld starts beside the pod of flannel, as containerd needs
// its configuration. The rules of kube-proxy serve until its successor has written its own.
func (p planner) node(h inventory.Host) []plan.Task {
	first, as := p.c.ControlPlane().Name, p.c.AsAdmin()
	var drain, release, ports plan.Task
	if slices.Contains(p.Drained, h.Name) {
		drain = leave.DrainNode(p.c, h, p.Drain, true)
	}
	if sets := daemonSets(p.c.Network); len(sets) > 0 {
		release = p.about(h, "release")
		for _, set := range sets {
			release.Steps = append(release.Steps, adoptstep.DaemonSetReleased{As: as, DaemonSet: set})
		}
		release.Steps = append(release.Steps, adoptstep.ReleasedLabel{As: as, Node: h.Name, On: true}, adoptstep.NoDaemonSetPod{As: as, Node: h.Name, Sets: sets, Timeout: timeout})
	}
	var carried step.List
	if p.c.Network.CNI != inventory.CustomCNI {
		carried = step.List{adoptstep.FlannelPods{Networks: p.c.Network.Pods, Runtime: units.Containerd().Step()}}
		ports = own(h.Name, "host-ports", adoptstep.NoFlannelHostPorts{Programs: iptables(p.c.Network)})
		for _, name := range p.c.Facts[h.Name].PrecedingCNI() { // twice, as the pod of flannel writes it when it starts
			carried, ports.Steps = append(carried, step.Absent{Path: name}), append(ports.Steps, step.Absent{Path: name})
		}
	}
	works := own(h.Name, "serves", apistep.NodeReady{As: p.c.AsKubelet(), Node: h.Name, Condition: "Ready", Version: p.c.Kubernetes, Timeout: timeout})
	return inOrder(nil,
		drain, p.task(first, "kubelet", "announce-"+h.Name), p.task(h.Name, "cni", ""),
		p.overriding(p.task(h.Name, "runtime", ""), templates.ContainerdService, carried...),
		p.overriding(p.task(h.Name, "kubelet", ""), templates.KubeletService),
		p.task(h.Name, "kubelet", "serving"), release, p.proxy(h), ports, works, p.task(first, "kubelet", "label-"+h.Name),
	)
}

func iptables(n inventory.Network) []string {
	var programs []string
	for _, pods := range n.Pods {
		programs = append(programs, map[bool]string{true: "iptables", false: "ip6tables"}[pods.Addr().Is4()])
	}
	return programs
}

// overriding returns a task that hides the drop-ins of a package, and runs more steps, right before it
// starts a unit: the host can boot with the former service until then.
func (p planner) overriding(t plan.Task, unit string, more ...step.Step) plan.Task {
	var masks step.List
	for _, d := range p.c.Facts[t.Host].DropIns {
		if mask := step.Step(adoptstep.Masked{Unit: unit, DropIn: path.Base(d.Path)}); overrides(d, unit) && !slices.Contains(masks, mask) {
			masks = append(masks, mask)
		}
	}
	at := slices.IndexFunc(t.Steps, func(s step.Step) bool { u, _ := s.(step.Unit); return u.Name == unit })
	t.Steps = slices.Concat(t.Steps[:at], masks, more, t.Steps[at:])
	return t
}

// overrides reports whether a drop-in changes which program a unit runs.
func overrides(d facts.DropIn, unit string) bool {
	return len(d.Keys) > 0 && path.Base(path.Dir(d.Path)) == unit+".d"
}

// proxy returns the task that starts the service proxy. muster-proxier removes the rules of kube-proxy, except
// for those of iptables-legacy, for which its service has no right.
func (p planner) proxy(h inventory.Host) plan.Task {
	t := p.task(h.Name, "proxier", "")
	if slices.Contains(units.Units(units.On(p.c.Inventory, h)), templates.ProxierService) {
		const mark = "/run/muster/kube-proxy-rules"
		t.Steps = append(slices.Clone(t.Steps), step.File{Path: mark, Mode: 0o644}, hoststep.Cleared{Mark: mark, Argv: []string{templates.BinDir + "/muster-proxier", "--clear-kube-proxy"}})
	}
	return t
}

// levels returns what the workloads have to reach after each turn.
func (a Adoption) levels() workload.Levels {
	all := maps.Clone(a.Wanted)
	maps.DeleteFunc(all, func(name string, _ workload.Level) bool { return slices.Contains(a.Unsettled, name) })
	return all
}
