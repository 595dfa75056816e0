// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
)

type podStarter interface {
	StartPod(ctx context.Context, host string, reserved connectivity.Reservation) (diagnose.Pod, error)
}

// podCreator is what a podStarter may be, too; *hostconn.Pool is one.
type podCreator interface {
	CreatePod(ctx context.Context, host string, as kube.Credentials, node string) (diagnose.Pod, error)
	EnterPod(ctx context.Context, host string, created diagnose.Pod) error
}

// APIPods starts test pods, through the API on nodes whose network serves no others.
type APIPods struct {
	mu       sync.Mutex
	Creators []string // control planes, which delete the pods at their EndPod
}

// Start starts the test pod of a node.
func (a *APIPods) Start(ctx context.Context, c phases.Cluster, hosts podStarter, node string, reserved connectivity.Reservation) (diagnose.Pod, error) {
	pod, err := hosts.StartPod(ctx, node, reserved)
	creator, ok := hosts.(podCreator)
	if !ok || pod.Finding == nil || pod.Finding.Fault != fault.PodsUntested {
		return pod, err
	}
	for _, h := range c.WithRole(inventory.ControlPlane) {
		if pod, err = creator.CreatePod(ctx, h.Name, c.AsAdmin(), node); err != nil {
			continue
		}
		if pod.Finding != nil {
			adviseOnNetwork(pod.Finding)
			return pod, nil
		}
		a.mu.Lock()
		if !slices.Contains(a.Creators, h.Name) {
			a.Creators = append(a.Creators, h.Name)
		}
		a.mu.Unlock()
		if err := creator.EnterPod(ctx, node, pod); err != nil {
			return diagnose.Pod{Finding: diagnose.Start(fmt.Sprintf("the test pod started, but muster cannot enter its network namespace: %v", err))}, nil
		}
		return pod, nil
	}
	return diagnose.Pod{Finding: diagnose.Start(fmt.Sprintf("no control plane has created a test pod: %v", err))}, nil
}

// adviseOnNetwork replaces the remedy for a pod that does not start with a pod network of the user's.
func adviseOnNetwork(f *diagnose.Finding) {
	if f != nil && severityOf(*f) == fault.Error {
		f.Remedy = "read the logs of the network's pod on this node, which `kubectl get pods -A -o wide` lists"
	}
}
