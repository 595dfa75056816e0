// SPDX-License-Identifier: Apache-2.0

// Package kubelet plans the kubelets: each joins by a client certificate for its
// own host, renews that itself, and asks the cluster for its serving certificate.
//
// On hosts it owns kubelet.service with its stamp /run/muster/units/kubelet.service, /var/lib/kubelet, /etc/kubernetes/kubelet.conf,
// 99-kubelet.conf and zz-muster.conf in /etc/systemd/logind.conf.d, /usr/libexec/kubernetes, and the
// pods' logs in /var/log/pods and /var/log/containers.
package kubelet

import (
	"time"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/balancer"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/runtime"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the kubelet phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "kubelet" }

// About is the help text.
func (Phase) About() string { return "run the kubelets, which register their nodes" }

// Task is the ID of a host's joined kubelet.
func Task(host string) plan.ID { return plan.Task{Host: host, Phase: "kubelet"}.ID() }

// HoldPart is the part of the task of phase addons that holds the connections of pods until NetworkPolicies apply.
const HoldPart = "policies-at-boot"

// Installed is the ID of the task that uploads a host's kubelet.
func Installed(host string) plan.ID {
	return plan.Task{Host: host, Phase: "kubelet", Part: "install"}.ID()
}

// Plan does every node.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) { return c.EachNode(p.host) }

func (p Phase) host(c phases.Cluster, h inventory.Host) ([]plan.Task, error) {
	programs, err := c.Kubelet(h)
	if err != nil {
		return nil, err
	}
	stage, err := stage(c, h, programs)
	if err != nil {
		return nil, err
	}
	service, err := service(c, h)
	if err != nil {
		return nil, err
	}
	announce := announce(c, h)
	label := label(c, h)
	cp := c.ControlPlane().Name
	install := plan.Task{Host: h.Name, Phase: p.Name(), Part: "install", Kind: plan.Upload, Steps: stage, Needs: []plan.ID{preflight.Task(h.Name)}}
	if h.Has(inventory.ControlPlane) {
		// Both install the multi-call binary; the second finds it there.
		install.Needs = []plan.ID{controlplane.Installed(h.Name)}
	}
	// No task needs this one: the write may have to pass a webhook, whose pod needs the nodes. The kubelet
	// requests its serving certificate until the approver knows the host.
	known := plan.Task{
		Host: cp, For: h.Name, Phase: p.Name(), Part: "announce-" + h.Name, Kind: plan.Announce, Steps: step.List{announce},
		Needs: []plan.ID{controlplane.Ready(c)},
	}
	join := plan.Task{
		Host: h.Name, Phase: p.Name(), Steps: append(programs.Use, service...),
		Needs: []plan.ID{install.ID(), controlplane.Ready(c), controlplane.Signs(c), cert.Task(h.Name), runtime.Task(h.Name), balancer.Task(h.Name)},
	}
	if _, on := c.Addon(catalogue.NetworkPolicies); on && c.Joins(h) {
		join.Needs = append(join.Needs, plan.Task{Host: h.Name, Phase: "addons", Part: HoldPart}.ID())
	}
	serves := plan.Task{
		Host: h.Name, Phase: p.Name(), Part: "serving", Needs: []plan.ID{join.ID()},
		Steps: step.List{certstep.Serves{CAPath: phases.PKI(pki.KubeletServing.CertFile()), Issuer: c.Issuer(pki.KubeletServing), Timeout: 6 * time.Minute}},
	}
	labels := plan.Task{
		Host: cp, For: h.Name, Phase: p.Name(), Part: "label-" + h.Name, Needs: []plan.ID{join.ID()},
		Steps: step.List{label, keepTaints(c, h), apistep.Cordon{As: c.AsAdmin(), Node: h.Name, Temporary: true}},
	}
	accepted, err := accept(c, h)
	for _, t := range accepted {
		join.Needs = append(join.Needs, t.ID())
	}
	return append([]plan.Task{install, known, join, serves, labels}, accepted...), err
}

