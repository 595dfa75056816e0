// SPDX-License-Identifier: Apache-2.0

package all

import (
	"maps"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/kubelet"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/phases/secrets"
	"github.com/muster-project/muster/plan"
)

// Upgrade is a change of the version of Kubernetes in a running cluster.
type Upgrade struct {
	// Nodes are the hosts whose kubelets change, and Drained those of them whose pods leave
	// before: the others have no node that could take them.
	Nodes, Drained []string
	Drain          leave.Drain
	// Levels are those of the workloads before; see apistep.Settled.
	Levels workload.Levels
	// Older is set for the way back to an older version.
	Older bool
	// Silent is set if no API server answers: an upgrade that was interrupted first starts them,
	// without a backup.
	Silent bool
}

// UpgradePhase is the name of the phase of the tasks between the stages of an upgrade.
const UpgradePhase = "upgrade"

// stages of an upgrade. Each is also the lane of its tasks on control planes.
const (
	staging     = "staging" // programs are uploaded, nothing is restarted
	database    = "etcd"
	apiServers  = "api-servers"
	controllers = "controllers"
	planeNodes  = "control-plane"
	nodes       = "workers"
	pods        = "pods" // CoreDNS and add-ons on the way back, which must not wait for one that is broken
)

// stages returns the order. No program may be newer than the API servers that it uses
// (https://kubernetes.io/releases/version-skew-policy/), so on the way back they come last.
func (u Upgrade) stages() []string {
	if u.Older {
		return []string{staging, planeNodes, nodes, controllers, apiServers, database, pods}
	}
	return []string{staging, database, apiServers, controllers, planeNodes, nodes}
}

// stageOf returns the stage to which a task belongs. Nodes of control planes come before the
// others, so that no two lanes are drained at the same time.
func stageOf(c phases.Cluster, t plan.Task) string {
	switch t.Kind {
	case plan.Prepare, plan.Upload: // images are not among them: a new host has no containerd yet
		return staging
	case plan.Database:
		return database
	case plan.Keys, plan.APIServer:
		return apiServers
	case plan.Controllers:
		return controllers
	}
	if h, _ := c.Host(t.About()); h.Has(inventory.ControlPlane) && (!runsInPods(t) || t.Kind == plan.Images) {
		return planeNodes
	}
	return nodes
}

func isObjectOrRollout(s step.Step) bool {
	switch s.(type) {
	case step.Object, apistep.Rollout:
		return true
	}
	return false
}

// stageOf is the function of this name, but without a gate that waits for an API server before
// one is repaired, and with the stage pods.
func (u Upgrade) stageOf(c phases.Cluster, t plan.Task) string {
	if u.Older && runsInPods(t) && slices.ContainsFunc(t.Steps, isObjectOrRollout) {
		return pods
	}
	if u.Older && t.Phase == (secrets.Phase{}).Name() {
		return apiServers // whose tasks write the keys as they were when the run began
	}
	stage := stageOf(c, t)
	if u.Silent && (stage == staging || stage == database) {
		return apiServers
	}
	return stage
}

// Order returns the plan in stages: a backup once all programs are uploaded, then all members
// of etcd, all API servers, all controllers, and at last the nodes, of which each is drained
// before its kubelet changes. Control planes are restarted one at a time in every stage.
func (u Upgrade) Order(c phases.Cluster, p plan.Plan) plan.Plan {
	p.Slots = maps.Clone(p.Slots)
	members := p.Slots[plan.ControlPlane]
	p.Slots[plan.ControlPlane] = concerning(c, members, inventory.ControlPlane)
	var stages []plan.Stage
	for _, name := range u.stages() {
		s := plan.Stage{Gate: u.gate(c, name)}
		for _, t := range p.Tasks {
			if u.stageOf(c, t) != name {
				continue
			}
			// A host returns its slot when its last task of the lane has succeeded. In one lane for
			// all stages, that would be never.
			if t.Lane == plan.ControlPlane && name != planeNodes && name != nodes {
				t.Lane = plan.Lane(name)
				p.Slots[t.Lane] = p.Slots[plan.ControlPlane]
				if name == database {
					p.Slots[t.Lane] = concerning(c, members, inventory.Etcd)
				}
			}
			s.Tasks = append(s.Tasks, withVersion(c, t))
		}
		if name == planeNodes || name == nodes {
			s.Tasks = u.inTurn(c, s.Tasks)
		}
		stages = append(stages, s)
	}
	return p.InStages(stages)
}

