// SPDX-License-Identifier: Apache-2.0

package autoscaler

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/workerpool/autoscaler/externalgrpc"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

func (p Provider) template(_ context.Context, request *externalgrpc.GroupRequest) (*externalgrpc.Template, error) {
	pool, err := p.pool(request.Id)
	if err != nil {
		return nil, err
	}
	if pool.Capacity.CPU == 0 {
		return nil, status.Errorf(codes.Unimplemented, "pool %s has no capacity in the inventory", pool.Name)
	}
	node, err := templateNode(p.Inventory, pool)
	if err != nil {
		return nil, fmt.Errorf("describe a node of pool %s: %w", pool.Name, err)
	}
	return &externalgrpc.Template{Node: node}, nil
}

// templateNode returns the Node that a new member would have.
func templateNode(inv inventory.Inventory, pool inventory.Pool) (*externalgrpc.Node, error) {
	name := pool.Name + "-template"
	labels := pool.Template.NodeLabels()
	labels["kubernetes.io/hostname"] = name
	labels["kubernetes.io/os"] = "linux"
	labels["kubernetes.io/arch"] = pool.Arch
	for runtime := range inv.Settings.SetupOf(pool.Template).Containerd.Runtimes {
		labels[inventory.RuntimeLabel(runtime)] = "true"
	}
	spec := &externalgrpc.Node_Spec{}
	for _, t := range pool.Template.Taints {
		spec.Taints = append(spec.Taints, &externalgrpc.Node_Taint{Key: t.Key, Value: t.Value, Effect: t.Effect})
	}
	capacity, allocatable, err := resources(inv, pool)
	return &externalgrpc.Node{
		Metadata: &externalgrpc.Node_Meta{Name: name, Labels: labels},
		Spec:     spec,
		Status: &externalgrpc.Node_Status{
			Capacity: message(capacity), Allocatable: message(allocatable), Conditions: []*externalgrpc.Node_Condition{{Type: "Ready", Status: "True"}},
		},
	}, err
}

func message(amounts workload.Resources) map[string]*externalgrpc.Node_Quantity {
	all := map[string]*externalgrpc.Node_Quantity{}
	for name := range amounts {
		all[name] = &externalgrpc.Node_Quantity{Text: amounts.Text(name)}
	}
	return all
}

func resources(inv inventory.Inventory, pool inventory.Pool) (capacity, allocatable workload.Resources, err error) {
	memory, disk := resource.MustParse(pool.Capacity.Memory), resource.MustParse(pool.Capacity.Disk) // the inventory has checked them
	capacity = workload.Resources{workload.CPU: int64(pool.Capacity.CPU) * 1000, workload.Memory: memory.MilliValue(), workload.Storage: disk.MilliValue()}
	kubelet := templates.KubeletConfig{
		Reserved: templates.ReservedOf(pool.Capacity.CPU, int(memory.Value()>>20)), MaxPods: inv.Network.MaxPods(), Fields: inv.Settings.KubeletOf(pool.Template),
	}
	allocatable, err = kubelet.Allocatable(capacity)
	capacity[workload.Pods] = allocatable[workload.Pods]
	return capacity, allocatable, err
}
