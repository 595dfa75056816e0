// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"cmp"
	"maps"
	"slices"
)

// A Setting is one kernel parameter and the reason for its value.
type Setting struct {
	Key   string // net.ipv4.ip_forward
	Value string
	// Optional is set if some kernels do not have the parameter.
	Optional bool
	// AtLeast is set if greater values are right too.
	AtLeast bool
	Why     string
}

// Sysctl are the kernel parameters of a node.
type Sysctl struct {
	// IPv6 is set if pods have IPv6 addresses.
	IPv6 bool
	// Own are the parameters of the inventory file. They precede those of muster with AtLeast.
	Own map[string]string
	// Underlay is set if pods may have addresses of the machines' network.
	Underlay bool
}

// Settings returns the parameters.
func (s Sysctl) Settings() []Setting {
	const (
		bridged = "pods of one host communicate through a bridge, and replies must pass through IPVS; exists when br_netfilter is loaded"
		inotify = "one instance per container log and per watcher in a pod: the kernel's default of 128 is enough for about forty pods"
		kubelet = "the kubelet would set this itself, and a reset could not restore the previous value (k8s.io/component-helpers/node/util/sysctl)"
	)
	settings := []Setting{{Key: "net.ipv4.ip_forward", Value: "1", Why: "pods are routed"}}
	if s.IPv6 {
		settings = append(settings, Setting{Key: "net.ipv6.conf.all.forwarding", Value: "1", Why: "pods are routed"})
	}
	if s.Underlay {
		const moved = "pods would send packets to a neighbour directly, also after its address has moved to another host"
		settings = append(settings, Setting{Key: "net.ipv4.conf.all.send_redirects", Value: "0", Why: moved})
		if s.IPv6 {
			const proxied = "the host answers for its pods, also when it is asked directly (ip6_forward_proxy_check in the kernel's net/ipv6/ip6_output.c)"
			settings = append(settings, Setting{Key: "net.ipv6.conf.all.proxy_ndp", Value: "1", Why: proxied})
		}
	}
	settings = append(settings,
		Setting{Key: "net.bridge.bridge-nf-call-iptables", Value: "1", Optional: true, Why: bridged},
		Setting{Key: "net.bridge.bridge-nf-call-ip6tables", Value: "1", Optional: true, Why: bridged},
		Setting{Key: "fs.inotify.max_user_instances", Value: "8192", AtLeast: true, Why: inotify},
		Setting{Key: "fs.inotify.max_user_watches", Value: "524288", AtLeast: true, Why: inotify},
		Setting{Key: "vm.overcommit_memory", Value: "1", Why: kubelet},
		Setting{Key: "vm.panic_on_oom", Value: "0", Why: kubelet},
		Setting{Key: "kernel.panic", Value: "10", Why: kubelet},
		Setting{Key: "kernel.panic_on_oops", Value: "1", Why: kubelet},
		Setting{Key: "kernel.keys.root_maxkeys", Value: "1000000", Optional: true, AtLeast: true, Why: kubelet},
		Setting{Key: "kernel.keys.root_maxbytes", Value: "25000000", Optional: true, AtLeast: true, Why: kubelet},
	)
	for i, set := range settings {
		settings[i].Value = cmp.Or(s.Own[set.Key], set.Value)
	}
	return settings
}

// Others returns the parameters of the inventory file that muster itself does not need.
func (s Sysctl) Others() map[string]string {
	others := maps.Clone(s.Own)
	for _, set := range s.Settings() {
		delete(others, set.Key)
	}
	if len(others) == 0 {
		return nil
	}
	return others
}

// Render returns the sysctl.d(5) file for SysctlPath.
func (s Sysctl) Render() ([]byte, error) {
	all, others := s.Settings(), s.Others()
	for _, key := range slices.Sorted(maps.Keys(others)) {
		all = append(all, Setting{Key: key, Value: others[key], Why: "of the inventory file"})
	}
	return render("sysctl.conf.tmpl", all)
}

// A Module is one kernel module and the reason for it.
type Module struct{ Name, Why string }

// Modules are the kernel modules that a node needs. They may also be built into the
// kernel.
type Modules struct {
	NoIPVS bool // the service proxy does not use it
	// Backend is that of flannel; empty is vxlan.
	Backend string
}

// List returns the modules in the order in which they are loaded.
func (m Modules) List() []Module {
	all := []Module{{"overlay", "containerd's snapshots"}, {"br_netfilter", "pods of one host reach each other by Service"}}
	switch m.Backend {
	case "", "vxlan":
		all = append(all, Module{"vxlan", "the pod network between network segments"})
	case "wireguard":
		all = append(all, Module{"wireguard", "the pod network between hosts"})
	}
	all = append(all,
		Module{"nf_conntrack", "masquerading"},
		Module{"nf_tables", "masquerading, and refusing what no Service serves"},
	)
	if m.NoIPVS {
		return all
	}
	return append(all,
		Module{"ip_vs", "Services"},
		Module{"ip_vs_rr", "Services: round robin"},
		Module{"ip_vs_wrr", "Services: weighted round robin"},
		Module{"ip_vs_sh", "Services: source hashing"},
	)
}

// Render returns the modules-load.d(5) file for ModulesLoadPath.
func (m Modules) Render() ([]byte, error) { return render("modules.conf.tmpl", m.List()) }
