// SPDX-License-Identifier: Apache-2.0

package eviction

import (
	"maps"
	"reflect"

	"github.com/muster-project/muster/internal/kube"
)

// ListPods returns the pods at a path, with only the annotations and volumes that concern evictions. get returns what an
// API server has at a path. Replicas share their maps and slices, which must not be changed.
func ListPods(get func(path string) ([]byte, error), path string) ([]Pod, error) {
	var all []Pod
	var last Pod // lists are sorted by name, so replicas follow each other
	err := kube.Each(get, path, func(p Pod) {
		if p.Metadata.Namespace == kube.System && p.Metadata.Labels[kube.TestLabel] != "" { // it is deleted within seconds
			return
		}
		maps.DeleteFunc(p.Metadata.Annotations, func(key, _ string) bool { return key != mirrorPod && key != safeToEvict && key != safeVolumes })
		if len(p.Metadata.Annotations) == 0 {
			p.Metadata.Annotations = nil
		}
		volumes := p.Spec.Volumes
		p.Spec.Volumes = nil
		for _, v := range volumes {
			if v.EmptyDir != nil {
				p.Spec.Volumes = append(p.Spec.Volumes, v)
			}
		}
		share(&p.Metadata.Labels, last.Metadata.Labels)
		share(&p.Metadata.OwnerReferences, last.Metadata.OwnerReferences)
		share(&p.Status.Conditions, last.Status.Conditions)
		all, last = append(all, p), p
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// share replaces a value by an equal one, so that it takes no memory of its own.
func share[T any](own *T, other T) {
	if reflect.DeepEqual(*own, other) {
		*own = other
	}
}
