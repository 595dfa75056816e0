// SPDX-License-Identifier: Apache-2.0

// Package retention keeps the data of a volume after its claim was deleted. The PersistentVolume stays in the phase
// Released, from which it can be bound again, and its data is deleted only together with that object: by an
// administrator, after a week, or when its node runs out of space.
//
// The provisioner's main.go is built with this package in place of the library that it wraps.
package retention

import (
	"context"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/sig-storage-lib-external-provisioner/v11/controller"
)

// The library's defaults.
const (
	DefaultThreadiness              = controller.DefaultThreadiness
	DefaultFailedProvisionThreshold = controller.DefaultFailedProvisionThreshold
	DefaultFailedDeleteThreshold    = controller.DefaultFailedDeleteThreshold
)

// The library's options.
var (
	LeaderElection           = controller.LeaderElection
	FailedProvisionThreshold = controller.FailedProvisionThreshold
	FailedDeleteThreshold    = controller.FailedDeleteThreshold
	Threadiness              = controller.Threadiness
)

// guarded is a provisioner that deletes data only when its PersistentVolume is deleted.
type guarded struct{ controller.Provisioner }

// ShouldDelete implements controller.DeletionGuard.
func (guarded) ShouldDelete(_ context.Context, volume *v1.PersistentVolume) bool {
	return volume.DeletionTimestamp != nil
}

// NewProvisionController returns the library's controller, and ends the retention of volumes until ctx ends.
func NewProvisionController(
	ctx context.Context, client kubernetes.Interface, name string, provisioner controller.Provisioner, options ...func(*controller.ProvisionController) error,
) *controller.ProvisionController {
	factory := informers.NewSharedInformerFactoryWithOptions(client, controller.DefaultResyncPeriod, informers.WithTransform(trimNode))
	volumes, nodes := factory.Core().V1().PersistentVolumes(), factory.Core().V1().Nodes()
	e := &expiry{client: client, provisioner: name, volumes: volumes.Lister(), nodes: nodes.Lister(), deletions: map[string]deletion{}}
	options = append(options, controller.AddFinalizer(true), controller.VolumesInformer(volumes.Informer()))
	c := controller.NewProvisionController(ctx, client, name, guarded{provisioner}, options...)
	factory.Start(ctx.Done())
	go e.run(ctx)
	return c
}

// trimNode keeps the memory of a large cluster's nodes small.
func trimNode(object any) (any, error) {
	node, is := object.(*v1.Node)
	if !is {
		return object, nil
	}
	trimmed := &v1.Node{}
	trimmed.Name, trimmed.ResourceVersion = node.Name, node.ResourceVersion
	trimmed.Annotations = map[string]string{lowDisk: node.Annotations[lowDisk]}
	return trimmed, nil
}
