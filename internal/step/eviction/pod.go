// SPDX-License-Identifier: Apache-2.0

// Package eviction decides what it means to evict a pod from its node: whether a drain
// does it, what is lost, and which disruption budget refuses it.
//
// The types are the parts of Kubernetes' own that matter here. Those would make muster-node
// a third larger.
package eviction

import (
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/kube"
)

// Pod is the part of a Pod that matters when its node is drained.
type Pod struct {
	Metadata kube.Meta
	Spec     struct {
		NodeName string
		Volumes  []struct {
			Name     string
			EmptyDir *struct{}
		}
	}
	Status struct {
		Phase      string
		Conditions kube.Conditions
	}
}

// Annotations of pods.
const (
	// mirrorPod marks the API object of a static pod. Deleting it does not end the pod,
	// which is defined by a file on the host.
	mirrorPod = "kubernetes.io/config.mirror"
	// safeToEvict and safeVolumes are those of the cluster autoscaler. They declare that
	// the pod, or the data in the named local volumes, may be lost
	// (https://github.com/kubernetes/autoscaler, FAQ, "What types of pods can prevent CA
	// from removing a node?").
	safeToEvict = "cluster-autoscaler.kubernetes.io/safe-to-evict"
	safeVolumes = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"
)

// Safe is the annotation, with its value, of a pod that may be lost.
const Safe = safeToEvict + "=true"

func (p Pod) String() string { return p.Metadata.Namespace + "/" + p.Metadata.Name }

// controller returns the kind and the name of the pod's controller, empty if it has none.
func (p Pod) controller() (kind, name string) {
	for _, o := range p.Metadata.OwnerReferences {
		if o.Controller {
			return o.Kind, o.Name
		}
	}
	return "", ""
}

// Workload returns the kind and name of what runs the pod, such as "Deployment shop/cart",
// or "" if it has no controller. A Deployment names its ReplicaSets by its own name and the
// hash in the pods' label (pkg/controller/deployment/sync.go, getNewReplicaSet).
func (p Pod) Workload() string {
	kind, name := p.controller()
	if kind == "" {
		return ""
	}
	hash := p.Metadata.Labels["pod-template-hash"]
	if deployment, ok := strings.CutSuffix(name, "-"+hash); ok && hash != "" && kind == "ReplicaSet" {
		kind, name = "Deployment", deployment
	}
	return workload(kind, p.Metadata.Namespace, name)
}

// Leaves reports whether a drain evicts the pod. Like kubectl drain, it keeps static
// pods and those of DaemonSets. It also keeps pods that have finished, whose log and
// exit code may still be needed.
func (p Pod) Leaves() bool {
	_, static := p.Metadata.Annotations[mirrorPod]
	finished := p.Status.Phase == "Succeeded" || p.Status.Phase == "Failed"
	kind, _ := p.controller()
	return !static && !finished && kind != "DaemonSet"
}

// Ending reports whether the pod was deleted and is terminating.
func (p Pod) Ending() bool { return p.Metadata.Deleting() }

// Ready reports whether the pod serves.
func (p Pod) Ready() bool {
	for _, c := range p.Status.Conditions {
		if c.Type == "Ready" {
			return c.Status == "True" && !p.Ending()
		}
	}
	return false
}

// Loss returns what an eviction destroys: unmanaged is set if no controller starts the pod
// elsewhere, and data has the names of its emptyDir volumes. What the annotations of the pod
// allow to be lost does not count.
func (p Pod) Loss() (unmanaged bool, data []string) {
	if p.Ending() || p.Metadata.Annotations[safeToEvict] == "true" {
		return false, nil
	}
	safe := strings.Split(p.Metadata.Annotations[safeVolumes], ",")
	for _, v := range p.Spec.Volumes {
		if v.EmptyDir != nil && !slices.Contains(safe, v.Name) {
			data = append(data, v.Name)
		}
	}
	kind, _ := p.controller()
	return kind == "", data
}

// Unsettled reports whether the pod belongs to a workload that keeps it running, and is not
// ready yet.
func (p Pod) Unsettled() bool {
	kind, _ := p.controller()
	finished := p.Status.Phase == "Succeeded" || p.Status.Phase == "Failed"
	return slices.Contains([]string{"ReplicaSet", "StatefulSet", "DaemonSet"}, kind) && !p.Ready() && !p.Ending() && !finished
}
