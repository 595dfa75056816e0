// SPDX-License-Identifier: Apache-2.0

package stuck

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
)

// plain is an object of which only the metadata matter.
type plain struct{ Metadata kube.ManagedMeta }

// claims finds PersistentVolumeClaims that are not deleted. Kubernetes keeps one as long as a pod
// uses it, also one that has completed (k8s.io/kubernetes/pkg/controller/volume/pvcprotection).
func (v *view) claims(ctx context.Context) error {
	all, err := objects.List[plain](ctx, v, kube.In(kube.Claims, v.namespace), nil)
	for _, c := range all {
		if !v.late(c.Metadata) {
			continue
		}
		var users []string
		for _, p := range v.pods {
			if p.Metadata.Namespace == c.Metadata.Namespace && p.Spec.NodeName != "" && slices.Contains(p.Claims(), c.Metadata.Name) {
				users = append(users, p.Metadata.Name)
			}
		}
		o := object("pvc", c.Metadata)
		if len(users) == 0 {
			v.finalizers(o, c.Metadata)
			continue
		}
		v.found(o, faults.Found(fault.ClaimUsed, "these pods use the claim: "+strings.Join(users, ", ")), map[string]string{"POD": users[0]})
	}
	return err
}

// volume has the used fields of a PersistentVolume.
type volume struct {
	Metadata kube.ManagedMeta
	Spec     struct {
		ClaimRef *kube.ManagedMeta
		CSI      struct{ Driver string }
	}
	Status struct{ Phase, Message string }
}

// volumes finds PersistentVolumes that are not deleted. They belong to no namespace, but their
// claims do.
func (v *view) volumes(ctx context.Context) error {
	all, err := objects.List[volume](ctx, v, kube.Volumes, nil)
	for _, p := range all {
		claim := p.Spec.ClaimRef
		late := v.late(p.Metadata)
		if !late && p.Status.Phase != "Failed" || v.namespace != "" && (claim == nil || claim.Namespace != v.namespace) {
			continue
		}
		o := object("pv", p.Metadata)
		driver := cmp.Or(p.Spec.CSI.Driver, "the storage driver")
		switch {
		case late && p.Status.Phase == "Bound" && claim != nil:
			v.found(o, faults.Found(fault.VolumeClaimed, fmt.Sprintf("the volume is bound to claim %s", claim)), map[string]string{"NAMESPACE": claim.Namespace, "CLAIM": claim.Name})
		case p.Status.Phase == "Failed":
			v.found(o, faults.Found(fault.VolumeNotRemoved, fmt.Sprintf("%s could not delete the volume: %s", driver, p.Status.Message)), nil)
		case slices.ContainsFunc(p.Metadata.Finalizers, func(f string) bool { return !slices.Contains(own, f) }):
			v.found(o, faults.Found(fault.VolumeNotRemoved, driver+" has not deleted the volume"), nil)
		default:
			v.finalizers(o, p.Metadata)
		}
	}
	return err
}

// attachment has the used fields of a VolumeAttachment.
type attachment struct {
	Metadata kube.ManagedMeta
	Spec     struct {
		Attacher, NodeName string
		Source             struct{ PersistentVolumeName string }
	}
	Status struct{ DetachError struct{ Message string } }
}

// attachments finds volumes that are not detached from a node.
func (v *view) attachments(ctx context.Context) error {
	if v.namespace != "" {
		return nil // they have none
	}
	all, err := objects.List[attachment](ctx, v, kube.VolumeAttachments, nil)
	for _, a := range all {
		if !v.late(a.Metadata) {
			continue
		}
		says := fmt.Sprintf("%s has not detached volume %s from node %s", a.Spec.Attacher, a.Spec.Source.PersistentVolumeName, a.Spec.NodeName)
		if message := a.Status.DetachError.Message; message != "" {
			says += ": " + message
		}
		v.found(object("volumeattachment", a.Metadata), faults.Found(fault.VolumeAttached, says), map[string]string{"NODE": a.Spec.NodeName})
	}
	return err
}
