// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
)

// podNetwork finds what the backend of the pod network needs and the host does not have.
func podNetwork(s subject) string {
	if !s.host.IsNode() {
		return ""
	}
	switch s.inventory.Network.Backend {
	case inventory.WireGuard:
		return unless(s.facts.Features["wireguard"], "the kernel has no wireguard")
	case inventory.HostGateway:
		if s.facts.DropsPods {
			return podAddressesDropped + ", and host-gw never encapsulates them"
		}
		if s.facts.Encapsulates {
			return "at the install " + facts.EncapsulationFile + " has recorded that " + podAddressesDropped + "; if it no longer does, delete that file"
		}
		return apart(s)
	}
	if n := s.inventory.Network; s.facts.DropsPods && n.AutoEncapsulation && n.Encapsulation != inventory.Always {
		return podAddressesDropped + ", and the cluster was installed without encapsulation: " + encapsulate
	}
	return ""
}

const (
	podAddressesDropped = "the network drops packets with pods' addresses"
	encapsulate         = "write network: {encapsulation: always}, and run `muster apply`"
)

// withEncapsulation has the record of an encapsulation that muster has chosen precede the mark of a host: the choice
// is not made again for a cluster that has a marked host.
func withEncapsulation(n inventory.Network, mark step.File) step.List {
	if !n.AutoEncapsulation || n.Encapsulation != inventory.Always {
		return step.List{mark}
	}
	return step.List{step.File{Path: facts.EncapsulationFile, Mode: 0o644, Data: inventory.Always + "\n"}, mark}
}

// apart lists the other nodes that this host reaches only through a router.
func apart(s subject) string {
	var found []string
	total := 0
	for _, own := range s.host.Addresses() {
		link := s.facts.Links[own.String()]
		if link == "" { // the check "address" reports it
			continue
		}
		var subnets []netip.Prefix
		for _, r := range s.facts.Routes {
			if r.Via == "" && r.Device == link {
				subnets = append(subnets, r.To)
			}
		}
		far := unreached(s, own.Is4(), subnets)
		total += far.total
		if !within(subnets, own) {
			total-- // the host itself
		}
		for _, other := range far.first {
			if other.name != s.host.Name {
				found = append(found, fmt.Sprintf("%s (%s) is in no subnet of %s", other.name, other.address, link))
			}
		}
	}
	return someOf(found, total)
}

// nodeSample is the beginning of a list of nodes, with enough for a finding if one of them is left out.
type nodeSample struct {
	first []nodeAddress
	total int
}

type nodeAddress struct {
	name    string
	address netip.Addr
}

// unreached returns the nodes whose address of a family is in none of the subnets.
func unreached(s subject, is4 bool, subnets []netip.Prefix) nodeSample {
	key := fmt.Sprint(is4, subnets)
	far, known := s.scans.unreached[key]
	if known {
		return far
	}
	for _, h := range s.inventory.Hosts {
		addresses := h.Addresses()
		i := slices.IndexFunc(addresses, func(a netip.Addr) bool { return a.Is4() == is4 })
		if i < 0 || !h.IsNode() || within(subnets, addresses[i]) {
			continue
		}
		far.total++
		if len(far.first) <= maxEvidence {
			far.first = append(far.first, nodeAddress{h.Name, addresses[i]})
		}
	}
	s.scans.unreached[key] = far
	return far
}

func within(subnets []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(subnets, func(p netip.Prefix) bool { return p.Contains(a) })
}

// ebpf finds what networks that are based on eBPF lack on the host. muster does not know which
// kind the cluster's own network is.
func ebpf(s subject) string {
	if s.inventory.Network.CNI != inventory.CustomCNI || !s.host.IsNode() {
		return ""
	}
	var found []string
	if olderKernel(s, ciliumKernel) && !strings.Contains(s.facts.Kernel, ".el8") { // which has the features of newer ones
		found = append(found, "Linux "+s.facts.Kernel)
	}
	if len(s.facts.NoBPF) > 0 {
		found = append(found, join("a kernel without", s.facts.NoBPF))
	}
	if !s.facts.Features["bpffs"] {
		found = append(found, "/sys/fs/bpf is not mounted")
	}
	return strings.Join(found, "; ")
}

// ciliumKernel is the oldest kernel for Cilium 1.18 and newer, except for RHEL 8.10
// (https://docs.cilium.io/en/stable/operations/system_requirements/).
const ciliumKernel = "5.10"

// cniFiles returns what containerd would use instead of the cluster's pod network. On a host of a cluster
// they are those of its own pods.
func cniFiles(s subject) []string {
	switch {
	case s.facts.Cluster != "" || !s.host.IsNode():
		return nil
	case s.inventory.Network.CNI == inventory.CustomCNI:
		return s.facts.CustomCNI
	}
	return s.facts.PrecedingCNI()
}

// leftChains returns the chains of other networks and proxies. On a host of this cluster they
// may be those of its own.
func leftChains(s subject) []string {
	return slices.DeleteFunc(slices.Clone(s.facts.Firewall.Left), func(chain string) bool {
		if chain == "KUBE-SERVICES" {
			return ours(s) && s.inventory.Network.Proxy == inventory.KubeProxy
		}
		return ours(s) && s.inventory.Network.CNI == inventory.CustomCNI
	})
}
