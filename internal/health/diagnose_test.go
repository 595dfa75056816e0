// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/inventory"
)

// servers are hosts whose API server has the Service shop/web with one endpoint.
type servers struct {
	hosts
	dead string

	mu    sync.Mutex
	asked map[string]service.Aims
	read  map[string]bool // the hosts by which the API was read
}

func (s *servers) Reach(_ context.Context, names []string) error {
	if names[0] == s.dead {
		return errors.New("no answer within 15s")
	}
	return nil
}

func (s *servers) Get(_ context.Context, name string, _ kube.Credentials, path string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.read[name] = true
	switch {
	case strings.Contains(path, "/services?"):
		return []byte(`{"items": [{"metadata": {"namespace": "shop", "name": "web"}, "spec": {"clusterIP": "10.96.12.7", "ports": [{"port": 80}]}}]}`), nil
	case strings.Contains(path, "/endpointslices?"):
		return []byte(`{"items": [{"ports": [{"port": 8080}], "endpoints": [{"addresses": ["10.244.1.7"]}]}]}`), nil
	}
	return []byte(`{}`), nil
}

// TryService has a DNS server that does not answer.
func (s *servers) TryService(_ context.Context, host string, aims service.Aims) (service.Seen, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked[host] = aims
	return service.Seen{Host: service.Tried{Silent: "no answer", Targets: make([]string, len(aims.Targets))}, Proxier: service.Proxier{Other: true}}, nil
}

func (s *servers) Await(_ context.Context, name string, c step.Condition) (*step.Event, error) {
	if _, is := c.(apistep.Resolves); !is || name == s.dead {
		return nil, errors.New("asked " + name + " for another condition")
	}
	return &step.Event{Broken: &step.BrokenLink{Link: "pod", Says: "coredns-1 ended 4 times"}, Evidence: []string{"unknown property"}, Remedy: "correct it"}, nil
}

// The control plane that answers is asked, for the objects and for the state of DNS.
func TestDiagnoseService(t *testing.T) {
	inv, err := inventory.Parse(strings.NewReader(strings.Replace(file, "{name: w-1, address: 192.0.2.2, roles: [worker]}", "{name: cp-2, address: 192.0.2.2, roles: [control-plane]}", 1)))
	if err != nil {
		t.Fatal(err)
	}
	s := &servers{dead: "cp-1", asked: map[string]service.Aims{}, read: map[string]bool{}}
	r, err := inspect.DiagnoseService(t.Context(), inv, s, inspect.WayTo{Namespace: "shop", Name: "web", Hosts: []string{"w-2"}})
	if err != nil || len(r.Findings) != 1 {
		t.Fatalf("%+v, %v", r, err)
	}
	if f := r.Findings[0]; f.Fault != "dns-silent" || f.Remedy != "correct it" || strings.Join(f.Evidence, "; ") != "coredns-1 ended 4 times; unknown property" {
		t.Errorf("found %+v", f)
	}
	aims := s.asked["w-2"]
	if len(s.asked) != 1 || aims.DNS.String() != "10.96.0.10:53" || aims.Name != "web.shop.svc.cluster.local." || len(aims.Targets) != 2 {
		t.Errorf("asked %+v", s.asked)
	}
	if s.read["cp-1"] || !s.read["cp-2"] {
		t.Errorf("the API was read by %v", s.read)
	}
}
