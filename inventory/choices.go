// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/inventoryfile/shape"
	"github.com/muster-project/muster/internal/text/nearest"
)

// Values of Network.Proxy.
const (
	MusterProxy = "muster"     // muster-proxier
	KubeProxy   = "kube-proxy" // that of Kubernetes
	NoProxy     = "none"       // another program, such as Cilium
)

// Values of Network.KubeProxyMode.
const (
	NFTables = "nftables"
	IPTables = "iptables"
	IPVS     = "ipvs" // deprecated by Kubernetes, which removes it in 1.43
)

// KubeProxyModes returns the modes of kube-proxy, the default one first.
func KubeProxyModes() []string { return []string{NFTables, IPTables, IPVS} }

// UsesIPVS reports whether the service proxy needs IPVS in the kernel.
func (n Network) UsesIPVS() bool {
	switch n.Proxy {
	case KubeProxy:
		return n.KubeProxyMode == IPVS
	case NoProxy:
		return false
	}
	return true
}

// Values of Inventory.Shim.
const (
	MusterShim = "muster" // one process for all pods of a node
	Runc       = "runc"   // containerd's own, one process for each pod
)

// choice binds a key that has one of some words.
func choice(to *string, what string, words ...string) binding {
	return field(to, func(r *reader, v value) string {
		s := r.text(v)
		if s == "" || slices.Contains(words, s) {
			return s
		}
		hint := "write " + alternatives(words)
		if near := nearest.One(s, words); near != "" {
			hint = "did you mean " + near + "?"
		}
		r.fault(v.path, hint, "%q is not %s", s, what)
		return *to
	}).shaped(shape.OneOf(words...))
}

func alternatives(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// checkChoices reports settings that belong to a choice that was not made.
func checkChoices(r *reader, f file) {
	checkCustom(r, f.inv.Network)
	why := map[string]string{HostGateway: HostGateway + " never encapsulates packets", WireGuard: WireGuard + " encapsulates all packets between hosts"}
	if n := f.inv.Network; n.Encapsulation != "" && why[n.Backend] != "" && n.CNI != CustomCNI {
		r.fault("network.encapsulation", "remove it: "+why[n.Backend], "only the backend %s has this setting", VXLAN)
	}
	if n := f.inv.Network; n.KubeProxyMode != "" && n.Proxy != KubeProxy && r.clean("network.proxy") {
		r.fault("network.kubeProxyMode", "remove it, or write proxy: "+KubeProxy, "kube-proxy is not the proxy of this cluster")
	}
}

// checkCustom reports settings of flannel for another network, and the reverse.
func checkCustom(r *reader, n Network) {
	if n.CNI != CustomCNI {
		if len(n.Manifests) > 0 && r.clean("network.cni") {
			r.fault("network.manifests", "write cni: "+CustomCNI+" if they replace flannel; otherwise move the key to the top of the file", "only a custom network has manifests")
		}
		return
	}
	for key, value := range map[string]string{"network.backend": n.Backend, "network.encapsulation": n.Encapsulation} {
		if value != "" {
			r.fault(key, "remove it: a custom pod network is configured in its own manifests", "only flannel has this setting")
		}
	}
}

// CanChangeCNI reports whether a running cluster can change from one value of Network.CNI to another:
// underlay only adds to flannel.
func CanChangeCNI(from, to string) bool { return from == Flannel && to == UnderlayCNI }

// InstalledLater reports whether the administrator installs the pod network after muster has
// finished. Nodes are not Ready until then.
func (n Network) InstalledLater() bool { return n.CNI == CustomCNI && len(n.Manifests) == 0 }
