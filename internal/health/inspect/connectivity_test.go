// SPDX-License-Identifier: Apache-2.0

package inspect_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/inventory"
)

// reaching are hosts whose connections all work; errs are why some do not answer.
type reaching struct {
	errs map[string]error

	mu     sync.Mutex
	pods   map[string]bool            // of hosts that have a test pod
	server string                     // has created the test Service
	used   []connectivity.Reservation // by test pods
}

func (r *reaching) Reserve(_ context.Context, _ string, _ kube.Credentials, _ []inventory.AddressRange, pods int) (all []connectivity.Reservation, err error) {
	for i := range pods {
		all = append(all, connectivity.Reservation(fmt.Sprint("r", i)))
	}
	return all, nil
}

func (r *reaching) StartPod(_ context.Context, host string, reserved connectivity.Reservation) (diagnose.Pod, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.errs[host]; err != nil {
		return diagnose.Pod{}, err
	}
	r.pods[host] = true
	r.used = append(r.used, reserved)
	return diagnose.Pod{Addresses: []netip.Addr{netip.MustParseAddr("10.244.0.7")}}, nil
}

func (r *reaching) CreateService(_ context.Context, name string, as kube.Credentials, spec connectivity.ServiceSpec) (connectivity.Service, error) {
	if r.errs[name] != nil || as.Cert == "" {
		return connectivity.Service{}, errors.New("connection refused")
	}
	for _, a := range spec.Endpoints {
		if spec.Nodes[a] == "" {
			return connectivity.Service{}, fmt.Errorf("endpoint %s has no node", a)
		}
	}
	r.server = name
	if spec.Headless {
		return connectivity.Service{Name: "headless"}, nil
	}
	return connectivity.Service{Name: "test", Addresses: []netip.Addr{netip.MustParseAddr("10.96.0.77")}, NodePort: 30123, DiscardNodePort: 30124}, nil
}

func (r *reaching) Try(_ context.Context, _ string, attempts []connectivity.Attempt) ([]connectivity.Result, error) {
	return make([]connectivity.Result, len(attempts)), nil
}

func (r *reaching) EndPod(_ context.Context, host string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.pods, host)
	return nil
}

// Hosts that cannot test are named, and the others test without them.
func TestConnectivity(t *testing.T) {
	text := strings.Replace(file, "{name: w-1, address: 192.0.2.2, roles: [worker]}", "{name: cp-2, address: 192.0.2.2, roles: [control-plane]}\n- {name: w-3, address: 192.0.2.4, roles: [worker]}", 1)
	inv, err := inventory.Parse(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	r := &reaching{pods: map[string]bool{}, errs: map[string]error{"cp-1": errors.New("no answer within 15s"), "w-3": hostconn.ErrOtherRelease}}
	report, err := inspect.TestConnectivity(t.Context(), inv, r, nil, 0, false)
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, f := range report.Findings {
		found = append(found, fmt.Sprint(f.Fault, f.Nodes))
	}
	if got := strings.Join(found, " "); got != "host-unreachable[cp-1] other-release[w-3]" || report.Works {
		t.Errorf("found %s", got)
	}
	if r.server != "cp-2" || len(r.pods) > 0 || len(report.Nodes) != 2 || report.Nodes[0].Pods.Of != 1 {
		t.Errorf("the Service is on %q, pods are left on %v, and %+v", r.server, r.pods, report.Nodes)
	}
	if _, err := inspect.TestConnectivity(t.Context(), inv, r, []string{"w-9"}, 0, false); err == nil {
		t.Error("connections of an unknown node were tested")
	}
}

// Each test pod has addresses of its own, and results name the network that was really used.
func TestTestPodsInTheUnderlay(t *testing.T) {
	inv, err := inventory.Parse(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	b := &benched{reaching: &reaching{pods: map[string]bool{}}}
	if _, err := inspect.TestConnectivity(t.Context(), inv, b, nil, 0, true); err == nil || len(b.used) > 0 {
		t.Errorf("in a cluster with flannel, %d pods were started: %v", len(b.used), err)
	}
	inv.Network.CNI, inv.Network.Underlay = inventory.UnderlayCNI, inventory.Underlay{}
	for cni, want := range map[string][]connectivity.Reservation{"flannel": {"", "", ""}, "underlay": {"r0", "r1", "r2"}} {
		b.used = nil
		report, err := inspect.TestConnectivity(t.Context(), inv, b, nil, 0, cni == "underlay")
		if slices.Sort(b.used); err != nil || !slices.Equal(b.used, want) || report.CNI != cni || report.UnderlayUntested != (cni == "flannel") {
			t.Errorf("%s: pods had %q, and the report is %+v: %v", cni, b.used, report, err)
		}
		b.used = nil
		bench, err := inspect.BenchNetwork(t.Context(), inv, b, nil, time.Second, cni == "underlay")
		if err != nil || !slices.Equal(b.used, want) || bench.CNI != cni {
			t.Errorf("%s: pods had %q, and %s was measured: %v", cni, b.used, bench.CNI, err)
		}
	}
}
