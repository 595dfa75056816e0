// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/text/prose"
)

// Node has the used fields of a Node.
type Node struct {
	Metadata kube.Meta
	Spec     struct {
		Unschedulable bool
		Taints        []Taint
	}
	Status struct {
		NodeInfo              struct{ KubeletVersion string }
		Conditions            kube.Conditions
		Capacity, Allocatable Resources
	}
}

// Taint is one of a node.
type Taint struct{ Key, Value, Effect string }

// Toleration is one of a pod.
type Toleration struct{ Key, Operator, Value, Effect string }

func (t Toleration) tolerates(taint Taint) bool {
	return (t.Effect == "" || t.Effect == taint.Effect) && (t.Key == "" || t.Key == taint.Key) && (t.Operator == "Exists" || t.Value == taint.Value)
}

// Affinity has the required rules of a pod that a change of other nodes can make impossible to meet.
type Affinity struct {
	NodeAffinity struct {
		Required *kube.NodeSelector `json:"requiredDuringSchedulingIgnoredDuringExecution"`
	}
	PodAntiAffinity struct {
		Required []struct {
			LabelSelector *kube.Selector
			TopologyKey   string
		} `json:"requiredDuringSchedulingIgnoredDuringExecution"`
	}
}

// Open reports whether the node is Ready and not cordoned.
func (n Node) Open() bool { return n.Status.Conditions.True("Ready") && !n.Spec.Unschedulable }

// suits reports whether the node's labels and taints allow a pod.
func (n Node) suits(p *Pod) bool {
	for _, taint := range n.Spec.Taints {
		if taint.Effect != "PreferNoSchedule" && !slices.ContainsFunc(p.Spec.Tolerations, func(t Toleration) bool { return t.tolerates(taint) }) {
			return false
		}
	}
	if a := p.Spec.Affinity; a != nil && a.NodeAffinity.Required != nil && !a.NodeAffinity.Required.Matches(n.Metadata.Name, n.Metadata.Labels) {
		return false
	}
	return labels.ValidatedSetSelector(p.Spec.NodeSelector).Matches(labels.Set(n.Metadata.Labels))
}

// Full reports whether the node admits no pod beside some that it has, however small.
func (n Node) Full(pods []Pod) bool {
	most, known := n.Status.Allocatable[Pods]
	running := slices.DeleteFunc(slices.Clone(pods), Pod.Completed)
	return known && int64(len(running))*unit >= most
}

// Excess returns a sentence if some pods of the node do not fit into new allocatable amounts that have fallen, or "".
// A kubelet that starts admits its pods in the order of their creation, and ends those that do not fit
// (pkg/kubelet/kubelet.go, HandlePodAdditions).
func (n Node) Excess(pods []Pod, allocatable Resources) string {
	pods = slices.DeleteFunc(slices.Clone(pods), func(p Pod) bool { return p.Completed() || p.Ending() })
	slices.SortStableFunc(pods, func(a, b Pod) int { return a.Metadata.CreationTimestamp.Compare(b.Metadata.CreationTimestamp) })
	for _, name := range allocatable.Fallen(n.Status.Allocatable) {
		var rejected []string
		free, requested := allocatable[name], Resources{}
		for _, p := range pods {
			amount := p.Requests()[name]
			requested[name] += amount
			if amount > max(free, 0) {
				rejected = append(rejected, p.Owner())
			} else {
				free -= amount
			}
		}
		if len(rejected) > 0 {
			slices.Sort(rejected)
			return fmt.Sprintf("allocatable %s falls from %s to %s, and the node's pods need %s, which leaves no room for %s",
				name, n.Status.Allocatable.Text(name), allocatable.Text(name), requested.Text(name), prose.ShortList(slices.Compact(rejected)))
		}
	}
	return ""
}
