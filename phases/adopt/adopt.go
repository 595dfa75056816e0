// SPDX-License-Identifier: Apache-2.0

package adopt

import (
	"maps"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/adoptstep"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the name of the phase of the tasks that an install does not have.
const Phase = "adopt"

// timeout is how long a host or the cluster may take to serve again.
const timeout = 6 * time.Minute

// Adoption is the change of a cluster from kubeadm to muster. An ordinary apply completes it.
type Adoption struct {
	// Drained are the nodes whose pods leave before their turn.
	Drained []string
	Drain   leave.Drain
	// Wanted are the levels of the workloads. Those in Unsettled lacked ready pods before the first run, and are not waited for.
	Wanted    workload.Levels
	Unsettled []string
}

// AsMembers returns the facts that hosts would have if muster had installed the cluster, from which the
// phases plan no new database and no new keys.
func AsMembers(inv inventory.Inventory, found map[string]facts.Facts) map[string]facts.Facts {
	found = maps.Clone(found)
	for _, h := range inv.Hosts {
		f, asked := found[h.Name]
		if !asked {
			continue
		}
		serves := h.Has(inventory.ControlPlane)
		f.Serves, f.Served, f.Signs = serves, serves, serves
		f.Member, f.Database = h.Has(inventory.Etcd), h.Has(inventory.Etcd)
		if f.EncryptionKeys == nil && f.Kubeadm != nil {
			f.EncryptionKeys = f.Kubeadm.Encryption.Keys
		}
		found[h.Name] = f
	}
	return found
}

// NodesDone reports whether an adoption that was interrupted has reached the servers. It then continues
// there, as the steps before need an API server, and the only one may have ended.
func NodesDone(inv inventory.Inventory, found map[string]facts.Facts) bool {
	return slices.ContainsFunc(inv.WithRole(inventory.ControlPlane), func(h inventory.Host) bool {
		return found[h.Name].Cluster != "" && serverBegun(found[h.Name])
	})
}

func serverBegun(f facts.Facts) bool {
	return !f.Kubeadm.Has(inventory.APIServer) || !f.Kubeadm.Has(facts.Etcd)
}

// Restarts reports whether the pods of a node cannot continue under muster's kubelet.
func Restarts(f facts.Facts) bool { return f.Kubeadm != nil && f.Kubeadm.Cgroupfs && f.Kubelet == "" }

// planner has the tasks of an install, of which it makes those of the adoption.
type planner struct {
	Adoption
	c     phases.Cluster
	tasks map[plan.ID]plan.Task
}

// Plan returns the adoption, or what is left of it. The facts of c are those of AsMembers.
func (a Adoption) Plan(c phases.Cluster) (plan.Plan, error) {
	install, err := all.Plan(meanwhile(c))
	if err != nil {
		return plan.Plan{}, err
	}
	p := planner{a, c, make(map[plan.ID]plan.Task)}
	for _, t := range install.Tasks {
		t.Lane, t.Needs = "", nil // hosts take turns
		p.tasks[t.ID()] = t
	}
	var stages []plan.Stage
	if !NodesDone(c.Inventory, c.Facts) {
		stages = append(stages, p.claim(), p.prepare(), p.certificates())
		for _, h := range c.ControlPlanes() {
			stages = append(stages, p.controllers(h))
		}
		stages = append(stages, p.nodes()...)
	}
	stages = append(append(stages, p.servers()...), p.end())
	whole := plan.Plan{Cluster: c.Cluster()}.InStages(stages)
	return whole, whole.Check()
}

// meanwhile returns the cluster with the settings that it needs until all of kubeadm's programs have ended:
// the kubelets of control planes run the static pods, and those of kubeadm report only every 10 seconds,
// for which the default of Kubernetes allows.
func meanwhile(c phases.Cluster) phases.Cluster {
	c.Hosts = slices.Clone(c.Hosts)
	for i, h := range c.Hosts {
		if h.Has(inventory.ControlPlane) {
			c.Hosts[i].Kubelet = with(h.Kubelet, "staticPodPath", any(templates.StaticPodsDir))
			// etcd and the API server are among the pods, whose memory must not be limited for their sake.
			c.Hosts[i].Kubelet["enforceNodeAllocatable"] = []string{"none"}
		}
	}
	arguments := with(c.Settings.Arguments[inventory.ControllerManager], "node-monitor-grace-period", "50s")
	c.Settings.Arguments = with(c.Settings.Arguments, inventory.ControllerManager, arguments)
	return c
}

// with returns a copy of a map with one more entry.
func with[V any](m map[string]V, key string, value V) map[string]V {
	all := map[string]V{}
	maps.Copy(all, m)
	all[key] = value
	return all
}

// task returns one of the install; it has no steps if there is no such task.
func (p planner) task(host, phase, part string) plan.Task {
	return p.tasks[plan.Task{Host: host, Phase: phase, Part: part}.ID()]
}

func own(host, part string, steps ...step.Step) plan.Task {
	return plan.Task{Host: host, Phase: Phase, Part: part, Steps: steps}
}

// about returns a task that a control plane runs for a node.
func (p planner) about(h inventory.Host, part string, steps ...step.Step) plan.Task {
	t := own(p.c.ControlPlane().Name, part+"-"+h.Name, steps...)
	t.For = h.Name
	return t
}

// inOrder returns the tasks that have steps, each needing the one before it. The first one needs after.
func inOrder(after []plan.ID, tasks ...plan.Task) []plan.Task {
	tasks = slices.DeleteFunc(slices.Clone(tasks), func(t plan.Task) bool { return len(t.Steps) == 0 })
	for i := range tasks {
		tasks[i].Needs, after = after, []plan.ID{tasks[i].ID()}
	}
	return tasks
}

func (p planner) ready() apistep.Ready {
	return apistep.Ready{As: p.c.AsAdmin(), Path: "/readyz", Timeout: timeout}
}

// barrier ends a stage after which nothing has to be checked: it has a step that is done.
func (p planner) barrier(part string) plan.Task {
	return own(p.c.ControlPlane().Name, part, step.Directory{Path: templates.ConfigDir, Mode: 0o755})
}

// claim marks all hosts, and keeps what the way back needs.
func (p planner) claim() plan.Stage {
	s := plan.Stage{Gate: p.barrier("claimed")}
	for _, h := range p.c.Hosts {
		inherit := adoptstep.Inherit{
			Directories: []string{
				templates.KubernetesDir, templates.KubeletDir, facts.ContainerdDir, "/run/containerd",
				"/var/lib/cni", "/run/flannel", "/var/log/pods", "/var/log/containers",
			},
			Units: []string{templates.KubeletService, templates.ContainerdService}, Unsettled: p.Unsettled,
		}
		if h.Has(inventory.Etcd) {
			inherit.Directories = append(inherit.Directories, templates.EtcdDataDir)
		}
		keep := adoptstep.FilesKept{
			Paths:  []string{templates.KubernetesDir, templates.KubeletConfigPath, facts.KubeadmFlags, templates.ContainerdConfigPath},
			Except: []string{templates.KubernetesDir + "/tmp"}, // kubeadm's copies of etcd from upgrades
		}
		for _, unit := range inherit.Units {
			keep.Paths = append(keep.Paths, phases.Unit(unit), phases.Unit(unit)+".d")
		}
		// The first step creates muster's directory, with which a reset begins that keeps the journal.
		t := p.task(h.Name, "preflight", "")
		t.Steps = append(slices.Insert(slices.Clone(t.Steps), 1, step.Step(inherit)), keep)
		s.Tasks = append(s.Tasks, t)
	}
	return s
}

// prepare uploads the programs, and takes a snapshot of etcd. Hosts with a member take turns: the writes delay its own.
func (p planner) prepare() plan.Stage {
	var s plan.Stage
	var members []plan.Task
	for _, h := range p.c.Hosts {
		var tasks []plan.Task
		for _, phase := range []string{"etcd", "control-plane", "runtime", "kubelet", "proxier", "cni"} {
			tasks = append(tasks, p.task(h.Name, phase, "install"))
		}
		client := only(p.task(h.Name, "etcd", "").Steps, func(s step.Step) bool {
			file, _ := s.(step.File)
			return is[step.Program](s) || file.Path == templates.EtcdConfigPath
		})
		if tasks = append(tasks, own(h.Name, "etcd-client", client...)); h.Has(inventory.Etcd) {
			members = append(members, tasks...)
		} else {
			s.Tasks = append(s.Tasks, inOrder(nil, tasks...)...)
		}
	}
	s.Tasks = append(inOrder(nil, members...), s.Tasks...)
	s.Gate = own(p.c.WithRole(inventory.Etcd)[0].Name, "snapshot", adoptstep.EtcdSnapshot{Path: templates.KubeadmSnapshot})
	return s
}

func is[T step.Step](s step.Step) bool {
	_, ok := s.(T)
	return ok
}

func only(steps step.List, keep func(step.Step) bool) step.List {
	return slices.DeleteFunc(slices.Clone(steps), func(s step.Step) bool { return !keep(s) })
}

// isKubeletClient reports whether a step issues the certificate that API servers present to kubelets.
func isKubeletClient(s step.Step) bool {
	c, _ := s.(certstep.Certificate)
	return c.Request.Name == pki.APIServerKubeletClient().Name
}

// certificates issues muster's certificates with kubeadm's CAs. The static pods read them while they run, and
// API servers then answer at the loopback address. The certificate for kubelets follows its role binding.
func (p planner) certificates() plan.Stage {
	first := p.c.ControlPlane().Name
	authorities, objects := p.task(first, "cert", "authorities"), p.task(first, "control-plane", "objects")
	s := plan.Stage{Gate: p.barrier("certified")}
	for _, h := range p.c.Hosts {
		certs := p.task(h.Name, "cert", "")
		client := own(h.Name, "kubelet-client", only(certs.Steps, isKubeletClient)...)
		certs.Steps = only(certs.Steps, func(s step.Step) bool { return !isKubeletClient(s) })
		if h.Has(inventory.ControlPlane) {
			certs.Steps = append(certs.Steps, p.ready())
		}
		s.Tasks = append(s.Tasks, inOrder([]plan.ID{authorities.ID()}, certs)...)
		s.Tasks = append(s.Tasks, inOrder([]plan.ID{certs.ID(), objects.ID()}, client, p.keys(h), p.task(h.Name, "balancer", ""))...)
		if h.Name == first {
			objects.Needs = []plan.ID{certs.ID()}
		}
	}
	s.Tasks = append([]plan.Task{authorities, objects}, s.Tasks...)
	keys := p.task(first, "control-plane", "keys").ID()
	for i, t := range s.Tasks {
		if t.Kind == plan.Keys && t.Host != first { // it copies the new key
			s.Tasks[i].Needs = append(t.Needs, keys)
		}
	}
	return s
}

// keys returns the task after which muster's API server reads and writes Secrets as kubeadm's does.
func (p planner) keys(h inventory.Host) plan.Task {
	t := p.task(h.Name, "control-plane", "keys")
	if k := p.c.Facts[h.Name].Kubeadm; k != nil && k.Encryption.Path != "" {
		t.Steps = append(step.List{adoptstep.ImportedKeys{From: k.Encryption.Path, Owner: templates.KubeUser}}, t.Steps...)
	}
	return t
}

// end deletes the DaemonSets, which have no pods any more, and then the marks of the adoption. That of the
// first control plane is the last one.
func (p planner) end() plan.Stage {
	first, as := p.c.ControlPlane().Name, p.c.AsAdmin()
	// Members of an older minor version have been upgraded by their replacement.
	objects := own(first, "end", apistep.Healthy{
		Argv: []string{templates.BinDir + "/muster-etcd", "complete-upgrade", "--config", templates.EtcdConfigPath}, Unit: templates.EtcdService, Timeout: timeout,
	})
	for _, set := range daemonSets(p.c.Network) {
		objects.Steps = append(objects.Steps, step.NoObject{As: as, Path: set.Collection(), Name: set.Name})
	}
	for _, h := range p.c.Nodes() {
		objects.Steps = append(objects.Steps, adoptstep.ReleasedLabel{As: as, Node: h.Name})
	}
	unmark := step.Absent{Path: templates.AdoptingPath}
	s := plan.Stage{Tasks: []plan.Task{objects}, Gate: own(first, "adopted", unmark)}
	for _, h := range p.c.Hosts {
		if h.Name != first {
			s.Tasks = append(s.Tasks, inOrder([]plan.ID{objects.ID()}, own(h.Name, "adopted", unmark))...)
		}
	}
	return s
}
