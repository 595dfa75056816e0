// SPDX-License-Identifier: Apache-2.0

// Package units lists the systemd units of a cluster: on which roles each one
// runs, the ports that it listens on, the files that it reads when it starts, and
// what it leaves on a host. The phases start units from this list, preflight checks
// their ports, `muster status` their state, and a reset removes what they left.
package units

import (
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// Service is one systemd unit.
type Service struct {
	Unit  string
	Roles []inventory.Role // it runs on hosts that have one of these
	// Wanted reports whether a cluster has the service at all; nil is always.
	Wanted func(inventory.Inventory) bool
	Ports  []Port
	// Inputs are the files that the service reads only when it starts, its program
	// among them: it is restarted when one changes. Their order is part of the hash
	// that step.Unit compares, so a new order restarts the service everywhere.
	Inputs []string
	// Data is the service's data directory where a step makes it, with mode and owner.
	Data string
	// Leaves are directories and files that the service makes by itself. A reset
	// removes them, or what is new in them if they were there before the install.
	Leaves []string
	Kernel Kernel
}

// Port is a port that a service listens on.
type Port struct {
	Network string // tcp or udp
	Number  int
	For     string // what answers there
	// From are the roles whose hosts connect to it; none is for programs of the same
	// host, and for others outside of the cluster.
	From []inventory.Role
	// Own reports whether a host that runs the service connects to no other one.
	Own bool
	// Wanted reports whether a cluster uses the port at all; nil is always.
	Wanted func(inventory.Inventory) bool
}

// Ports that other hosts' configuration names.
const (
	APIPort        = 6443
	EtcdClientPort = 2379
	EtcdPeerPort   = 2380
)

// KubeletHealthPort is where the kubelet answers /healthz, on the loopback address.
const KubeletHealthPort = 10248

// Kernel is what a service leaves in the kernel when it has ended.
type Kernel struct {
	// Groups are control groups, below /sys/fs/cgroup, whose processes outlive the
	// service.
	Groups []string
	// Mounts are the beginnings of mount points; a * stands for one directory.
	Mounts []string
	Links  []string // network devices
	Tables []string // of nftables: family and name
	// Cleanup is a command that removes what is not listed here.
	Cleanup []string
	// CleanupFor are paths of which one has to exist for Cleanup; without any it always runs.
	CleanupFor []string
}

// All returns every service, in the order in which they depend on each other.
func All() []Service {
	return []Service{
		Etcd(), Events(), APIServer(), ControllerManager(), Scheduler(), Approver(), VIP(), Addresses(), Backup(),
		Balancer(),
		Shim(), ImageGuard(), Containerd(), Kubelet(), Flanneld(), Reconciler(), Proxier(), KubeProxy(), NetworkPolicies(),
		Volumes(), VolumeController(), Signer(), Renewal(), Pools(),
	}
}

// Of returns the services of a cluster.
func Of(inv inventory.Inventory) []Service {
	all := slices.DeleteFunc(All(), func(s Service) bool { return s.Wanted != nil && !s.Wanted(inv) })
	for i := range all {
		all[i].Ports = slices.DeleteFunc(all[i].Ports, func(p Port) bool { return p.Wanted != nil && !p.Wanted(inv) })
		for k, p := range all[i].Ports {
			if p.For == "metrics" && inv.Settings.ExposeMetrics {
				all[i].Ports[k].From = nodes() // whose addresses pods have outside their network
			}
		}
	}
	return all
}

// On returns the services of a host.
func On(inv inventory.Inventory, h inventory.Host) []Service {
	return slices.DeleteFunc(Of(inv), func(s Service) bool { return !slices.ContainsFunc(s.Roles, h.Has) })
}

// Units returns the names of services' units.
func Units(all []Service) []string {
	units := make([]string, len(all))
	for i, s := range all {
		units[i] = s.Unit
	}
	return units
}

// DataDirs returns the directories in which services keep what outlives a reboot.
func DataDirs() []string {
	var dirs []string
	for _, s := range All() {
		for _, path := range append([]string{s.Data}, s.Leaves...) {
			if strings.HasPrefix(path, "/var/") {
				dirs = append(dirs, path)
			}
		}
	}
	return dirs
}

// Step returns the step that runs the service.
func (s Service) Step() step.Unit {
	return step.Unit{Name: s.Unit, Inputs: s.Inputs, Leaves: s.Leaves}
}

// program is the path of one of the cluster's programs.
func program(name string) string { return templates.BinDir + "/" + name }
