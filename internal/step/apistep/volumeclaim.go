// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"context"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
)

// Claim is a PersistentVolumeClaim.
type Claim struct {
	Metadata kube.ManagedMeta
	Spec     struct {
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
func GetClaim(ctx context.Context, h *host.Host, as kube.Credentials, path string) (*Claim, error) {
	var c Claim
	err := step.GetObject(ctx, h, as, path, &c)
	if kube.IsNotFound(err) {
		return nil, nil //nolint:nilnil // no claim is no fault
	}
	return &c, err
}
