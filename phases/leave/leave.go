// SPDX-License-Identifier: Apache-2.0

package leave

import (
	"slices"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the name of the tasks' phase.
const Phase = "reset"

// Reset returns a host to what it was before the install.
func Reset(host string) plan.Task {
	return plan.Task{Host: host, Phase: Phase, Steps: Steps()}
}

// Stop ends all services and pods of a host, and keeps them from starting at boot. Its data
// stay, and an install starts it again.
func Stop(host string) plan.Task {
	steps := slices.DeleteFunc(Steps(), func(s step.Step) bool {
		switch s.(type) {
		case step.StopUnits, step.EndProcesses:
			return false
		}
		return true
	})
	return plan.Task{Host: host, Phase: Phase, Part: "stop", Steps: steps}
}

// StopPods ends the kubelet of a node and its pods, as a power cut would.
func StopPods(host string) plan.Task {
	steps := step.List{hoststep.Stopped{Unit: templates.KubeletService}, step.EndProcesses{Groups: []string{units.KubeletGroup}}}
	return plan.Task{Host: host, Phase: Phase, Part: "pods", Steps: steps}
}

// StopServers ends everything on a control plane that writes to etcd, which goes on.
func StopServers(host string) plan.Task {
	return plan.Task{Host: host, Phase: Phase, Part: "servers", Steps: stopServers()}
}

// otherNetworks are devices of Cilium and Calico, which have no service of muster's.
var otherNetworks = []string{"cilium_host", "cilium_vxlan", "cilium_geneve", "cilium_wg0", "vxlan.calico", "vxlan-v6.calico", "wireguard.cali", "wg-v6.cali"}

// Steps reset one host. They are the same for every role, as a host may have had
// others before. The journal knows which of them have anything to do. Services go in
// the reverse order of their start: pods end before what runs them.
func Steps() step.List {
	var left units.Kernel
	left.Links = slices.Clone(otherNetworks)
	var cleanups step.List
	for _, s := range slices.Backward(units.All()) {
		left.Groups = append(left.Groups, s.Kernel.Groups...)
		left.Mounts = append(left.Mounts, s.Kernel.Mounts...)
		left.Links = append(left.Links, s.Kernel.Links...)
		left.Tables = append(left.Tables, s.Kernel.Tables...)
		if len(s.Kernel.Cleanup) > 0 {
			cleanups = append(cleanups, step.CleanUp{Argv: s.Kernel.Cleanup, For: s.Kernel.CleanupFor})
		}
	}
	return slices.Concat(
		step.List{step.StopUnits{}, step.EndProcesses{Groups: left.Groups}},
		cleanups,
		step.List{
			step.Unmount{Below: left.Mounts},
			step.RemoveNetwork{Links: left.Links, Tables: left.Tables, Subnets: templates.FlannelSubnetEnv},
			step.RestoreProtections{}, step.ReplayJournal{}, step.StartFormerUnits{}, step.Compare{}, step.RemoveMuster{},
		},
	)
}

// Clear returns the steps that reset a host which the same run installs again. The journal
// stays: it still has the state before muster.
func Clear() step.List {
	var steps step.List
	for _, s := range Steps() {
		switch s.(type) {
		case step.StartFormerUnits, step.Compare, step.RemoveMuster:
		case step.ReplayJournal:
			steps = append(steps, step.ReplayJournal{Install: true})
		default:
			steps = append(steps, s)
		}
	}
	return steps
}
