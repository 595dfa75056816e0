// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"slices"

	"github.com/muster-project/muster/internal/kube"
)

// Pod has the used fields of a Pod.
type Pod struct {
	Metadata kube.ManagedMeta
	Spec     struct {
		NodeName                   string
		HostNetwork                bool
		Containers, InitContainers []ContainerSpec
		Volumes                    []Volume
	}
	Status struct {
		Phase, Reason, Message, PodIP            string
		Conditions                               kube.Conditions
		InitContainerStatuses, ContainerStatuses []Container
	}
}

// ContainerSpec has the used fields of a container in a pod's specification.
type ContainerSpec struct {
	Name, RestartPolicy string
	Ports               []ContainerPort
}

// ContainerPort is a port that a container declares.
type ContainerPort struct {
	Name, Protocol string
	ContainerPort  uint16
}

// Volume has the used fields of a pod's volume.
type Volume struct {
	Name                  string
	PersistentVolumeClaim *struct{ ClaimName string }
	Ephemeral             *struct{}
}

// Container is the status of a container.
type Container struct {
	Name             string
	Ready            bool
	RestartCount     int
	State, LastState struct {
		Waiting    *struct{ Reason, Message string }
		Running    *struct{}
		Terminated *Exit
	}
}

// Exit is how a container has ended.
type Exit struct {
	ExitCode        int
	Reason, Message string
}

// Crashed reports whether the container has ended and is not ready.
func (c Container) Crashed() bool {
	return !c.Ready && (c.LastState.Terminated != nil || c.State.Terminated != nil)
}

// Ready reports whether the pod is ready.
func (p Pod) Ready() bool { return p.Status.Conditions.Of("Ready").Status == "True" }

// Completed reports whether all containers have ended for good.
func (p Pod) Completed() bool { return p.Status.Phase == "Succeeded" || p.Status.Phase == "Failed" }

// Claims returns the PersistentVolumeClaims that the pod uses. That of an ephemeral volume is
// named after the pod and the volume (k8s.io/component-helpers/storage/ephemeral).
func (p Pod) Claims() []string {
	var all []string
	for _, v := range p.Spec.Volumes {
		switch {
		case v.PersistentVolumeClaim != nil:
			all = append(all, v.PersistentVolumeClaim.ClaimName)
		case v.Ephemeral != nil:
			all = append(all, p.Metadata.Name+"-"+v.Name)
		}
	}
	return all
}

// Ports returns the ports that a Service can name: those of containers, and of init
// containers that keep running (k8s.io/endpointslice, FindPort).
func (p Pod) Ports() []ContainerPort {
	var all []ContainerPort
	for _, c := range p.Spec.Containers {
		all = append(all, c.Ports...)
	}
	for _, c := range p.Spec.InitContainers {
		if c.RestartPolicy == "Always" {
			all = append(all, c.Ports...)
		}
	}
	return slices.Clip(all)
}
