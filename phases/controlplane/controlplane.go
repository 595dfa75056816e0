// SPDX-License-Identifier: Apache-2.0

// Package controlplane plans the API server, the controller manager, the scheduler, the
// API objects that muster itself needs, and the approver of kubelets' serving
// certificates.
//
// On hosts it owns kube-apiserver.service, kube-controller-manager.service,
// kube-scheduler.service, muster-approver.service, muster-events.service, files in
// /etc/kubernetes, /var/lib/muster-events, and the audit log in /var/log/kube-apiserver.
package controlplane

import (
	"slices"
	"time"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/phases/controlplane/internal/schedulerconfig"
	"github.com/muster-project/muster/phases/etcd"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the control-plane phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "control-plane" }

// Kind implements phases.Kinded.
func (Phase) Kind() plan.TaskKind { return plan.Controllers }

// About is the help text.
func (Phase) About() string {
	return "run the API server, the controller manager and the scheduler"
}

// Ready returns the ID of the task after which the API server answers and has muster's
// roles.
func Ready(c phases.Cluster) plan.ID { return id(c.ControlPlane().Name, "objects") }

// Signs returns the ID of the task after which a controller manager signs the
// certificates of kubelets, with the CAs of this plan.
func Signs(c phases.Cluster) plan.ID { return id(c.ControlPlane().Name, "controllers") }

// Serves returns the ID of the task after which the API server of a host is ready.
func Serves(host string) plan.ID { return id(host, "") }

// Installed returns the ID of the task that installs the Kubernetes programs of a control
// plane.
func Installed(host string) plan.ID { return id(host, "install") }

func id(host, part string) plan.ID {
	return plan.Task{Host: host, Phase: "control-plane", Part: part}.ID()
}

// ForJoin makes a new control plane, or a larger pod network, known to all.
func (Phase) ForJoin(j phases.Join, t plan.Task) (plan.Task, bool) {
	return t, (j.NewControlPlane || j.GrowsNetwork) && j.Serves(t.Host)
}

// Plan installs and starts the control planes. Their tasks are the same, except that
// one of them also applies muster's API objects.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) {
	var tasks []plan.Task
	for _, h := range c.ControlPlanes() {
		perHost, err := p.host(c, h)
		if err != nil {
			return nil, err
		}
		tasks = append(tasks, perHost...)
	}
	return tasks, nil
}

// host plans one control plane. The controller manager starts before the scheduler: nodes wait
// for it, and it needs the most time, as it creates fifty controllers before it runs the first
// one. The scheduler is needed only when there are pods.
func (p Phase) host(c phases.Cluster, h inventory.Host) ([]plan.Task, error) {
	c = c.On(h)
	programs, err := c.KubernetesPrograms("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl")
	if err != nil {
		return nil, err
	}
	keys, err := c.Encryption()
	if err != nil {
		return nil, err
	}
	server, err := apiServer(c, h)
	if err != nil {
		return nil, err
	}
	controllers, err := controllers(c, h)
	if err != nil {
		return nil, err
	}
	scheduler, err := scheduler(c)
	if err != nil {
		return nil, err
	}
	approver, err := approver()
	if err != nil {
		return nil, err
	}
	stage, err := stage(c, h, programs)
	if err != nil {
		return nil, err
	}
	task := func(part string, kind plan.TaskKind, steps step.List, needs ...plan.ID) plan.Task {
		return plan.Task{Host: h.Name, Phase: p.Name(), Part: part, Kind: kind, Steps: steps, Needs: needs}
	}
	install := task("install", plan.Upload, stage, preflight.Task(h.Name))
	// The API server reads them when it starts. They are in this phase, so that any part of a
	// plan that starts one has them.
	secrets := task("keys", plan.Keys, step.List{keys.Keys(c, h, keys.Now())}, cert.Task(h.Name))
	if creator := c.ControlPlane().Name; h.Name != creator {
		secrets.Needs = append(secrets.Needs, id(creator, "keys"))
	}
	api := task("", plan.APIServer, server, slices.Concat(etcd.Before(c, h), first(c, h), successors(c, h), []plan.ID{install.ID(), cert.Task(h.Name), secrets.ID()})...)
	elect := elected(c, h)
	tasks, err := withEvents(c, h, api)
	if err != nil {
		return nil, err
	}
	tasks = slices.Concat([]plan.Task{install, secrets}, tasks, []plan.Task{task("controllers", plan.Controllers, controllers, slices.Concat(elect, generations(c), []plan.ID{api.ID()})...)})
	if h.Name == c.ControlPlane().Name {
		objects, err := objects(c)
		if err != nil {
			return nil, err
		}
		tasks = append(tasks, task("objects", plan.Controllers, objects, api.ID()))
	}
	return append(tasks,
		task("scheduler", plan.Controllers, scheduler, append(elect, api.ID(), Ready(c))...),
		task("approver", plan.Controllers, approver, api.ID(), Ready(c)),
	), nil
}

