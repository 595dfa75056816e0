// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/volumes"
)

type claim struct {
	Metadata kube.Meta
	Status   struct{ Phase string }
}

func claimPath(item volumes.Item) string {
	return kube.Object(kube.Claims, item.Object.Spec.ClaimRef.Namespace, item.Object.Spec.ClaimRef.Name)
}

func (j *job) claim(ctx context.Context, item volumes.Item) (claim, error) {
	return kube.Read[claim](j.l.store.Get(ctx), claimPath(item))
}

// boundClaims returns the task's claims that exist.
func (j *job) boundClaims() (all []string) {
	for _, item := range j.Items {
		if !item.Object.Released() {
			all = append(all, item.Object.Claim())
		}
	}
	return all
}

// holders returns the pods of the volumes that have a node.
func (j *job) holders(ctx context.Context) ([]workload.Pod, error) {
	pods, err := workload.ListPods(j.l.store.Get(ctx), kube.In(kube.Pods, j.Items[0].Object.Spec.ClaimRef.Namespace))
	return slices.DeleteFunc(volumes.Users(pods, j.boundClaims()...), func(p workload.Pod) bool { return p.Spec.NodeName == "" }), err
}

// stopPods evicts the pods of the detached volumes. Their successors wait for the PersistentVolumes.
func (j *job) stopPods(ctx context.Context) error {
	if j.Lost {
		return j.deleteMisplaced(ctx)
	}
	err := poll.Within(ctx, j.Timeout, func(waitsFor string) { j.report(ctx, waitsFor) }, func(ctx context.Context) (waitsFor string, err error) {
		for _, item := range j.Items {
			if c, err := j.claim(ctx, item); err == nil && !item.Object.Released() && c.Status.Phase == "Bound" {
				return "waiting until Kubernetes starts no pod with " + item.Object.Claim(), nil
			}
		}
		pods, err := j.holders(ctx)
		for _, p := range pods {
			waitsFor = fmt.Sprintf("waiting for pod %s to end", p)
			if p.Ending() {
				continue
			}
			_, err := j.l.API.Call(ctx, j.l.As, kube.Evict(p.Metadata.Meta))
			if err != nil && !kube.IsNotFound(err) && !kube.IsConflict(err) {
				return fmt.Sprintf("pod %s cannot be evicted: %v", p, err), nil
			}
		}
		return waitsFor, err
	})
	if err != nil {
		return fmt.Errorf("stop the pods: %w", err)
	}
	return nil
}

// deleteMisplaced deletes the pods that wait for a lost volume at a place where it does not return.
func (j *job) deleteMisplaced(ctx context.Context) error {
	pods, err := j.holders(ctx)
	stays := !slices.ContainsFunc(j.Items, func(item volumes.Item) bool { return !item.InPlace })
	for _, p := range pods {
		if stays && p.Spec.NodeName == j.Node {
			continue
		}
		failed := j.l.store.Send(ctx, kube.DeleteUnchanged(kube.Object(kube.Pods, p.Metadata.Namespace, p.Metadata.Name), p.Metadata.UID, ""))
		if !kube.IsNotFound(failed) && !kube.IsConflict(failed) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

// attach creates the PersistentVolume of an item. The change of the claim has Kubernetes bind it again at once, and not at its next resync.
func (j *job) attach(ctx context.Context, item volumes.Item, node, directory string) error {
	if err := j.l.store.Attach(ctx, item.Object.At(node, directory)); err != nil || item.Object.Released() {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	// The resync binds the claim if this does not.
	_ = poll.Until(ctx, func(ctx context.Context) (bool, error) {
		if c, err := j.claim(ctx, item); err != nil || c.Status.Phase == "Bound" {
			return true, err
		}
		annotations := map[string]*string{"muster/attached": new(time.Now().UTC().Format(time.RFC3339Nano))}
		if _, provisioned := item.Object.Metadata.Annotations[catalogue.VolumeNode]; provisioned {
			annotations["volume.kubernetes.io/selected-node"] = &node
		}
		return false, j.l.store.Send(ctx, kube.PatchOf(claimPath(item), kube.PatchMeta{Annotations: annotations}))
	})
	return nil
}
