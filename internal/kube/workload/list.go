// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"maps"
	"reflect"

	"github.com/muster-project/muster/internal/kube"
)

// ListPods returns the pods at a path, without muster's test pods, and with only the annotations and volumes that concern
// their place. Replicas share their maps and slices, which must not be changed.
func ListPods(get kube.Get, path string) ([]Pod, error) {
	var all []Pod
	var last Pod // lists are sorted by name, so replicas follow each other
	err := kube.Each(get, path, func(p Pod) {
		if isTest(p.Metadata.Meta) {
			return
		}
		p.trim()
		share(&p.Metadata.Labels, last.Metadata.Labels)
		share(&p.Metadata.OwnerReferences, last.Metadata.OwnerReferences)
		share(&p.Spec.Containers, last.Spec.Containers)
		share(&p.Spec.InitContainers, last.Spec.InitContainers)
		share(&p.Spec.NodeSelector, last.Spec.NodeSelector)
		share(&p.Spec.Affinity, last.Spec.Affinity)
		share(&p.Spec.Tolerations, last.Spec.Tolerations)
		share(&p.Status.Conditions, last.Status.Conditions)
		share(&p.Status.ContainerStatuses, last.Status.ContainerStatuses)
		all, last = append(all, p), p
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// isTest reports whether an object is one of muster's tests, which is deleted within seconds.
func isTest(m kube.Meta) bool { return m.Namespace == kube.System && m.Labels[kube.TestLabel] != "" }

func (p *Pod) trim() {
	p.Metadata.ManagedFields = nil
	maps.DeleteFunc(p.Metadata.Annotations, func(key, _ string) bool { return key != mirrorPod && key != safeToEvict && key != safeVolumes })
	if len(p.Metadata.Annotations) == 0 {
		p.Metadata.Annotations = nil
	}
	volumes := p.Spec.Volumes
	p.Spec.Volumes = nil
	for _, v := range volumes {
		if v.EmptyDir != nil || v.PersistentVolumeClaim != nil {
			p.Spec.Volumes = append(p.Spec.Volumes, v)
		}
	}
	if p.Ready() {
		p.Status.Conditions = readyCondition
	}
}

var readyCondition = kube.Conditions{{Type: "Ready", Status: "True"}}

// share replaces a value by an equal one, so that it takes no memory of its own.
func share[T any](own *T, other T) {
	if reflect.DeepEqual(*own, other) {
		*own = other
	}
}
