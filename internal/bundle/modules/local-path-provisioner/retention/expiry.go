// SPDX-License-Identifier: Apache-2.0

package retention

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	listers "k8s.io/client-go/listers/core/v1"
	"k8s.io/klog/v2"
)

const (
	// keep is KeepDeletedVolumes of muster's package internal/catalogue.
	keep = 7 * 24 * time.Hour
	// lowDisk is the annotation of a Node that muster's package internal/daemon/lowdisk writes.
	lowDisk = "muster/low-disk"

	provisionedBy = "pv.kubernetes.io/provisioned-by"
	selectedNode  = "local.path.provisioner/selected-node"
	// finalizer is the one with which the library deletes the data before the object.
	finalizer = "external-provisioner.volume.kubernetes.io/finalizer"

	interval = 2 * time.Second
	// deletionTime is how long the deletion of one volume delays that of the next one on its node.
	deletionTime = 3 * time.Minute
	// reportTime is how long a node's report may take to arrive. An earlier one does not show the space that was freed.
	reportTime = 5 * time.Second
)

// expiry deletes the PersistentVolumes whose retention has ended.
type expiry struct {
	client      kubernetes.Interface
	provisioner string
	volumes     listers.PersistentVolumeLister
	nodes       listers.NodeLister
	deletions   map[string]deletion // the last one, by node
}

type deletion struct {
	seen   time.Time // when it was last in progress
	report string    // the node's last one that preceded its end, and so is no reason for another deletion
}

func (e *expiry) run(ctx context.Context) {
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		if err := e.check(ctx, time.Now()); err != nil {
			klog.Errorf("end the retention of volumes: %v", err)
		}
	}, interval)
}

func (e *expiry) check(ctx context.Context, now time.Time) error {
	all, err := e.volumes.List(labels.Everything())
	if err != nil {
		return err
	}
	kept := slices.DeleteFunc(all, func(v *v1.PersistentVolume) bool {
		return v.Annotations[provisionedBy] != e.provisioner || v.Status.Phase != v1.VolumeReleased ||
			v.Spec.PersistentVolumeReclaimPolicy != v1.PersistentVolumeReclaimDelete || v.Status.LastPhaseTransitionTime == nil
	})
	slices.SortFunc(kept, func(a, b *v1.PersistentVolume) int {
		return a.Status.LastPhaseTransitionTime.Compare(b.Status.LastPhaseTransitionTime.Time)
	})
	for _, v := range kept {
		if v.DeletionTimestamp != nil && now.Sub(v.DeletionTimestamp.Time) < deletionTime {
			e.deletions[v.Annotations[selectedNode]] = deletion{seen: now}
		}
	}
	for node, d := range e.deletions {
		if now.Sub(d.seen) < reportTime {
			e.deletions[node] = deletion{d.seen, e.report(node)}
		}
	}
	for _, v := range kept {
		switch {
		case v.DeletionTimestamp != nil:
		case !slices.Contains(v.Finalizers, finalizer): // the library adds it only to bound volumes
			v = v.DeepCopy()
			v.Finalizers = append(v.Finalizers, finalizer)
			_, failed := e.client.CoreV1().PersistentVolumes().Update(ctx, v, metav1.UpdateOptions{})
			err = errors.Join(err, failed)
		case now.Sub(v.Status.LastPhaseTransitionTime.Time) >= keep:
			err = errors.Join(err, e.delete(ctx, v, now))
		case e.needsRoom(v):
			err = errors.Join(err, e.deleteEarly(ctx, v, now))
		}
	}
	return err
}

func (e *expiry) report(name string) string {
	node, err := e.nodes.Get(name)
	if err != nil { // the node has left
		return ""
	}
	return node.Annotations[lowDisk]
}

// needsRoom reports whether a volume's node has a new report that its directory is running out of space.
func (e *expiry) needsRoom(v *v1.PersistentVolume) bool {
	node := v.Annotations[selectedNode]
	text := e.report(node)
	var low struct{ Directories []string }
	if text == e.deletions[node].report || json.Unmarshal([]byte(text), &low) != nil {
		return false
	}
	for dir := directory(v); dir != "/" && dir != "."; dir = path.Dir(dir) {
		if slices.Contains(low.Directories, dir) {
			return true
		}
	}
	return false
}

func directory(v *v1.PersistentVolume) string {
	switch {
	case v.Spec.Local != nil:
		return v.Spec.Local.Path
	case v.Spec.HostPath != nil:
		return v.Spec.HostPath.Path
	}
	return "."
}

// delete fails if the volume has changed since it was read: it may be bound again.
func (e *expiry) delete(ctx context.Context, v *v1.PersistentVolume, now time.Time) error {
	node := v.Annotations[selectedNode]
	e.deletions[node] = deletion{now, e.report(node)}
	klog.Infof("deleting the released volume %s on %s", v.Name, node)
	unchanged := metav1.Preconditions{ResourceVersion: &v.ResourceVersion}
	return e.client.CoreV1().PersistentVolumes().Delete(ctx, v.Name, metav1.DeleteOptions{Preconditions: &unchanged})
}

func (e *expiry) deleteEarly(ctx context.Context, v *v1.PersistentVolume, now time.Time) error {
	if err := e.delete(ctx, v, now); err != nil {
		return err
	}
	_, err := e.client.CoreV1().Events(metav1.NamespaceDefault).Create(ctx, &v1.Event{
		ObjectMeta:     metav1.ObjectMeta{GenerateName: v.Name + "."},
		InvolvedObject: v1.ObjectReference{APIVersion: "v1", Kind: "PersistentVolume", Name: v.Name, UID: v.UID},
		Type:           v1.EventTypeWarning,
		Reason:         "VolumeDeletedEarly",
		Message:        fmt.Sprintf("deleted %s before the end of its retention, because node %s is running out of disk space", directory(v), v.Annotations[selectedNode]),
		Source:         v1.EventSource{Component: e.provisioner},
		FirstTimestamp: metav1.NewTime(now),
		LastTimestamp:  metav1.NewTime(now),
		Count:          1,
	}, metav1.CreateOptions{})
	return err
}
