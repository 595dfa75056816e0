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
func CreateService(ctx context.Context, h *host.Host, as host.Credentials, spec connectivity.ServiceSpec) (*Service, connectivity.Service, error) {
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
	ports := []any{
		map[string]any{"name": "echo", "protocol": "TCP", "port": connectivity.EchoPort},
		map[string]any{"name": "discard", "protocol": "TCP", "port": connectivity.DiscardPort},
	}
	spec := map[string]any{"type": "NodePort", "ipFamilyPolicy": "PreferDualStack", "ports": ports}
	if wanted.Headless {
		spec["type"], spec["clusterIP"] = "ClusterIP", "None"
	}
	answer, err := s.post(ctx, servicesPath, map[string]any{"apiVersion": "v1", "kind": "Service", "metadata": s.meta(s.name), "spec": spec})
	if err != nil {
		return connectivity.Service{}, err
	}
	created, uid, err := readService(answer)
	if err != nil {
		return connectivity.Service{}, err
	}
	owner := map[string]any{"apiVersion": "v1", "kind": "Service", "name": s.name, "uid": uid}
	for kind, list := range byFamily(wanted) {
		name := s.name + "-" + strings.ToLower(kind)
		meta := s.meta(name)
		meta["ownerReferences"] = []any{owner}
		s.slices = append(s.slices, name)
		if _, err := s.post(ctx, slicesPath, map[string]any{
			"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": meta, "addressType": kind, "endpoints": list, "ports": ports,
		}); err != nil {
			return connectivity.Service{}, err
		}
	}
	return created, nil
}

// readService returns a Service with its UID from the API server's answer.
func readService(answer []byte) (s connectivity.Service, uid string, err error) {
	var created struct {
		Metadata struct{ Name, UID string }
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

func (s *Service) meta(name string) map[string]any {
	return map[string]any{"name": name, "labels": map[string]string{
		testLabel: "true", "kubernetes.io/service-name": s.name, "endpointslice.kubernetes.io/managed-by": "muster",
	}}
}

func (s *Service) post(ctx context.Context, path string, object any) ([]byte, error) {
	body, err := json.Marshal(object)
	if err != nil {
		return nil, err
	}
	answer, err := s.host.API.Call(ctx, s.as, host.Call{Method: http.MethodPost, Path: path, ContentType: "application/json", Body: body})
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
