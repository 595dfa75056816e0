// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"slices"

	"github.com/muster-project/muster/internal/catalogue"
)

// HasIngress reports whether pods of the add-on ingress run on a host: on the nodes that its option
// selects, otherwise on those where ordinary pods run.
func (i Inventory) HasIngress(h Host) bool {
	ingress, on := i.Addon(catalogue.Ingress)
	selected := catalogue.Labels(ingress.Options[catalogue.NodeSelector])
	if len(selected) == 0 {
		return on && h.Has(Worker) && !slices.ContainsFunc(h.Taints, func(t Taint) bool { return t.Effect != "PreferNoSchedule" })
	}
	labels := h.NodeLabels()
	for key, want := range selected {
		if has, ok := labels[key]; !ok || has != want {
			return false
		}
	}
	return on && h.IsNode()
}

// checkIngress reports what would be without an ingress, or without Services, and no error later.
func checkIngress(r *reader, f file) {
	ingress, on := f.inv.Addon(catalogue.Ingress)
	if !on {
		return
	}
	isHost := func(h hostText) bool { return f.inv.HasIngress(h.Host) }
	switch {
	case slices.ContainsFunc(f.hosts, isHost) || !r.clean("hosts"):
	case len(ingress.Options[catalogue.NodeSelector]) > 0:
		r.fault("addons.ingress.nodeSelector", "add them to the labels of hosts in this file", "no node has these labels")
	default:
		r.fault("addons", "give a host the role worker, or choose nodes by the option nodeSelector", "no worker without taints could run ingress")
	}
	// kube-proxy adds the addresses of all Services to a device of the host, and a host port is that of all
	// addresses of the host.
	if f.inv.Network.KubeProxyMode == IPVS {
		r.fault("network.kubeProxyMode", "use another mode", "with %s, the add-on ingress would answer for all Services with ports 80 and 443", IPVS)
	}
}
