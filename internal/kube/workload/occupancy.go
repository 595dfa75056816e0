// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/muster-project/muster/internal/kube"
)

// Occupancy is a node with its pods.
type Occupancy struct {
	Node Node
	Pods []Pod
}

// ReadOccupancy returns a zero Node if the API has none of that name.
func ReadOccupancy(get kube.Get, node string) (o Occupancy, err error) {
	if err := kube.Each(get, kube.Where(kube.Nodes, "metadata.name="+node), func(n Node) { o.Node = n }); err != nil {
		return Occupancy{}, fmt.Errorf("read node %s: %w", node, err)
	}
	if o.Pods, err = ListPods(get, kube.PodsOn(node)); err != nil {
		return Occupancy{}, fmt.Errorf("list the pods of %s: %w", node, err)
	}
	return o, nil
}

// Shrunk reports whether the node has less room for pods than before.
func (o Occupancy) Shrunk(before Occupancy) bool {
	return len(o.Node.Status.Allocatable.Fallen(before.Node.Status.Allocatable)) > 0
}

// Harm describes what the kubelet has done to the pods that it ran before, or will do at its next start. What they have
// done to themselves does not count, nor what their controllers have done.
func (o Occupancy) Harm(get kube.Get, before Occupancy) ([]string, error) {
	ran := map[string]Pod{}
	for _, p := range before.Pods {
		if len(p.Containers()) > 0 && !p.Completed() && !p.Ending() {
			ran[p.Metadata.UID] = p
		}
	}
	var lines []string
	var still []Pod
	ended := func(uid, reason, message string) {
		if p, known := ran[uid]; known && kubeletsDecision.MatchString(reason+": "+message) {
			lines = append(lines, fmt.Sprintf("the kubelet has ended pod %s: %s: %s", p, reason, strings.TrimSpace(message)))
			delete(ran, uid)
		}
	}
	for _, p := range o.Pods {
		ended(p.Metadata.UID, p.Status.Reason, p.Status.Message)
		if _, known := ran[p.Metadata.UID]; known && !p.Ending() && !p.Completed() {
			still = append(still, p)
			delete(ran, p.Metadata.UID)
		}
	}
	// StatefulSets and DaemonSets delete a failed pod at once, and one that exits with 0 when it is stopped loses its reason.
	if len(ran) > 0 {
		type event struct {
			InvolvedObject  kube.Meta
			Reason, Message string
		}
		path := kube.Where(kube.Events, "type=Warning,source=kubelet,involvedObject.kind=Pod")
		if err := kube.Each(get, path, func(e event) { ended(e.InvolvedObject.UID, e.Reason, e.Message) }); err != nil {
			return nil, fmt.Errorf("list the warnings about pods: %w", err)
		}
	}
	if excess := before.Node.Excess(still, o.Node.Status.Allocatable); excess != "" && len(lines) == 0 {
		lines = append(lines, excess)
	}
	return lines, nil
}

// kubeletsDecision matches the reasons and messages with which a kubelet rejects a pod, or ends it for lack of room on the node
// (pkg/kubelet/lifecycle/predicate.go, eviction/helpers.go, preemption, sysctl, cm/topologymanager and cm/cpumanager).
var kubeletsDecision = regexp.MustCompile(`^(OutOf\S+|Preempting|NodeAffinity|NodePorts|SysctlForbidden|AppArmor|\w+(Admission|Affinity|Alignment)Error): |^Evicted: .*The node (was low|had condition)`)
