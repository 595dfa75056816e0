// SPDX-License-Identifier: Apache-2.0

package leave

import (
	"maps"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/internal/step/volumestep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/renewal"
	"github.com/muster-project/muster/plan"
)

// Drain is how pods leave a host before it is reset.
type Drain struct {
	Timeout time.Duration // 0 ends the pods at once, with the host's services
	// DeleteLocalData and DeleteUnmanaged are those of step.Drain. The first also allows a host
	// with local volumes to leave the cluster.
	DeleteLocalData, DeleteUnmanaged bool
}

// Host is one that leaves the cluster.
type Host struct {
	inventory.Host // without roles if the inventory does not have it
	// Dead is a machine that will never answer: it is neither drained nor reset.
	Dead bool
	// Stopped is a host on which nothing of the cluster runs any more, as after a
	// removal that was interrupted. It is not drained: only a kubelet ends pods.
	Stopped bool
	// Replaced is a host whose name another machine is about to use.
	Replaced bool
	// Returns is a host that joins again in the same run.
	Returns    bool
	UID        string // of its Node; empty is any
	Revocation pki.Revocation
	// Saved are the PersistentVolumes on it that are moved, or restored if it is dead, with the times of their backups.
	Saved map[string]time.Time
	// Keeper is set if it keeps backups of volumes.
	Keeper bool
}

// maybeMember reports whether the host may run a member of etcd.
func (h Host) maybeMember() bool { return len(h.Roles) == 0 || h.Has(inventory.Etcd) }

// nodeTimeout is how long volumes may take to be detached, other programs to give up a
// deleted node, and Kubernetes to miss a machine that is off.
const nodeTimeout = 2 * time.Minute

// Remove drains hosts, resets them, and then deletes their nodes: a kubelet that still
// runs would register its node again. Their certificates are refused in the end. c is
// the cluster without them; what concerns the API and etcd runs on its hosts.
func Remove(c phases.Cluster, hosts []Host, d Drain) ([]plan.Task, error) {
	r := removal{cluster: c, drain: d}
	for _, h := range hosts {
		if !d.DeleteLocalData && (h.Dead || !h.Stopped) {
			r.checked = append(r.checked, h.Name)
		}
		r.leaving, r.saved = append(r.leaving, h.Name), append(r.saved, slices.Sorted(maps.Keys(h.Saved))...)
	}
	for _, h := range hosts { // of all, or pods would move from one to the next
		if !h.Dead {
			r.cordons = append(r.cordons, apistep.Cordon{As: c.AsAdmin(), Node: h.Name, On: true, Temporary: true})
		}
	}
	for _, h := range hosts {
		if err := r.host(h); err != nil {
			return nil, err
		}
	}
	if slices.ContainsFunc(hosts, func(h Host) bool { return h.Replaced || h.Returns }) {
		return r.tasks, nil // the phases that follow write who is refused
	}
	return r.refuse(hosts)
}

// removal collects the tasks of hosts that leave.
type removal struct {
	cluster phases.Cluster
	drain   Drain
	checked []string // hosts that must have no volumes: none is changed unless all may leave
	leaving []string
	saved   []string // PersistentVolumes that are not lost with their hosts
	cordons step.List
	tasks   []plan.Task
	nodes   []plan.ID // the last task of each host
	member  []plan.ID // the last removal of a member: they leave one at a time
}

