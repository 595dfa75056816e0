// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// inTheWay returns the directories whose old data the cluster's programs would use on this
// host. Other directories are only evidence of an earlier installation.
func inTheWay(s subject) []facts.Data {
	var found []facts.Data
	for _, d := range s.facts.Left {
		needed := false
		switch d.Path {
		case templates.EtcdDataDir:
			needed = s.host.Has(inventory.Etcd)
		case templates.KubeletDir, facts.ContainerdDir:
			needed = s.host.IsNode()
		case templates.KubernetesDir:
			needed = true // certificates of every role
		}
		if needed {
			found = append(found, d)
		}
	}
	return found
}

func leftData(s subject) string {
	var all []string
	for _, d := range inTheWay(s) {
		text := fmt.Sprintf("%s holds %s", d.Path, strings.Join(d.Holds, ", "))
		if d.What != "" {
			text += " (" + d.What + ")"
		}
		all = append(all, text)
	}
	return strings.Join(all, "; ")
}

// others has the data directories of other installers.
var others = map[string]string{
	"/var/lib/rancher/k3s": "k3s", "/var/lib/rancher/rke2": "RKE2", "/var/lib/k0s": "k0s", "/var/snap/microk8s": "MicroK8s",
}

func leftovers(s subject) string {
	var all []string
	for _, d := range s.facts.Left {
		if name := others[d.Path]; name != "" {
			all = append(all, fmt.Sprintf("%s (%s)", name, d.Path))
		}
	}
	return strings.Join(all, ", ")
}

// podDevices are the network devices that pod networks and service proxies create. If the
// bridge cni0 has an address of another network, no pod starts. The others may have
// addresses, routes or ports that the cluster needs.
var podDevices = []string{
	"cni0", "flannel.1", "flannel-v6.1", "flannel-wg", "flannel-wg-v6", "kube-ipvs0", "nodelocaldns", "kube-bridge", "kube-dummy-if",
	"cilium_host", "cilium_net", "cilium_vxlan", "vxlan.calico", "weave", "antrea-gw0",
}

func leftDevices(s subject) []string {
	if s.facts.Cluster != "" || !s.host.IsNode() {
		return nil
	}
	var found []string
	for _, d := range s.facts.Devices {
		if slices.Contains(podDevices, d) {
			found = append(found, d)
		}
	}
	return found
}

func podLinks(s subject) string {
	var all []string
	for _, d := range leftDevices(s) {
		text := d
		for _, a := range s.facts.Addresses {
			if s.facts.Links[a] == d && !strings.HasPrefix(a, "fe80:") {
				text += " " + a
			}
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}

// dropIns lists the drop-ins that replace the program of a unit, or those that do not.
func dropIns(s subject, replace bool) string {
	var all []string
	for _, d := range s.facts.DropIns {
		if replace && len(d.Keys) > 0 {
			all = append(all, fmt.Sprintf("%s sets %s", d.Path, strings.Join(d.Keys, ", ")))
		} else if !replace && len(d.Keys) == 0 {
			all = append(all, d.Path)
		}
	}
	return strings.Join(all, "; ")
}

// twins finds hosts with the same machine-id. systemd derives the MAC addresses of network
// devices from it, so pods of two such hosts cannot reach each other.
func twins(s subject) string {
	var all []string
	for _, t := range s.twins[:min(len(s.twins), maxEvidence+1)] { // which include the host itself
		switch {
		case t.name == s.host.Name:
		case t.boot == s.facts.Boot:
			all = append(all, "it is the same machine as "+t.name)
		default:
			all = append(all, "the same machine-id as "+t.name)
		}
	}
	return someOf(all, len(s.twins)-1)
}

// hostNames returns the hosts of the inventory by the host name that is set on them.
func hostNames(inv inventory.Inventory, all map[string]facts.Facts) map[string][]string {
	byName := make(map[string][]string, len(all))
	for _, h := range inv.Hosts {
		if f, ok := all[h.Name]; ok && f.Hostname != "" {
			byName[f.Hostname] = append(byName[f.Hostname], h.Name)
		}
	}
	return byName
}

// without returns at most maxEvidence names, without the given one.
func without(names []string, name string) []string {
	if len(names) < 2 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(names[:min(len(names), maxEvidence)]), func(n string) bool { return n == name })
}

// machine is a host with the boot ID of its kernel.
type machine struct{ name, boot string }

// machines returns the hosts by their machine-id.
func machines(inv inventory.Inventory, all map[string]facts.Facts) map[string][]machine {
	byID := make(map[string][]machine, len(all))
	for _, h := range inv.Hosts {
		if f, ok := all[h.Name]; ok && f.Machine != "" {
			byID[f.Machine] = append(byID[f.Machine], machine{h.Name, f.Boot})
		}
	}
	return byID
}

// Fixes returns, by host, the steps that move or remove what other clusters have left.
// The journal records it, and a reset restores it. Hosts that belong to a cluster get
// no steps. Neither do hosts on which other programs run, whose data may be in use:
// busy has these programs by host.
func Fixes(inv inventory.Inventory, all map[string]facts.Facts) (fixes map[string]step.List, busy map[string]string) {
	fixes, busy = make(map[string]step.List), make(map[string]string)
	for _, h := range inv.Hosts {
		f, ok := all[h.Name]
		if !ok || f.Cluster != "" || f.MarkLost {
			continue
		}
		s := subject{inventory: inv, host: h, facts: f}
		var steps step.List
		for _, d := range leftDevices(s) {
			steps = append(steps, hoststep.NoDevice{Name: d})
		}
		for _, d := range inTheWay(s) {
			if !d.Mount {
				steps = append(steps, hoststep.Aside{Path: d.Path})
			}
		}
		for _, path := range cniFiles(s) {
			steps = append(steps, step.Absent{Path: path})
		}
		for _, d := range f.DropIns {
			if len(d.Keys) > 0 {
				steps = append(steps, step.Absent{Path: d.Path})
			}
		}
		running := strings.Join(f.Foreign, ", ")
		if ports := takenPorts(s); running == "" && ports != "" {
			running = "ports " + ports
		}
		switch {
		case len(steps) > 0 && running != "":
			busy[h.Name] = running
		case len(steps) > 0:
			fixes[h.Name] = steps
		}
	}
	return fixes, busy
}
