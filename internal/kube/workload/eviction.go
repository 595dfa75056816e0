// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"slices"
	"strings"
)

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

// Leaves reports whether a drain evicts the pod, or waits for its end. Like kubectl drain, it keeps static pods and those
// of DaemonSets. It also keeps pods that have finished, whose log and exit code may still be needed. An evicted pod
// finishes before its kubelet has unmounted its volumes, and is deleted after that unless it has finalizers.
func (p Pod) Leaves() bool {
	_, static := p.Metadata.Annotations[mirrorPod]
	kind, _ := p.controller()
	unmounts := p.Ending() && len(p.Metadata.Finalizers) == 0
	return !static && kind != DaemonSet && (!p.Completed() || unmounts)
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
