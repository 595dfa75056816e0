// SPDX-License-Identifier: Apache-2.0

package leave

import (
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
)

// MaintenancePhase is the name of the phase of tasks for maintenance.
const MaintenancePhase = "maintenance"

// returnTimeout is how long a machine may take to start and be Ready.
const returnTimeout = 6 * time.Minute

// BeginMaintenance prepares a host to be turned off: its pods move to other nodes, and
// leadership of etcd to another member. c may lack the host, so that no task depends
// on the API server there.
func BeginMaintenance(c phases.Cluster, h inventory.Host, d Drain) []plan.Task {
	var tasks []plan.Task
	var drained []plan.ID
	if h.IsNode() {
		drain := DrainNode(c, h, d, false)
		tasks, drained = append(tasks, drain), []plan.ID{drain.ID()}
	}
	if h.Has(inventory.Etcd) {
		tasks = append(tasks, plan.Task{
			Host: h.Name, Phase: MaintenancePhase, Steps: step.List{etcdstep.NotLeader{Member: h.Name}}, Needs: drained,
		})
	}
	return tasks
}

// DrainNode keeps new pods off a host and evicts the others. temporary is that of step.Cordon;
// pods then stay until another node can take them.
func DrainNode(c phases.Cluster, h inventory.Host, d Drain, temporary bool) plan.Task {
	as := c.AsAdmin()
	return plan.Task{Host: c.ControlPlane().Name, For: h.Name, Phase: MaintenancePhase, Part: "drain-" + h.Name, Kind: plan.Drain, Steps: step.List{
		apistep.Cordon{As: as, Node: h.Name, On: true, Temporary: temporary},
		apistep.Drain{As: as, Node: h.Name, Timeout: d.Timeout, DeleteLocalData: d.DeleteLocalData, DeleteUnmanaged: d.DeleteUnmanaged, Elsewhere: temporary},
	}}
}

// TakeOutOfService has the pods of a machine that is off start elsewhere, with their
// volumes.
func TakeOutOfService(c phases.Cluster, h inventory.Host) []plan.Task {
	if !h.IsNode() {
		return nil
	}
	return []plan.Task{{Host: c.ControlPlane().Name, For: h.Name, Phase: MaintenancePhase, Part: "off-" + h.Name, Steps: outOfService(c.AsAdmin(), h.Name)}}
}

// outOfService are the steps for a machine that is off.
func outOfService(as kube.Credentials, node string) step.List {
	return step.List{
		apistep.OutOfService{As: as, Node: node, On: true, Timeout: nodeTimeout},
		apistep.VolumesDetached{As: as, Node: node, Timeout: nodeTimeout},
	}
}

// EndMaintenance waits until a host is Ready, and lets pods start there again.
func EndMaintenance(c phases.Cluster, h inventory.Host) []plan.Task {
	if !h.IsNode() {
		return nil
	}
	as := c.AsAdmin()
	return []plan.Task{{Host: c.ControlPlane().Name, For: h.Name, Phase: MaintenancePhase, Part: "return-" + h.Name, Kind: plan.Return, Steps: step.List{
		apistep.OutOfService{As: as, Node: h.Name},
		apistep.NodeReady{As: as, Node: h.Name, Condition: "Ready", Timeout: returnTimeout},
		apistep.Cordon{As: as, Node: h.Name},
	}}}
}
