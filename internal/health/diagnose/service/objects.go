// SPDX-License-Identifier: Apache-2.0

package service

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/kube"
)

// Service has the used fields of a Service.
type Service struct {
	Metadata kube.Meta
	Spec     struct {
		Type, ExternalName, ClusterIP                string
		ClusterIPs                                   []string
		Selector                                     map[string]string
		Ports                                        []Port
		InternalTrafficPolicy, ExternalTrafficPolicy string
		PublishNotReadyAddresses                     bool
	}
	Status struct {
		LoadBalancer struct {
			Ingress []struct{ IP, Hostname string }
		}
	}
}

// Port is a port of a Service.
type Port struct {
	Name, Protocol string
	Port, NodePort uint16
	TargetPort     TargetPort
}

// TargetPort is a number, or the name of a container's port.
type TargetPort string

// UnmarshalJSON accepts a number and a string.
func (t *TargetPort) UnmarshalJSON(data []byte) error {
	if text := string(data); text != "null" {
		*t = TargetPort(strings.Trim(text, `"`))
	}
	return nil
}

// named reports whether the port is that of a container with this name.
func (t TargetPort) named() bool { return strings.Trim(string(t), "0123456789") != "" }

// String returns the port as kubectl prints it.
func (p Port) String() string { return fmt.Sprintf("%d/%s", p.Port, cmp.Or(p.Protocol, "TCP")) }

func (p Port) network() string { return strings.ToLower(cmp.Or(p.Protocol, "TCP")) }

// headless reports whether clients get the addresses of the pods instead of one of the Service.
func (s Service) headless() bool { return s.Spec.ClusterIP == "None" }

// alias reports whether the Service is only another name.
func (s Service) alias() bool { return s.Spec.Type == "ExternalName" }

// otherProxy returns the program that serves it instead of the nodes' proxies (KEP 2447).
func (s Service) otherProxy() string {
	return s.Metadata.Labels["service.kubernetes.io/service-proxy-name"]
}

func (s Service) addresses() []netip.Addr {
	var all []netip.Addr
	for _, text := range append(slices.Clone(s.Spec.ClusterIPs), s.Spec.ClusterIP) {
		if a, err := netip.ParseAddr(text); err == nil && !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

// selector returns the labels of the pods, as kubectl takes them.
func (s Service) selector() string { return labels(s.Spec.Selector) }

func labels(all map[string]string) string {
	var list []string
	for name, value := range all {
		list = append(list, name+"="+value)
	}
	slices.Sort(list)
	return strings.Join(list, ",")
}

// Slice has the used fields of an EndpointSlice.
type Slice struct {
	Metadata  kube.Meta
	Ports     []SlicePort
	Endpoints []SliceEndpoint
}

// SlicePort is a port that all endpoints of a slice have.
type SlicePort struct {
	Name, Protocol string
	Port           uint16
}

// SliceEndpoint is a pod of a slice. No value of a condition means that it is ready, and does
// not end.
type SliceEndpoint struct {
	Addresses  []string
	Conditions struct{ Ready, Serving, Terminating *bool }
	NodeName   string
	TargetRef  struct{ Kind, Name, UID string }
}

// endpoint is one address and port of a slice.
type endpoint struct {
	at                          netip.AddrPort
	port                        SlicePort
	pod, uid, node              string
	ready, serving, terminating bool
}

// String names the pod, if it is one, and the address.
func (e endpoint) String() string {
	at := e.at.String()
	if e.at.Port() == 0 {
		at = e.at.Addr().String()
	}
	if e.pod == "" {
		return at
	}
	return fmt.Sprintf("%s (%s)", e.pod, at)
}

// endpoints returns those of all slices, sorted by address. A slice has no port if the Service is
// headless and has none, or if no container has the port that the Service names: port 0 stands for
// that.
func endpoints(all []Slice) []endpoint {
	var list []endpoint
	for _, s := range all {
		ports := s.Ports
		if len(ports) == 0 {
			ports = []SlicePort{{}}
		}
		for _, e := range s.Endpoints {
			ready := e.Conditions.Ready == nil || *e.Conditions.Ready
			serving := ready
			if e.Conditions.Serving != nil {
				serving = *e.Conditions.Serving
			}
			terminating := e.Conditions.Terminating != nil && *e.Conditions.Terminating
			for _, text := range e.Addresses {
				a, err := netip.ParseAddr(text)
				if err != nil {
					continue // a name
				}
				for _, p := range ports {
					list = append(list, endpoint{
						netip.AddrPortFrom(a, p.Port), p, e.TargetRef.Name, e.TargetRef.UID, e.NodeName, ready, serving, terminating,
					})
				}
			}
		}
	}
	slices.SortFunc(list, func(a, b endpoint) int { return a.at.Compare(b.at) })
	return list
}

// used returns the endpoints that get connections: those that are ready, and if there are none,
// those that still serve until they end (KEP 1669).
func used(all []endpoint) []endpoint {
	ready := slices.DeleteFunc(slices.Clone(all), func(e endpoint) bool { return !e.ready })
	if len(ready) > 0 {
		return ready
	}
	return slices.DeleteFunc(slices.Clone(all), func(e endpoint) bool { return !e.serving || !e.terminating })
}