// generations returns the tasks that create the files of a rotation of CAs. No controller manager may use these files until
// all control planes have them, because the next run would delete an incomplete set.
func generations(c phases.Cluster) []plan.ID {
	if !c.CARotation.OnlyCreates() {
		return nil
	}
	var tasks []plan.ID
	for _, h := range c.ControlPlanes() {
		tasks = append(tasks, cert.Task(h.Name))
	}
	return tasks
}

// first returns the task of the first API server of a new cluster, for which the others
// wait. Each API server creates the default roles when it starts if they are missing,
// and several at the same time would delay each other with conflicts.
func first(c phases.Cluster, h inventory.Host) []plan.ID {
	begins := c.ControlPlane().Name
	if h.Name == begins || c.Facts[begins].Serves {
		return nil
	}
	return []plan.ID{id(begins, "")}
}

// successors returns the tasks of new API servers, for which the only one that runs
// waits: it restarts with other arguments, and clients use the new ones meanwhile.
func successors(c phases.Cluster, h inventory.Host) []plan.ID {
	if !c.Facts[h.Name].Alone {
		return nil
	}
	var tasks []plan.ID
	for _, other := range c.ControlPlanes() {
		if other.Name != h.Name && !c.Facts[other.Name].Serves {
			tasks = append(tasks, id(other.Name, ""))
		}
	}
	return tasks
}

// elected returns the tasks after which all other controller managers and schedulers use
// leader election. Those of a cluster that had one control plane do not.
func elected(c phases.Cluster, h inventory.Host) []plan.ID {
	if c.Facts[h.Name].Alone {
		return nil
	}
	var tasks []plan.ID
	for _, other := range c.ControlPlanes() {
		if c.Facts[other.Name].Alone {
			tasks = append(tasks, id(other.Name, "controllers"), id(other.Name, "scheduler"))
		}
	}
	return tasks
}

// AwaitsElection reports whether a part of a host's tasks must not begin before another control plane uses leader election.
func AwaitsElection(c phases.Cluster, h inventory.Host, part string) bool {
	return (part == "controllers" || part == "scheduler") && len(elected(c, h)) > 0
}

func apiServer(c phases.Cluster, h inventory.Host) (step.List, error) {
	programs, err := c.KubernetesPrograms("kube-apiserver", "kubectl")
	if err != nil {
		return nil, err
	}
	files, err := phases.Files(
		phases.PathAndTemplate{Path: templates.AuthenticationPath, Template: templates.Authentication{Issuer: issuer(c)}},
		phases.PathAndTemplate{Path: templates.AdmissionPath, Template: templates.Admission{Enforce: c.PodSecurity.Standard()}},
		phases.PathAndTemplate{Path: templates.AuditPolicyPath, Template: auditPolicy(c)},
		phases.PathAndTemplate{Path: phases.Unit(templates.APIServerService), Template: apiServerUnit(c, h)},
	)
	if err != nil {
		return nil, err
	}
	authorization, err := Authorization(c)
	if err != nil {
		return nil, err
	}
	// If a host stops between the two, the new program must not start with the APIs of its own
	// version, which would accept the upgrade: what it writes then, the former one cannot read.
	use := slices.Concat(programs.Use, files)
	if c.Emulate != "" {
		use = slices.Concat(files, programs.Use)
	}
	before, after := admitWorkloads(c, h)
	steps := append(slices.Concat(before, authorization, use),
		units.APIServer().Step(),
		apistep.Ready{As: c.AsAdmin(), Path: "/readyz", Timeout: 6 * time.Minute},
	)
	return slices.Concat(steps, nothingRevoked(c, h), after), nil
}

func apiServerUnit(c phases.Cluster, h inventory.Host) templates.APIServerUnit {
	return templates.APIServerUnit{
		AdvertiseAddress: h.Address, Port: units.APIPort, EtcdServers: etcd.ClientURLs(c, h),
		ServiceCIDRs: c.Network.Services, Domain: c.Network.Domain, ExternalIPs: c.API.ExternalIPs,
		PodEvictionTimeout: c.PodEvictionTimeout, Emulate: c.Emulate, Extra: c.Extra(inventory.APIServer),
		Nodes: c.Planned(), MemoryMiB: c.Facts[h.Name].MemoryMiB, OwnEvents: c.OwnEvents(), Issuers: c.API.ServiceAccountIssuers,
	}
}

func auditPolicy(c phases.Cluster) templates.AuditPolicy {
	return templates.AuditPolicy{Off: c.API.Audit.Path == inventory.AuditNone, Text: c.API.Audit.Text}
}

func issuer(c phases.Cluster) templates.Issuer {
	o := c.API.OIDC
	return templates.Issuer{
		URL: o.Issuer, ClientID: o.ClientID, UsernameClaim: o.UsernameClaim, GroupsClaim: o.GroupsClaim, CA: o.CA.Text,
	}
}

// alone reports whether the cluster has one control plane, whose programs need no leader
// election. A host that is not in the inventory may still run these programs, and without
// leader election two controller managers would work at the same time.
func alone(c phases.Cluster) bool { return len(c.ControlPlanes()) == 1 && len(c.Unlisted) == 0 }

