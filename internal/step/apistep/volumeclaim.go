// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/step"
)

// Claim is a PersistentVolumeClaim.
type Claim struct {
	Metadata struct {
		Managers
		Annotations       map[string]string
		DeletionTimestamp string
	}
	Spec struct {
		StorageClassName, VolumeName string
		Resources                    struct {
			Requests struct{ Storage resource.Quantity }
		}
	}
}

// Node returns the node with the claim's volume of local-path; empty if it has none.
func (c Claim) Node() string {
	if c.Spec.StorageClassName != catalogue.LocalPath {
		return ""
	}
	return c.Metadata.Annotations["volume.kubernetes.io/selected-node"] // set by the scheduler
}

// GetClaim returns the claim with a path, or nil if it does not exist.
func GetClaim(ctx context.Context, h *host.Host, as host.Credentials, path string) (*Claim, error) {
	var c Claim
	err := step.GetObject(ctx, h, as, path, &c)
	if host.IsNotFound(err) {
		return nil, nil //nolint:nilnil // no claim is no fault
	}
	return &c, err
}

// Managers is the part of an object's metadata with the clients that have written it (KEP-555).
type Managers struct{ ManagedFields []struct{ Manager string } }

// HasMuster reports whether muster has written the object.
func (m Managers) HasMuster() bool {
	return slices.ContainsFunc(m.ManagedFields, func(f struct{ Manager string }) bool { return f.Manager == step.FieldManager })
}
