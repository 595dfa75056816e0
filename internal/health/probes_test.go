// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// fullNode has services that work, and no room for a pod of the API.
type fullNode struct {
	sandbox diagnose.Pod
}

func (fullNode) Run(context.Context, string, ...string) ([]byte, error) {
	return nil, errors.New("no such program")
}

func (fullNode) Examine(context.Context, string) (diagnose.Examination, error) {
	return diagnose.Examination{Probes: diagnose.Probes{templates.APIServerService: nil, templates.KubeletService: nil, "node": nil}}, nil
}

func (fullNode) CreatePod(context.Context, string, kube.Credentials, string) (diagnose.Pod, error) {
	return diagnose.Pod{Finding: diagnose.NotTried("the node is full")}, nil
}

func (n fullNode) StartPod(context.Context, string, connectivity.Reservation) (diagnose.Pod, error) {
	return n.sandbox, nil
}

func (n fullNode) StartPeer(context.Context, string) (diagnose.Pod, error) { return n.sandbox, nil }

func (fullNode) PodReaches(context.Context, string, diagnose.Aims) (diagnose.Reached, error) {
	return diagnose.Reached{API: true, DNS: true}, nil
}

func (fullNode) CreateService(context.Context, string, kube.Credentials, connectivity.ServiceSpec) (connectivity.Service, error) {
	return connectivity.Service{}, nil
}

func (fullNode) EnterPod(context.Context, string, diagnose.Pod) error               { return nil }
func (fullNode) EndPod(context.Context, string) error                               { return nil }
func (fullNode) Facts(context.Context, []string) (map[string]facts.Facts, error)    { return nil, nil }
func (fullNode) Await(context.Context, string, step.Condition) (*step.Event, error) { return nil, nil }

func TestAFullNodeThatStartsNoSandboxHasRegressed(t *testing.T) {
	inv, err := inventory.Parse(strings.NewReader("apiVersion: muster/v1\ncluster: demo\nkubernetes: 1.37.3\n" +
		"hosts: [{name: a, address: 192.0.2.1, roles: [control-plane, etcd, worker]}]\n"))
	if err != nil {
		t.Fatal(err)
	}
	probe := func(sandbox diagnose.Pod) diagnose.Probes {
		all, err := health.Probe(t.Context(), inv, fullNode{sandbox}, []string{"a"}, "")
		if err != nil {
			t.Fatal(err)
		}
		return all["a"]
	}
	before := probe(diagnose.Pod{Addresses: []netip.Addr{netip.MustParseAddr("10.244.0.2")}})
	broken := diagnose.Start("no pod gets a network here")
	after := probe(diagnose.Pod{Finding: broken})
	if failed := after.Regressions(before); len(failed) != 1 || after[failed[0]] != broken {
		t.Errorf("the regressions are %q", failed)
	}
}