// host adds the tasks of one host, each of which waits for the one before.
func (r *removal) host(h Host) error {
	revocation, err := controlplane.Revocations(r.cluster, h.Revocation)
	if err != nil {
		return err
	}
	var before []plan.ID
	add := func(host, part string, steps step.List, needs ...plan.ID) {
		t := plan.Task{Host: host, Phase: Phase, Part: part, Steps: steps, Needs: append(before, needs...)}
		if host != h.Name {
			t.For, t.Part = h.Name, part+"-"+h.Name
		}
		r.tasks, before = append(r.tasks, t), []plan.ID{t.ID()}
	}
	api, as := r.cluster.ControlPlane().Name, r.cluster.AsAdmin()
	if len(r.checked) > 0 {
		add(api, "volumes", step.List{manifeststep.NoLocalVolumes{As: as, Nodes: r.checked, Except: r.saved}})
	}
	if h.maybeMember() {
		add(r.memberHost(), "quorum", step.List{etcdstep.MemberAbsent{Member: h.Name, WhatIf: true}}, r.member...)
	}
	if !h.Dead && !h.Stopped && (len(h.Saved) > 0 || h.Keeper) {
		move := volumestep.Evacuated{As: as, Node: h.Name, Volumes: slices.Sorted(maps.Keys(h.Saved)), Leaving: r.leaving, Timeout: r.drain.Timeout}
		add(api, "move", append(slices.Clip(r.cordons), move))
	}
	switch {
	case h.Dead || h.Stopped:
		add(api, "off", append(outOfService(as, h.Name), r.holdVolumes(h)...))
	case r.drain.Timeout > 0:
		add(api, "drain", append(slices.Clip(r.cordons), apistep.Drain{
			As: as, Node: h.Name, Timeout: r.drain.Timeout, DeleteLocalData: r.drain.DeleteLocalData, DeleteUnmanaged: r.drain.DeleteUnmanaged,
		}, apistep.VolumesDetached{As: as, Node: h.Name, Timeout: nodeTimeout}))
	}
	if h.maybeMember() {
		if !h.Dead && h.Has(inventory.ControlPlane) {
			add(h.Name, "servers", stopServers())
		}
		add(r.memberHost(), "member", step.List{etcdstep.MemberAbsent{Member: h.Name}})
		r.member = before
	}
	switch {
	case h.Returns:
		add(h.Name, "", Clear())
	case !h.Dead:
		add(h.Name, "", Steps())
	}
	add(api, "node", slices.Concat(revocation, r.deleteNode(h)))
	r.tasks[len(r.tasks)-1].Kind = plan.DeleteNode
	r.nodes = append(r.nodes, before...)
	return nil
}

// deleteNode returns the steps that take a host out of the API.
func (r *removal) deleteNode(h Host) step.List {
	as := r.cluster.AsAdmin()
	gone := step.List{apistep.NodeAbsent{As: as, Node: h.Name, UID: h.UID, Timeout: nodeTimeout}}
	if r.drain.DeleteLocalData {
		gone = append(gone, manifeststep.NoAddonClaims{As: as, Node: h.Name, Timeout: nodeTimeout})
	}
	if !h.Returns {
		gone = append(gone, apistep.Entries{As: as, Path: kube.SystemConfigMaps, Name: kube.HostsConfigMap, Drop: []string{h.Name}})
	}
	return gone
}

// holdVolumes follows the check that the machine is off.
func (r *removal) holdVolumes(h Host) step.List {
	if !h.Dead || len(h.Saved) == 0 {
		return nil
	}
	return step.List{volumestep.Held{As: r.cluster.AsAdmin(), Nodes: []string{h.Name}, Volumes: h.Saved, Return: h.Replaced}}
}

// AwaitVolumes returns a task that waits, after some others, until the volumes of dead hosts are restored.
func AwaitVolumes(c phases.Cluster, hosts []string, after []plan.Task) plan.Task {
	t := plan.Task{Host: c.ControlPlane().Name, Phase: "volumes", Part: "restore", Steps: step.List{volumestep.Restored{As: c.AsAdmin(), Nodes: hosts}}}
	for _, other := range after {
		t.Needs = append(t.Needs, other.ID())
	}
	return t
}

// stopServers ends the programs that use the host's member of etcd, before it leaves:
// the API server ends its requests first, and clients go to the others.
func stopServers() step.List {
	var steps step.List
	for _, s := range []units.Service{units.VIP(), units.Addresses(), units.VolumeController(), units.Approver(), units.Scheduler(), units.ControllerManager(), units.APIServer()} {
		steps = append(steps, hoststep.Stopped{Unit: s.Unit})
	}
	return steps
}

// memberHost returns a host with a member of etcd that runs.
func (r *removal) memberHost() string {
	members := r.cluster.WithRole(inventory.Etcd)
	runs := slices.IndexFunc(members, func(h inventory.Host) bool { return r.cluster.Facts[h.Name].Member })
	return members[max(runs, 0)].Name
}

// refuse adds the new authorization of each API server, and ends the renewal of the
// hosts' certificates. It waits for all hosts that leave: one that could not leave still
// needs its certificates.
func (r *removal) refuse(hosts []Host) ([]plan.Task, error) {
	files, err := controlplane.Authorization(r.cluster)
	if err != nil {
		return nil, err
	}
	for _, h := range hosts {
		files = append(files, renewal.Refuse(h.Name))
	}
	for _, server := range r.cluster.ControlPlanes() {
		r.tasks = append(r.tasks, plan.Task{Host: server.Name, Phase: Phase, Part: "revoke", Steps: files, Needs: r.nodes})
	}
	return r.tasks, nil
}
