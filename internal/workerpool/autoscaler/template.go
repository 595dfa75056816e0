// SPDX-License-Identifier: Apache-2.0

package autoscaler

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/api/resource"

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
		return nil, fmt.Errorf("describe a member of pool %s: %w", pool.Name, err)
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
			Capacity: capacity.message(), Allocatable: allocatable.message(), Conditions: []*externalgrpc.Node_Condition{{Type: "Ready", Status: "True"}},
		},
	}, err
}

type resourceList map[string]resource.Quantity

func (l resourceList) message() map[string]*externalgrpc.Node_Quantity {
	all := map[string]*externalgrpc.Node_Quantity{}
	for name, amount := range l {
		all[name] = &externalgrpc.Node_Quantity{Text: amount.String()}
	}
	return all
}

// resources follows https://kubernetes.io/docs/tasks/administer-cluster/reserve-compute-resources/.
func resources(inv inventory.Inventory, pool inventory.Pool) (capacity, allocatable resourceList, err error) {
	memory := resource.MustParse(pool.Capacity.Memory) // the inventory has checked it
	reserved := templates.ReservedOf(pool.Capacity.CPU, int(memory.Value()>>20))
	kubelet := struct {
		MaxPods                      int
		KubeReserved, SystemReserved resourceList
		EvictionHard                 map[string]string
	}{
		MaxPods:      cmp.Or(inv.Network.MaxPods(), 110),
		KubeReserved: resourceList{"cpu": resource.MustParse(reserved.CPU()), "memory": resource.MustParse(reserved.Memory())},
		EvictionHard: map[string]string{"memory.available": "100Mi", "nodefs.available": "10%"},
	}
	own, err := json.Marshal(inv.Settings.KubeletOf(pool.Template))
	if err := cmp.Or(err, json.Unmarshal(own, &kubelet)); err != nil {
		return nil, nil, err
	}
	capacity = resourceList{
		"cpu":               resource.MustParse(strconv.Itoa(pool.Capacity.CPU)),
		"memory":            memory,
		"ephemeral-storage": resource.MustParse(pool.Capacity.Disk),
		"pods":              resource.MustParse(strconv.Itoa(kubelet.MaxPods)),
	}
	signals := map[string]string{"memory": "memory.available", "ephemeral-storage": "nodefs.available"}
	allocatable = resourceList{}
	for name, whole := range capacity {
		left := whole.DeepCopy()
		kept, err := threshold(kubelet.EvictionHard[signals[name]], left)
		if err != nil {
			return nil, nil, err
		}
		left.Sub(kept)
		left.Sub(kubelet.KubeReserved[name])
		left.Sub(kubelet.SystemReserved[name])
		allocatable[name] = left
	}
	return capacity, allocatable, nil
}

// threshold reads a threshold for evictions, which is a quantity or a percentage. The kubelet ignores 100%.
func threshold(text string, of resource.Quantity) (resource.Quantity, error) {
	if text == "" || text == "100%" {
		return resource.Quantity{}, nil
	}
	number, relative := strings.CutSuffix(text, "%")
	if !relative {
		return resource.ParseQuantity(text)
	}
	percent, err := strconv.ParseFloat(number, 64)
	return *resource.NewQuantity(int64(float64(of.Value())*percent/100), resource.BinarySI), err
}
