// SPDX-License-Identifier: Apache-2.0

package all

import (
	"fmt"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/etcd"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
)

// Rolling runs a command on hosts in turn, reboots them, or both.
type Rolling struct {
	// Run identifies the rollout; see step.Command.
	Run                string
	Command            []string // empty only reboots
	Reboot, IfRequired bool
	// Harmless is set if the command does not disturb etcd.
	Harmless bool
	// Drained are the nodes whose pods leave before, and return to service afterwards.
	Drained []string
	Drain   leave.Drain
	// Levels are those of the workloads before; see apistep.Settled.
	Levels workload.Levels
}

// RollingPhase is the name of the phase of all tasks of a rollout.
const RollingPhase = "rolling"

// Plan returns the turns of hosts: first those with an API server or a member of etcd, one at a time,
// then the workers, as many at once as may restart services in an apply. The next turn begins when all
// hosts of the one before have succeeded, and pods that have moved are ready.
func (r Rolling) Plan(c phases.Cluster, hosts []inventory.Host) plan.Plan {
	var stages []plan.Stage
	for _, turn := range Turns(c, hosts) {
		s := plan.Stage{Gate: plan.Task{
			Host: c.ControlPlane().Name, Phase: RollingPhase, Part: "settled-" + turn[0].Name, Kind: plan.Settle, Steps: step.List{
				apistep.Ready{As: c.AsAdmin(), Path: "/readyz", Timeout: rollingTimeout},
				apistep.Settled{As: c.AsAdmin(), Before: r.Levels, Timeout: rollingTimeout},
			},
		}}
		for _, h := range turn {
			s.Tasks = append(s.Tasks, r.turn(c, h)...)
		}
		stages = append(stages, s)
	}
	return plan.Plan{Cluster: c.Cluster()}.InStages(stages)
}

// rollingTimeout is how long a host or the cluster may take to serve again.
const rollingTimeout = 6 * time.Minute

// Turns returns the hosts that are changed at the same time, in their order.
func Turns(c phases.Cluster, hosts []inventory.Host) [][]inventory.Host {
	var all [][]inventory.Host
	var workers []inventory.Host
	for _, h := range hosts {
		if isServer(h) {
			all = append(all, []inventory.Host{h})
		} else {
			workers = append(workers, h)
		}
	}
	var lane []plan.LaneHost
	for _, h := range c.Hosts {
		if !isServer(h) {
			lane = append(lane, plan.LaneHost{Name: h.Name, Zone: h.Zone, Rack: h.Rack, Down: slices.Contains(c.Down, h.Name)})
		}
	}
	slots := plan.Share(workersDown, lane)
	for len(workers) > 0 {
		var turn, rest []inventory.Host
		for _, h := range workers {
			if hasSlot(slots, turn, h) {
				turn = append(turn, h)
			} else {
				rest = append(rest, h)
			}
		}
		all, workers = append(all, turn), rest
	}
	return all
}

func isServer(h inventory.Host) bool { return h.Has(inventory.ControlPlane) || h.Has(inventory.Etcd) }

// hasSlot reports whether a worker can be down together with those of a turn, and with the workers that
// are down already. One always can.
func hasSlot(slots plan.Slots, turn []inventory.Host, h inventory.Host) bool {
	free := func(limit int, hosts []string) bool {
		down := 0
		for _, name := range slots.Down {
			if hosts == nil || slices.Contains(hosts, name) {
				down++
			}
		}
		busy := 0
		for _, other := range turn {
			if hosts == nil || slices.Contains(hosts, other.Name) {
				busy++
			}
		}
		return busy < max(1, limit-down)
	}
	for _, z := range slots.Zones {
		isIn := slices.Contains(z.Hosts, h.Name)
		if isIn && !free(z.Max, z.Hosts) || z.Alone && len(turn) > 0 && isIn != slices.Contains(z.Hosts, turn[0].Name) {
			return false
		}
	}
	return free(slots.Max, nil)
}

// turn returns what happens to one host, one task after the other.
func (r Rolling) turn(c phases.Cluster, h inventory.Host) []plan.Task {
	by, drained := without(c, h), slices.Contains(r.Drained, h.Name)
	var tasks []plan.Task
	here := func(part string, kind plan.TaskKind, steps ...step.Step) {
		tasks = append(tasks, plan.Task{Host: h.Name, Part: part, Kind: kind, Steps: steps})
	}
	if drained {
		tasks = append(tasks, leave.DrainNode(by, h, r.Drain, false))
	}
	if h.Has(inventory.Etcd) && (r.Reboot || !r.Harmless) {
		here("etcd", plan.Quorum, etcdstep.QuorumWithout{Member: h.Name, Timeout: rollingTimeout}, etcdstep.NotLeader{Member: h.Name})
	}
	if len(r.Command) > 0 {
		here("command", plan.Command, hoststep.Command{Argv: r.Command, Run: r.Run})
	}
	if r.Reboot {
		here("reboot", plan.Reboot, hoststep.Reboot{Run: r.Run, IfRequired: r.IfRequired})
	}
	here("serves", plan.Serves, serving(c, h)...)
	if drained {
		tasks = append(tasks, leave.EndMaintenance(by, h)...)
	}
	for i := range tasks {
		tasks[i].Phase = RollingPhase
		if i > 0 {
			tasks[i].Needs = []plan.ID{tasks[i-1].ID()}
		}
	}
	return tasks
}

// without returns the cluster without a host, so that no task about the host depends on the API server
// there. If no other one serves, it returns the whole cluster.
func without(c phases.Cluster, h inventory.Host) phases.Cluster {
	rest := c
	rest.Hosts = slices.DeleteFunc(slices.Clone(c.Hosts), func(other inventory.Host) bool { return other.Name == h.Name })
	if slices.ContainsFunc(rest.ControlPlanes(), func(other inventory.Host) bool { return c.Facts[other.Name].Serves }) {
		return rest
	}
	return c
}

// serving returns the conditions for a host that works.
func serving(c phases.Cluster, h inventory.Host) step.List {
	steps := step.List{hoststep.Running{Units: units.Units(units.On(c.Inventory, h)), Timeout: rollingTimeout}}
	if h.Has(inventory.Etcd) {
		steps = append(steps, etcd.Healthy())
	}
	if h.Has(inventory.ControlPlane) {
		steps = append(steps, apistep.Ready{As: c.AsAdmin(), Path: "/readyz", Timeout: rollingTimeout})
	}
	if h.IsNode() {
		steps = append(steps,
			// A kubelet that fails at each start is active for a moment each time.
			apistep.Answers{URL: fmt.Sprintf("http://127.0.0.1:%d/healthz", units.KubeletHealthPort), Timeout: rollingTimeout},
			apistep.NodeReady{As: c.AsKubelet(), Node: h.Name, Condition: "Ready", ThisBoot: true, Timeout: rollingTimeout},
		)
	}
	return steps
}
