// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"fmt"
	"slices"
	"time"
)

// Type names the kind of an object that is written.
type Type struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
}

// Meta is the metadata of an object. The types of k8s.io/api would make muster-node a third larger.
type Meta struct {
	Namespace         string            `json:"namespace,omitempty"`
	Name              string            `json:"name,omitempty"`
	UID               string            `json:"uid,omitempty"`
	ResourceVersion   string            `json:"resourceVersion,omitempty"`
	Generation        int64             `json:"generation,omitempty"`
	Labels            map[string]string `json:"labels,omitempty"`
	Annotations       map[string]string `json:"annotations,omitempty"`
	Finalizers        []string          `json:"finalizers,omitempty"`
	OwnerReferences   []Owner           `json:"ownerReferences,omitempty"`
	CreationTimestamp time.Time         `json:"creationTimestamp,omitzero"`
	// DeletionTimestamp of a pod is when its grace period ends.
	DeletionTimestamp time.Time `json:"deletionTimestamp,omitzero"`
}

// Deleting reports whether the object's deletion has been requested.
func (m Meta) Deleting() bool { return !m.DeletionTimestamp.IsZero() }

// String returns NAMESPACE/NAME, or the name of an object without a namespace.
func (m Meta) String() string {
	if m.Namespace == "" {
		return m.Name
	}
	return m.Namespace + "/" + m.Name
}

// Owner is a reference to the object with which another one is deleted.
type Owner struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Name       string `json:"name"`
	UID        string `json:"uid"`
	Controller bool   `json:"controller,omitempty"`
}

// Any is an object of any kind.
type Any struct{ Metadata Meta }

// ManagedMeta is Meta with the clients that have written the object, which are often half of its size
// (https://kubernetes.io/docs/reference/using-api/server-side-apply/#managed-fields).
type ManagedMeta struct {
	Meta
	ManagedFields []Writer `json:"managedFields,omitempty"`
}

// Managed is an object of any kind, with its writers.
type Managed struct{ Metadata ManagedMeta }

// Writer is a client that has written an object, with some of the fields that it owns.
type Writer struct {
	Manager     string `json:"manager"`
	Operation   string `json:"operation"`
	Subresource string `json:"subresource,omitempty"`
	FieldsV1    struct {
		Metadata struct {
			Annotations map[string]struct{} `json:"f:annotations,omitempty"`
			Finalizers  map[string]struct{} `json:"f:finalizers,omitempty"`
		} `json:"f:metadata,omitzero"`
		Spec struct {
			Unschedulable *struct{} `json:"f:unschedulable,omitempty"`
		} `json:"f:spec,omitzero"`
	} `json:"fieldsV1,omitzero"`
}

// WrittenBy reports whether a field manager has written the object.
func (m ManagedMeta) WrittenBy(manager string) bool {
	return slices.ContainsFunc(m.ManagedFields, func(w Writer) bool { return w.Manager == manager })
}

// SetBy returns the program that has set a finalizer, as it names itself, or "".
func (m ManagedMeta) SetBy(finalizer string) string {
	for _, w := range m.ManagedFields {
		if _, is := w.FieldsV1.Metadata.Finalizers[fmt.Sprintf("v:%q", finalizer)]; is {
			return w.Manager
		}
	}
	return ""
}

// Condition is one condition of an object's status.
type Condition struct {
	Type               string    `json:"type"`
	Status             string    `json:"status"`
	Reason             string    `json:"reason,omitempty"`
	Message            string    `json:"message,omitempty"`
	LastTransitionTime time.Time `json:"lastTransitionTime,omitzero"`
}

// Conditions are those of one object.
type Conditions []Condition

// Of returns the condition of a type, or a zero one.
func (all Conditions) Of(kind string) Condition {
	i := slices.IndexFunc(all, func(c Condition) bool { return c.Type == kind })
	if i < 0 {
		return Condition{}
	}
	return all[i]
}

// True reports whether the condition of a type holds.
func (all Conditions) True(kind string) bool { return all.Of(kind).Status == "True" }
