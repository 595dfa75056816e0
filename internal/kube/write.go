// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"encoding/json"
	"net/http"
	"time"
)

// encode is for the types of this file, whose encoding cannot fail.
func encode[T ConfigMap | Secret | Lease | bare | eviction | deleteOptions | Patch](object T) []byte {
	text, _ := json.Marshal(object)
	return text
}

// ConfigMap is one of the API v1.
type ConfigMap struct {
	Type
	Metadata Meta              `json:"metadata"`
	Data     map[string]string `json:"data,omitempty"`
}

// JSON returns the object with its type.
func (c ConfigMap) JSON() []byte {
	c.Type = Type{"v1", "ConfigMap"}
	return encode(c)
}

// Secret is one of the API v1.
type Secret struct {
	Type
	Metadata   Meta              `json:"metadata"`
	SecretType string            `json:"type,omitempty"`
	Data       map[string][]byte `json:"data,omitempty"`
}

// JSON returns the object with its type.
func (s Secret) JSON() []byte {
	s.Type = Type{"v1", "Secret"}
	return encode(s)
}

type bare struct {
	Type
	Metadata Meta `json:"metadata"`
}

// OnlyMeta returns an object of the API v1 that has only metadata, such as a Namespace or the labels of a Node.
func OnlyMeta(kind string, meta Meta) []byte { return encode(bare{Type{"v1", kind}, meta}) }

// Lease is one of the API coordination.k8s.io/v1.
type Lease struct {
	Type
	Metadata Meta `json:"metadata"`
	Spec     struct {
		HolderIdentity       string `json:"holderIdentity,omitempty"`
		LeaseDurationSeconds int    `json:"leaseDurationSeconds,omitempty"`
		RenewTime            string `json:"renewTime,omitempty"`
	} `json:"spec"`
}

// Renewed returns the object with its type, renewed at a time.
func (l Lease) Renewed(at time.Time) []byte {
	l.Type = Type{"coordination.k8s.io/v1", "Lease"}
	l.Spec.RenewTime = at.UTC().Format("2006-01-02T15:04:05.000000Z") // the API server requires all six digits
	return encode(l)
}

type deleteOptions struct {
	Type
	Preconditions Meta `json:"preconditions"`
}

// DeleteUnchanged returns the request that deletes an object, unless it has another UID or resource version by then.
func DeleteUnchanged(path, uid, version string) Call {
	options := deleteOptions{Type{"v1", "DeleteOptions"}, Meta{UID: uid, ResourceVersion: version}}
	return Call{Method: http.MethodDelete, Path: path, ContentType: "application/json", Body: encode(options)}
}

type eviction struct {
	Type
	Metadata      Meta          `json:"metadata"`
	DeleteOptions deleteOptions `json:"deleteOptions,omitzero"`
}

// Evict returns the request that evicts a pod (https://kubernetes.io/docs/concepts/scheduling-eviction/api-eviction/).
// Its UID, if it is known, prevents the eviction of a new pod of the same name.
func Evict(pod Meta) Call {
	e := eviction{Type: Type{"policy/v1", "Eviction"}, Metadata: Meta{Namespace: pod.Namespace, Name: pod.Name}}
	if pod.UID != "" {
		e.DeleteOptions = deleteOptions{Type{"v1", "DeleteOptions"}, Meta{UID: pod.UID}}
	}
	return Call{Method: http.MethodPost, Path: Object(Pods, pod.Namespace, pod.Name) + "/eviction", ContentType: "application/json", Body: encode(e)}
}

// PatchMeta changes the metadata of an object (RFC 7386). A nil value removes its key.
type PatchMeta struct {
	// ResourceVersion makes the patch fail with a conflict if the object has another one.
	ResourceVersion string             `json:"resourceVersion,omitempty"`
	Labels          map[string]*string `json:"labels,omitempty"`
	Annotations     map[string]*string `json:"annotations,omitempty"`
}

// Patch changes only the metadata of an object.
type Patch struct {
	Metadata PatchMeta `json:"metadata"`
}

// PatchOf returns the request that changes the metadata of the object at a path.
func PatchOf(path string, change PatchMeta) Call {
	return Call{Method: http.MethodPatch, Path: path, ContentType: "application/merge-patch+json", Body: encode(Patch{change})}
}