func controllers(c phases.Cluster, h inventory.Host) (step.List, error) {
	programs, err := c.KubernetesPrograms("kube-controller-manager")
	if err != nil {
		return nil, err
	}
	kubeconfig, err := c.ClientConfig(templates.ControllerManagerConf, phases.OwnServer(), pki.ControllerManager())
	if err != nil {
		return nil, err
	}
	unit, err := phases.File(phases.Unit(templates.ControllerManagerService), controllerManagerUnit(c, h))
	if err != nil {
		return nil, err
	}
	_, chain := c.OwnCA()
	run := units.ControllerManager().Step()
	if chain != "" { // the other CAs in the file are inputs already
		run.Inputs = append(run.Inputs, templates.PodCAsPath)
	}
	return append(programs.Use, kubeconfig, certstep.PodCAs{Chain: chain}, unit, run), nil
}

func controllerManagerUnit(c phases.Cluster, h inventory.Host) templates.ControllerManagerUnit {
	template := templates.ControllerManagerUnit{
		Cluster: c.Cluster(), PodCIDRs: c.Network.Pods, ServiceCIDRs: c.Network.Services, Alone: alone(c), Nodes: c.Planned(), Emulate: c.Emulate,
		Signer: c.SigningCA(h.Name, pki.Kubernetes), ServingSigner: c.SigningCA(h.Name, pki.KubeletServing),
		Extra: c.Extra(inventory.ControllerManager), NodeMaskIPv4: c.Network.NodeMask, ExposeMetrics: c.Settings.ExposeMetrics,
	}
	if c.Certificates.Validity != pki.LeafValidity { // which is the program's default
		template.Validity = c.Certificates.Validity
	}
	return template
}

func scheduler(c phases.Cluster) (step.List, error) {
	programs, err := c.KubernetesPrograms("kube-scheduler")
	if err != nil {
		return nil, err
	}
	kubeconfig, err := c.ClientConfig(templates.SchedulerConf, phases.OwnServer(), pki.Scheduler())
	if err != nil {
		return nil, err
	}
	files, err := phases.Files(
		phases.PathAndTemplate{Path: templates.SchedulerConfigPath, Template: templates.SchedulerConfig{Alone: alone(c), Nodes: c.Planned(), Fields: schedulerconfig.Fields(c.Settings)}},
		phases.PathAndTemplate{Path: phases.Unit(templates.SchedulerService), Template: templates.SchedulerUnit{
			Emulate: c.Emulate, Extra: c.Extra(inventory.Scheduler), ExposeMetrics: c.Settings.ExposeMetrics,
		}},
	)
	if err != nil {
		return nil, err
	}
	return append(slices.Concat(programs.Use, step.List{kubeconfig}, files), units.Scheduler().Step()), nil
}

// approver returns the steps for the approver. It runs on each control plane, so that
// kubelets can renew their certificates while any of them is up.
func approver() (step.List, error) {
	unit, err := phases.File(phases.Unit(templates.ApproverService), templates.ApproverUnit{Server: phases.OwnServer()})
	if err != nil {
		return nil, err
	}
	return step.List{unit, units.Approver().Step()}, nil
}

// objects returns the steps that apply the roles that hosts need to join, the runtime
// classes, the priorities of requests, and cluster-info.
func objects(c phases.Cluster) (step.List, error) {
	all := []func() (addons.Addon, error){addons.BootstrapRBAC, addons.FlannelRBAC, addons.ApproverRBAC, addons.ContactPolicy, addons.BalancerRBAC, addons.RuntimeClasses, addons.FlowControl}
	if c.Network.CNI == inventory.UnderlayCNI {
		all = append(all, addons.AddressesRBAC)
	}
	all = append(all, func() (addons.Addon, error) { return addons.ClusterInfo(c.API.Endpoint) })
	var steps step.List
	for _, addon := range all {
		a, err := addon()
		if err != nil {
			return nil, err
		}
		objects, err := c.Objects(a)
		if err != nil {
			return nil, err
		}
		steps = append(steps, objects...)
	}
	return append(steps, contactParameter(c)), nil
}

// contactParameter lets extension API servers read the kind that addons.ContactPolicy has as its parameter.
// They load all admission policies, and are not ready until they have listed the parameters of each.
func contactParameter(c phases.Cluster) step.Step {
	return apistep.Permission{
		As: c.AsAdmin(), Role: "system:auth-delegator",
		Rule: apistep.PolicyRule{APIGroups: []string{"coordination.k8s.io"}, Resources: []string{"leases"}, Verbs: []string{"list", "watch"}},
	}
}

// Arguments returns those of the programs of a control plane by their names; of the scheduler, only
// what the inventory adds.
func Arguments(c phases.Cluster, h inventory.Host) map[string][]string {
	return map[string][]string{
		inventory.APIServer:         apiServerUnit(c, h).Args(),
		inventory.ControllerManager: controllerManagerUnit(c, h).Args(),
		inventory.Scheduler:         c.Extra(inventory.Scheduler).Args(),
	}
}
