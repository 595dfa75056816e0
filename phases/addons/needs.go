// SPDX-License-Identifier: Apache-2.0

package addons

import (
	"cmp"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/kube/objects"
)

// reference identifies an object without which a pod does not start.
type reference struct{ kind, name string }

// referenceKeys are the keys of a pod template that name such an object, or that have a mapping with its name.
var referenceKeys = map[string]string{
	"serviceAccountName": "ServiceAccount", "serviceAccount": "ServiceAccount", "claimName": "PersistentVolumeClaim",
	"priorityClassName": "PriorityClass", "runtimeClassName": "RuntimeClass", "storageClassName": "StorageClass",
	"configMap": "ConfigMap", "configMapRef": "ConfigMap", "configMapKeyRef": "ConfigMap",
	"secret": "Secret", "secretName": "Secret", "secretRef": "Secret", "secretKeyRef": "Secret", "imagePullSecrets": "Secret",
}

// lastNeeded returns the index of the last file with an object that the workloads of the first file need.
func lastNeeded(files [][]objects.Object) (last int) {
	for _, o := range files[0] {
		switch o.Kind {
		case "APIService": // which has a Service, its pods and their roles
			if !slices.ContainsFunc(files[0], func(o objects.Object) bool { return o.Kind == "Service" }) {
				return len(files) - 1
			}
		case "Deployment", "StatefulSet", "DaemonSet", "Job":
			var root yaml.Node
			_ = yaml.Unmarshal([]byte(o.YAML), &root) // it has been parsed before
			needs := references(&root, "")
			for i, file := range files {
				if i > last && slices.ContainsFunc(file, func(other objects.Object) bool {
					return slices.Contains(needs, reference{other.Kind, other.Name}) && (other.Namespace == "" || other.Namespace == cmp.Or(o.Namespace, "default"))
				}) {
					last = i
				}
			}
		}
	}
	return last
}

// references returns those below a node. kind is that of the key above the node, or empty.
func references(n *yaml.Node, kind string) (all []reference) {
	if n.Kind == yaml.ScalarNode && kind != "" {
		return []reference{{kind, n.Value}}
	}
	for i, below := range n.Content {
		switch {
		case n.Kind != yaml.MappingNode || i%2 == 1 && n.Content[i-1].Value == "name":
			all = append(all, references(below, kind)...)
		case i%2 == 1:
			all = append(all, references(below, referenceKeys[n.Content[i-1].Value])...)
		}
	}
	return all
}
