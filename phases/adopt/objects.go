// SPDX-License-Identifier: Apache-2.0

package adopt

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step/adoptstep"
)

// Objects are what the checks need of the API of a kubeadm cluster.
type Objects struct {
	Nodes      []Node
	Pods       []Pod
	Services   []Service
	DaemonSets []adoptstep.DaemonSet
	// ConfigMaps has the data of those of kubeadm, kube-proxy, CoreDNS and flannel, by name.
	ConfigMaps map[string]map[string]string
}

// Node is the part of a Node that the checks read.
type Node struct {
	Metadata kube.Meta
	Spec     struct {
		Taints   []struct{ Key string }
		PodCIDRs []netip.Prefix
	}
	Status struct {
		Addresses   []struct{ Type, Address string }
		Allocatable Resources
		Conditions  kube.Conditions
		NodeInfo    struct{ KubeletVersion, ContainerRuntimeVersion string }
	}
}

// Resources are those that muster reserves for the host.
type Resources struct{ CPU, Memory resource.Quantity }

// Pod is the part of a Pod that the checks read.
type Pod struct {
	Spec struct {
		NodeName    string
		HostNetwork bool
		Containers  []struct {
			Resources struct{ Requests Resources }
		}
	}
	Status struct{ PodIPs []struct{ IP netip.Addr } }
}

// Service is the part of a Service that the checks read.
type Service struct {
	Metadata kube.Meta
	Spec     struct {
		ClusterIP   string
		ExternalIPs []string
	}
}

// Names of ConfigMaps.
const (
	kubeadmConfig = "kubeadm-config"
	proxyConfig   = "kube-proxy"
	dnsConfig     = "coredns"
	flannelConfig = "kube-flannel-cfg"
)

// Read lists the objects. get returns what an API server has at a path.
func Read(get func(path string) ([]byte, error)) (*Objects, error) {
	o := &Objects{ConfigMaps: make(map[string]map[string]string)}
	var sets []struct{ Metadata adoptstep.DaemonSet }
	err := errors.Join(
		list(get, kube.Nodes, "", &o.Nodes), list(get, kube.Services, "", &o.Services), list(get, kube.DaemonSets, "", &sets),
		list(get, kube.Pods, kube.Unfinished, &o.Pods),
	)
	configs := []kube.Meta{{Namespace: kube.System, Name: kubeadmConfig}, {Namespace: kube.System, Name: proxyConfig}, {Namespace: kube.System, Name: dnsConfig}}
	for _, set := range sets {
		o.DaemonSets = append(o.DaemonSets, set.Metadata)
		if slices.Contains(flannelSets(), set.Metadata) {
			configs = append(configs, kube.Meta{Namespace: set.Metadata.Namespace, Name: flannelConfig})
		}
	}
	for _, m := range configs {
		var found []struct{ Data map[string]string }
		if err == nil {
			err = list(get, kube.In(kube.ConfigMaps, m.Namespace), "metadata.name="+m.Name, &found)
		}
		if len(found) > 0 {
			o.ConfigMaps[m.Name] = found[0].Data
		}
	}
	return o, err
}

func list[T any](get kube.Get, path, selector string, into *[]T) (err error) {
	if *into, err = kube.List[T](get, kube.Where(path, selector)); err != nil {
		return fmt.Errorf("list %s: %w", path, err)
	}
	return nil
}