// withVersion has the task that restarts an API server wait until that reports the new version. An
// override of its unit may start another program than the one that was installed.
func withVersion(c phases.Cluster, t plan.Task) plan.Task {
	if t.ID() != controlplane.Serves(t.Host) {
		return t
	}
	t.Steps = slices.Clone(t.Steps)
	for i, s := range t.Steps {
		if ready, is := s.(apistep.Ready); is {
			ready.Version = c.Kubernetes
			t.Steps[i] = ready
		}
	}
	return t
}

// concerning returns the slots of a lane in which only hosts with a role have tasks. Another host that
// is down would hold a slot there until the end, as no task repairs it.
func concerning(c phases.Cluster, slots plan.Slots, role inventory.Role) plan.Slots {
	slots.Down = slices.DeleteFunc(slices.Clone(slots.Down), func(name string) bool {
		h, listed := c.Host(name)
		return listed && !h.Has(role)
	})
	return slots
}

// gate returns what has to hold before the next stage begins.
func (u Upgrade) gate(c phases.Cluster, stage string) plan.Task {
	t := plan.Task{Host: c.ControlPlane().Name, Phase: UpgradePhase, Part: stage, Steps: step.List{
		apistep.Ready{As: c.AsAdmin(), Path: "/readyz", Timeout: 6 * time.Minute},
	}}
	if stage != staging {
		return t
	}
	t.Part = "backup"
	// An interrupted upgrade leaves nodes cordoned. No other node could be drained until they return.
	// Pods would wait for minutes on one whose kubelet does not start.
	for _, h := range c.Nodes() {
		if c.Facts[h.Name].KubeletRuns {
			t.Steps = append(t.Steps, apistep.Cordon{As: c.AsAdmin(), Node: h.Name, Temporary: true})
		}
	}
	if on, create, ok := c.UpgradeBackup(); ok {
		t.Host, t.Steps = on, append(t.Steps, create)
	}
	return t
}

// inTurn adds what happens to a node before and after its programs are restarted.
func (u Upgrade) inTurn(c phases.Cluster, tasks []plan.Task) []plan.Task {
	var more []plan.Task
	for _, name := range u.Nodes {
		h, _ := c.Host(name)
		if !slices.ContainsFunc(tasks, func(t plan.Task) bool { return t.Host == name && t.Lane != "" }) {
			continue // it is in another stage
		}
		if slices.Contains(u.Drained, name) {
			drain := leave.DrainNode(c, h, u.Drain, true)
			drain.Lane = nodeLane(h)
			for i, t := range tasks {
				if t.Host == name && t.Lane != "" {
					tasks[i].Needs = append(slices.Clone(t.Needs), drain.ID())
				}
				if t.About() == name { // it stays cordoned until settle has found that it works
					tasks[i].Steps = slices.DeleteFunc(slices.Clone(t.Steps), func(s step.Step) bool { _, is := s.(apistep.Cordon); return is })
				}
			}
			more = append(more, drain)
		}
		more = append(more, u.settle(c, h, tasks))
	}
	return append(tasks, more...)
}

func nodeLane(h inventory.Host) plan.Lane {
	if h.Has(inventory.ControlPlane) {
		return plan.ControlPlane
	}
	return plan.Workers
}

// settle returns a node to service. The host keeps its slot until the pods that have moved are
// ready, so that no other node is drained before.
func (u Upgrade) settle(c phases.Cluster, h inventory.Host, tasks []plan.Task) plan.Task {
	as := c.AsAdmin()
	// The node is still Ready by the last report of the former kubelet.
	ready := apistep.NodeReady{As: as, Node: h.Name, Condition: "Ready", Timeout: 6 * time.Minute}
	if slices.ContainsFunc(tasks, func(t plan.Task) bool { return t.ID() == kubelet.Task(h.Name) }) { // not in another phase alone
		ready.Version = c.Kubernetes
	}
	t := plan.Task{Host: c.ControlPlane().Name, For: h.Name, Phase: leave.MaintenancePhase, Part: "return-" + h.Name, Kind: plan.Return, Lane: nodeLane(h), Steps: step.List{
		ready,
		apistep.Cordon{As: as, Node: h.Name, Temporary: true},
		apistep.Settled{As: as, Before: u.Levels, Timeout: 5 * time.Minute},
	}}
	for _, other := range tasks {
		if other.Host == h.Name && other.Lane != "" {
			t.Needs = append(t.Needs, other.ID())
		}
	}
	return t
}
