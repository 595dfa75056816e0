// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/kube"
)

// Object is a PersistentVolume, with all fields that a local one can have.
type Object struct {
	kube.Type
	Metadata kube.Meta `json:"metadata"`
	Spec     struct {
		AccessModes []string `json:"accessModes"`
		Capacity    struct {
			Storage string `json:"storage"`
		} `json:"capacity"`
		ClaimRef struct {
			Namespace string `json:"namespace"`
			Name      string `json:"name"`
			UID       string `json:"uid,omitempty"`
		} `json:"claimRef,omitzero"`
		Local struct {
			Path   string `json:"path"`
			FSType string `json:"fsType,omitempty"`
		} `json:"local,omitzero"`
		CSI struct {
			Driver string `json:"driver"`
		} `json:"csi,omitzero"`
		MountOptions  []string        `json:"mountOptions,omitempty"`
		NodeAffinity  json.RawMessage `json:"nodeAffinity,omitempty"`
		ReclaimPolicy string          `json:"persistentVolumeReclaimPolicy,omitempty"`
		StorageClass  string          `json:"storageClassName,omitempty"`
		VolumeMode    string          `json:"volumeMode,omitempty"`
	} `json:"spec"`
	Status Status `json:"status,omitzero"`
}

// Status is that of a PersistentVolume.
type Status struct {
	Phase string    `json:"phase"`
	Since time.Time `json:"lastPhaseTransitionTime,omitzero"`
}

// Claim returns the namespace/name of its present or last claim.
func (o Object) Claim() string { return o.Spec.ClaimRef.Namespace + "/" + o.Spec.ClaimRef.Name }

// Released reports whether its claim was deleted.
func (o Object) Released() bool { return o.Status.Phase == "Released" || o.Status.Phase == "Failed" }

// IsOldCopy reports whether it has the data that a move has left behind.
func (o Object) IsOldCopy() bool { return o.Metadata.Annotations[kube.MovedTo] != "" && o.Released() }

// Node returns the one node that its affinity names, or "".
func (o Object) Node() string {
	var affinity struct{ Required kube.NodeSelector }
	_ = json.Unmarshal(o.Spec.NodeAffinity, &affinity) // it may have none
	return affinity.Required.Node()
}

// At returns an object that can be created, for the same claim and a directory of a node.
func (o Object) At(node, directory string) Object {
	o.Type = kube.Type{APIVersion: "v1", Kind: "PersistentVolume"}
	annotations := map[string]string{}
	maps.Copy(annotations, o.Metadata.Annotations)
	o.Metadata = kube.Meta{Name: o.Metadata.Name, Labels: o.Metadata.Labels, Annotations: annotations}
	if node != o.Node() {
		const affinity = `{"required":{"nodeSelectorTerms":[{"matchExpressions":[{"key":"kubernetes.io/hostname","operator":"In","values":[%q]}]}]}}`
		o.Spec.NodeAffinity = fmt.Appendf(nil, affinity, node)
	}
	if _, provisioned := o.Metadata.Annotations[catalogue.VolumeNode]; provisioned {
		o.Metadata.Annotations[catalogue.VolumeNode] = node
	}
	o.Spec.Local.Path, o.Status = directory, Status{}
	return o
}
