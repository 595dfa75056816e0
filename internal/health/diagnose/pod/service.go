// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/kube"
)

var (
	servicesPath = kube.In(kube.Services, kube.System)
	slicesPath   = kube.In(kube.EndpointSlices, kube.System)
)

// testLabel is that of all objects for tests.
const testLabel = kube.TestLabel

// Service is a Service in the API whose endpoints are test pods.
type Service struct {
	client
	name string
	// slices are the names of its EndpointSlices.
	slices []string
}

// CreateService creates a Service for test pods. Close deletes it, and what there is of it after an error.
func CreateService(ctx context.Context, h *host.Host, as kube.Credentials, spec connectivity.ServiceSpec) (*Service, connectivity.Service, error) {
	s := &Service{client: client{h, as}, name: NewName()}
	created, err := s.create(ctx, spec)
	return s, created, err
}

// Name returns the name of the Service in namespace kube-system.
func (s *Service) Name() string { return s.name }

func (s *Service) create(ctx context.Context, wanted connectivity.ServiceSpec) (connectivity.Service, error) {
	if err := s.sweep(ctx, servicesPath); err != nil {
		return connectivity.Service{}, fmt.Errorf("delete what an earlier test left: %w", err)
	}
	if wanted.ForDNS {
		return s.createForDNS(ctx)
	}
	ports := []port{{"echo", "TCP", connectivity.EchoPort}, {"discard", "TCP", connectivity.DiscardPort}}
	service := serviceObject{Type: kube.Type{APIVersion: "v1", Kind: "Service"}, Metadata: s.meta(s.name)}
	service.Spec.Type, service.Spec.IPFamilyPolicy, service.Spec.Ports = "NodePort", "PreferDualStack", ports
	if wanted.Headless {
		service.Spec.Type, service.Spec.ClusterIP = "ClusterIP", "None"
	}
	answer, err := s.post(ctx, servicesPath, service)
	if err != nil {
		return connectivity.Service{}, err
	}
	created, uid, err := readService(answer)
	if err != nil {
		return connectivity.Service{}, err
	}
	owner := kube.Owner{APIVersion: "v1", Kind: "Service", Name: s.name, UID: uid}
	for kind, list := range byFamily(wanted) {
		name := s.name + "-" + strings.ToLower(kind)
		meta := s.meta(name)
		meta.OwnerReferences = []kube.Owner{owner}
		s.slices = append(s.slices, name)
		slice := sliceObject{kube.Type{APIVersion: "discovery.k8s.io/v1", Kind: "EndpointSlice"}, meta, kind, list, ports}
		if _, err := s.post(ctx, slicesPath, slice); err != nil {
			return connectivity.Service{}, err
		}
	}
	return created, nil
}

// readService returns a Service with its UID from the API server's answer.
func readService(answer []byte) (s connectivity.Service, uid string, err error) {
	var created struct {
		Metadata kube.Meta
		Spec     struct {
			ClusterIPs []string // "None" if it is headless
			Ports      []struct{ Port, NodePort uint16 }
		}
	}
	if err := json.Unmarshal(answer, &created); err != nil || len(created.Spec.Ports) != 2 {
		return s, "", errors.Join(errors.New("the API server has returned another Service than the requested one"), err)
	}
	s.Name = created.Metadata.Name
	for _, text := range created.Spec.ClusterIPs {
		if a, err := netip.ParseAddr(text); err == nil {
			s.Addresses = append(s.Addresses, a)
		}
	}
	for _, p := range created.Spec.Ports {
		if p.Port == connectivity.EchoPort {
			s.NodePort = p.NodePort
		} else {
			s.DiscardNodePort = p.NodePort
		}
	}
	return s, created.Metadata.UID, nil
}

type serviceObject struct {
	kube.Type
	Metadata kube.Meta `json:"metadata"`
	Spec     struct {
		Type           string `json:"type"`
		IPFamilyPolicy string `json:"ipFamilyPolicy"`
		ClusterIP      string `json:"clusterIP,omitempty"`
		Ports          []port `json:"ports"`
	} `json:"spec"`
}

type sliceObject struct {
	kube.Type
	Metadata    kube.Meta  `json:"metadata"`
	AddressType string     `json:"addressType"`
	Endpoints   []endpoint `json:"endpoints"`
	Ports       []port     `json:"ports"`
}

type port struct {
	Name     string `json:"name"`
	Protocol string `json:"protocol"`
	Port     uint16 `json:"port"`
}

// endpoint is an entry of an EndpointSlice.
type endpoint struct {
	Addresses  []netip.Addr    `json:"addresses"`
	Conditions map[string]bool `json:"conditions"`
	NodeName   string          `json:"nodeName,omitempty"`
}

// byFamily returns endpoints by the address type of their slice.
func byFamily(spec connectivity.ServiceSpec) map[string][]endpoint {
	all := map[string][]endpoint{}
	for _, a := range spec.Endpoints {
		kind := "IPv6"
		if a.Is4() {
			kind = "IPv4"
		}
		all[kind] = append(all[kind], endpoint{Addresses: []netip.Addr{a}, Conditions: map[string]bool{"ready": true}, NodeName: spec.Nodes[a]})
	}
	return all
}

func (s *Service) meta(name string) kube.Meta {
	return kube.Meta{Name: name, Labels: map[string]string{
		testLabel: "true", "kubernetes.io/service-name": s.name, "endpointslice.kubernetes.io/managed-by": "muster",
	}}
}

func (s *Service) post(ctx context.Context, path string, object any) ([]byte, error) {
	body, err := json.Marshal(object)
	if err != nil {
		return nil, err
	}
	answer, err := s.host.API.Call(ctx, s.as, kube.Call{Method: http.MethodPost, Path: path, ContentType: "application/json", Body: body})
	if err != nil {
		return nil, fmt.Errorf("create an object at %s: %w", path, err)
	}
	return answer, nil
}

// Close deletes the Service and its slices, even if ctx has ended.
func (s *Service) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTime)
	defer cancel()
	errs := []error{s.remove(ctx, servicesPath+"/"+s.name)}
	for _, name := range s.slices {
		errs = append(errs, s.remove(ctx, slicesPath+"/"+name))
	}
	return errors.Join(errs...)
}