func service(c phases.Cluster, h inventory.Host) (step.List, error) {
	config, err := configuration(c, h)
	if err != nil {
		return nil, err
	}
	files, err := phases.Files(
		phases.PathAndTemplate{Path: templates.LogindDelayPath, Template: templates.LogindDelay{}},
		phases.PathAndTemplate{Path: templates.LogindPath, Template: templates.Logind{}},
		phases.PathAndTemplate{Path: templates.KubeletConfigPath, Template: config},
		phases.PathAndTemplate{Path: phases.Unit(templates.KubeletService), Template: templates.KubeletUnit{
			Node: h.Name, NodeIPs: h.Addresses(), Extra: extra(c, h), KeepSwap: preflight.KeepsSwap(c.Settings, h),
		}},
	)
	if err != nil {
		return nil, err
	}
	ca, serving := phases.PKI(pki.Kubernetes.CertFile()), phases.PKI(pki.KubeletServing.CertFile())
	steps := step.List{step.Directory{Path: templates.KubeletDir, Mode: 0o750, Whole: true}}
	if c.Facts[h.Name].System.SELinux {
		// The kubelet would create it with the label of its parent, below which Debian's policy allows no mount.
		steps = append(steps, step.Directory{Path: templates.KubeletDir + "/pods", Mode: 0o750})
	}
	steps = append(append(steps, files...),
		certstep.Identity{Request: c.Valid(pki.Kubelet(h.Name)), Server: phases.AnyServer(), CAPath: ca, Config: templates.KubeletConf, Issuer: c.Issuer(pki.Kubernetes)},
		certstep.ServingFrom{CAPath: serving, Issuer: c.Issuer(pki.KubeletServing)},
	)
	return append(append(steps, c.Start(h, units.Kubelet())...),
		apistep.NodeReady{As: c.AsKubelet(), Node: h.Name, Timeout: 6 * time.Minute},
		Fingerprints(c, h),
	), nil
}

// taints keeps workloads off a control-plane host that is not also a worker.
func taints(h inventory.Host) []templates.Taint {
	var all []templates.Taint
	if h.Has(inventory.ControlPlane) && !h.Has(inventory.Worker) {
		all = append(all, templates.ControlPlaneTaint())
	}
	for _, t := range h.Taints {
		all = append(all, templates.Taint(t))
	}
	return all
}

// keepTaints makes later changes of the file's taints; the kubelet gives them
// only when it registers.
func keepTaints(c phases.Cluster, h inventory.Host) apistep.Taints {
	all := []apistep.Taint{}
	for _, t := range taints(h) {
		all = append(all, apistep.Taint(t))
	}
	return apistep.Taints{As: c.AsAdmin(), Node: h.Name, Taints: all}
}

// announce writes down which names and addresses the host may have in its serving
// certificate, beside the name of its node. Each host's entry has a field manager of its own, so that
// joining one does not touch the others'.
func announce(c phases.Cluster, h inventory.Host) step.Object {
	doc := kube.ConfigMap{Metadata: kube.Meta{Name: hostsMap, Namespace: kube.System}, Data: map[string]string{h.Name: entry(h)}}.JSON()
	return step.Object{As: c.AsAdmin(), Path: configMaps, Name: hostsMap, YAML: string(doc), Manager: step.FieldManager + "-" + h.Name}
}

// label gives the node its labels, those included that its kubelet may not
// give itself (the NodeRestriction plugin forbids node-role.kubernetes.io).
func label(c phases.Cluster, h inventory.Host) step.Object {
	labels := h.NodeLabels()
	for name := range c.Settings.SetupOf(h).Containerd.Runtimes {
		labels[inventory.RuntimeLabel(name)] = "true"
	}
	if c.Size().HoldsEvictions && !h.Has(inventory.Worker) {
		labels[inventory.UncountedLabel] = ""
	}
	return step.Object{As: c.AsAdmin(), Path: kube.Nodes, Name: h.Name, YAML: string(kube.OnlyMeta("Node", kube.Meta{Name: h.Name, Labels: labels}))}
}
