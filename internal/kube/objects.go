// SPDX-License-Identifier: Apache-2.0

package kube

import "time"

// Meta has the metadata by which objects are found. The types of k8s.io/api would make muster-node a third larger.
type Meta struct {
	Namespace, Name   string
	Labels            map[string]string
	Annotations       map[string]string
	CreationTimestamp time.Time
	DeletionTimestamp time.Time
}

// Deleting reports whether the object's deletion has been requested.
func (m Meta) Deleting() bool { return !m.DeletionTimestamp.IsZero() }

// Any is an object of any kind.
type Any struct{ Metadata Meta }
