// SPDX-License-Identifier: Apache-2.0

package support

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/objects"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/inventory"
)

// Origins separates muster's own API objects from those of users. It learns from each list that it reads, so workloads have
// to come before their pods, and pods before events.
type Origins struct {
	// network has the objects of the inventory's network.manifests, which muster applies under its own name.
	network map[reference]bool
	// own has the objects that muster has created, and the pods of its workloads.
	own map[reference]bool
	// workloads has muster's workloads, as workload.Pod.Workload names them.
	workloads map[string]bool
	pods      map[string][]string // muster's own, by node
}

// reference identifies an object in kube-system, or one without a namespace.
type reference struct{ Kind, Name string }

// NewOrigins returns the Origins of an inventory's cluster.
func NewOrigins(inv inventory.Inventory) (*Origins, error) {
	o := &Origins{network: map[reference]bool{}, own: map[reference]bool{}, workloads: map[string]bool{}, pods: map[string][]string{}}
	for _, file := range inv.Network.Manifests {
		all, err := objects.Parse(file.Text)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", file.Path, err)
		}
		for _, object := range all {
			o.network[reference{object.Kind, object.Name}] = true
		}
	}
	return o, nil
}

// Pods returns the names of muster's own pods on a node.
func (o *Origins) Pods(node string) []string { return o.pods[node] }

func isMuster(w kube.Writer) bool { return w.Manager == step.FieldManager }

// isUser reports whether the writer may have added a value of a user to the object.
func isUser(w kube.Writer) bool {
	return !isMuster(w) && w.Subresource == "" && w.Manager != "kube-controller-manager"
}

// header has the fields that show where an object comes from.
type header struct {
	Metadata       kube.ManagedMeta
	InvolvedObject struct {
		reference
		Namespace string
	}
}

// isRecord reports whether an object is a ConfigMap in which muster keeps state. These have many field managers.
func isRecord(r reference) bool {
	return r.Kind == "ConfigMap" && slices.Contains([]string{workerpool.ConfigMap, kube.HostsConfigMap, addons.RevocationsName}, r.Name)
}

// isOwn reports whether all values of an object come from muster, or from Kubernetes about something of muster. That is
// never so for a pod, to which a webhook may have added values.
func (o *Origins) isOwn(kind string, item []byte) (bool, error) {
	var h header
	if err := json.Unmarshal(item, &h); err != nil {
		return false, err
	}
	self := reference{kind, h.Metadata.Name}
	switch about := h.InvolvedObject; {
	case kind == "Event":
		return about.Kind == "Node" || about.Namespace == kube.System && o.own[about.reference], nil
	case kind == "Pod":
		return false, o.notePod(item)
	case o.network[self] || !slices.ContainsFunc(h.Metadata.ManagedFields, isMuster):
		return isRecord(self), nil
	}
	o.own[self] = true
	o.workloads[kind+" "+kube.System+"/"+self.Name] = true
	return isRecord(self) || !slices.ContainsFunc(h.Metadata.ManagedFields, isUser), nil
}

func (o *Origins) notePod(item []byte) error {
	var pod workload.Pod
	if err := json.Unmarshal(item, &pod); err != nil {
		return err
	}
	if o.workloads[pod.Workload()] {
		o.own[reference{"Pod", pod.Metadata.Name}] = true
		o.pods[pod.Spec.NodeName] = append(o.pods[pod.Spec.NodeName], pod.Metadata.Name)
	}
	return nil
}
