// SPDX-License-Identifier: Apache-2.0

// Package underlay gives pods addresses of the machines' own network.
//
// [Allocator] runs on control planes, and assigns addresses to pods: each is an IPAddress
// object in the API, whose name is the address. [Plugin] is the CNI plugin that configures
// them in the pod, after the plugins of the pod network have connected it to the host. The
// host answers ARP and ND for its pods, and routes their packets ([Uplink]), so that
// Services, policies and host ports apply to them as to any other pod.
package underlay

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/muster-project/muster/inventory"
)

// annotations of a pod that this package uses.
type annotations struct {
	// Network is that of the pod, whatever its namespace: inventory.Flannel or inventory.UnderlayCNI.
	Network string `json:"muster-project.github.io/network,omitempty"`
	// Fixed is "true" for pods that keep their address as long as their StatefulSet exists.
	Fixed string `json:"muster-project.github.io/fixed-address,omitempty"`
	// Source is set by the kubelet, and is not "api" for static pods. The API has other UIDs for them.
	Source string `json:"kubernetes.io/config.source,omitempty"`
}

// wants reports whether a pod gets addresses of the machines' network.
func wants(namespaces []string, namespace string, a annotations) (bool, error) {
	if namespace == "" || a.Source != "" && a.Source != "api" {
		return false, nil
	}
	switch a.Network {
	case inventory.UnderlayCNI:
		return true, nil
	case inventory.Flannel:
		return false, nil
	case "":
		return slices.Contains(namespaces, namespace) || namespace != "kube-system" && slices.Contains(namespaces, inventory.AnyNamespace), nil
	default:
		return false, fmt.Errorf("annotation muster-project.github.io/network of the pod: %q is not a known network: write %s or %s", a.Network, inventory.UnderlayCNI, inventory.Flannel)
	}
}

// family tells IPv4 from IPv6 addresses.
type family bool

const (
	ipv4 family = true
	ipv6 family = false
)

func familyOf(a netip.Addr) family { return family(a.Is4()) }

func (f family) String() string {
	if f == ipv4 {
		return "IPv4"
	}
	return "IPv6"
}

// families returns those of the ranges, IPv4 first.
func families(ranges []inventory.AddressRange) []family {
	return slices.DeleteFunc([]family{ipv4, ipv6}, func(f family) bool {
		return !slices.ContainsFunc(ranges, func(r inventory.AddressRange) bool { return familyOf(r.First) == f })
	})
}
