// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
)

// successorTimeout is how long a drain keeps the last ready pod of a workload until another one
// is ready. After that it is evicted, as there may be no place for another one.
const successorTimeout = 2 * time.Minute

// spare returns the pods whose workloads serve without them. Without a disruption budget, the
// API server would evict all pods of a workload at once. The others wait.
func (r drainer) spare(ctx context.Context, pods []workload.Pod) []workload.Pod {
	var next []workload.Pod
	evicted := make(map[string]bool)
	namespaces := make(map[string][]workload.Pod)
	for _, p := range pods {
		w := p.Workload()
		if w == "" || !p.Ready() {
			next = append(next, p)
			continue
		}
		all, listed := namespaces[p.Metadata.Namespace]
		if !listed {
			var err error
			if all, err = r.namespace(ctx, p.Metadata.Namespace); err != nil {
				continue // until the next round
			}
			namespaces[p.Metadata.Namespace] = all
		}
		if !evicted[w] && (r.servesWithout(all, w) || r.waitedFor(w)) {
			evicted[w] = true
			delete(r.waiting, w)
			next = append(next, p)
		}
	}
	return next
}

// servesWithout reports whether a workload has another ready pod than the one that is evicted.
// One with a single pod cannot have one.
func (r drainer) servesWithout(pods []workload.Pod, name string) bool {
	all, ready := 0, 0
	for _, p := range pods {
		if p.Workload() == name {
			all++
			if p.Ready() {
				ready++
			}
		}
	}
	// Of two pods, the first may be deleted before its successor is created.
	r.several[name] = r.several[name] || all > 1
	return !r.several[name] || ready > 1
}

// waitedFor reports whether a workload had enough time to start another pod.
func (r drainer) waitedFor(name string) bool {
	since, waits := r.waiting[name]
	if !waits {
		r.waiting[name] = time.Now()
	}
	return waits && time.Since(since) > successorTimeout
}

// registry is the workload of the add-on. It has one pod, which may be bound to its node by a volume.
const registry = "Deployment kube-system/" + catalogue.Registry

// withoutRegistry returns the pods without that of the add-on registry, as long as the successors of
// others may need its images. If no other is left, it returns the reason to wait.
func (r drainer) withoutRegistry(ctx context.Context, left []workload.Pod) (_ []workload.Pod, waitsFor string) {
	others := slices.DeleteFunc(slices.Clone(left), func(p workload.Pod) bool { return p.Workload() == registry && p.Ready() })
	if len(others) > 0 {
		return others, ""
	}
	pods, err := workload.ListPods(kube.Reader(ctx, r.host.API, r.As), kube.Where(kube.Pods, "status.phase=Pending"))
	starts := slices.IndexFunc(pods, func(p workload.Pod) bool { return p.Status.Phase == "Pending" && p.Spec.NodeName != "" })
	switch {
	case err == nil && starts < 0, r.waitedFor(registry):
		return left, ""
	case err != nil:
		return nil, fmt.Sprintf("the pods that may need the registry cannot be listed: %v", err)
	}
	return nil, fmt.Sprintf("the registry serves until %s has started", pods[starts])
}

func (r drainer) namespace(ctx context.Context, name string) ([]workload.Pod, error) {
	return workload.ListPods(kube.Reader(ctx, r.host.API, r.As), kube.In(kube.Pods, name))
}

// noPlace returns why the node's pods could not start elsewhere, or "" if they can.
func (r drainer) noPlace(ctx context.Context) string {
	nodes, err := listNodes(ctx, r.host, r.As)
	if err != nil {
		return fmt.Sprintf("the nodes that could take the pods of %s cannot be listed: %v", r.Node, err)
	}
	why := "no other node takes the pods of " + r.Node
	for _, n := range nodes {
		switch {
		case n.Metadata.Name == r.Node:
		case n.takesPods():
			return ""
		case !n.ready():
			why += fmt.Sprintf("; %s is not Ready", n.Metadata.Name)
		case n.Spec.Unschedulable:
			why += fmt.Sprintf("; %s is cordoned", n.Metadata.Name)
		}
	}
	return why
}

// unnoticed returns why Services would not notice that pods end, or "" if they do. The taint of a
// cordoned node comes from kube-controller-manager, which also removes the addresses of ending pods
// from their Services. After a restart it may need longer for that than pods go on serving.
func (r drainer) unnoticed(ctx context.Context) string {
	n, err := GetNode(ctx, r.host, r.As, r.Node)
	switch {
	case kube.IsNotFound(err):
		return ""
	case err != nil:
		return fmt.Sprintf("node %s cannot be read: %v", r.Node, err)
	case n.Spec.Unschedulable && !n.hasTaint(cordonTaint):
		return fmt.Sprintf("kube-controller-manager has not added the taint %s to node %s yet: without it, Services would send requests to pods that have ended", cordonTaint, r.Node)
	}
	return ""
}

// lostTimeout is how long a drain waits for a kubelet that Kubernetes has missed. An overloaded one
// reports again within that time.
const lostTimeout = 45 * time.Second

// nodeLost returns an error if the node's kubelet has not reported for lostTimeout: no other program
// ends its pods.
func (r drainer) nodeLost(ctx context.Context) error {
	n, err := GetNode(ctx, r.host, r.As, r.Node)
	switch {
	case err != nil || !n.lost():
		*r.lost = time.Time{}
	case r.lost.IsZero():
		*r.lost = time.Now()
	case time.Since(*r.lost) > lostTimeout:
		return fmt.Errorf("the kubelet of %s does not report, so its pods cannot be stopped: start the machine or its kubelet, and run the same command again; "+
			"if the machine stays off, `muster maintenance %[1]s on --dead` moves its pods", r.Node)
	}
	return nil
}
