// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"maps"
	"slices"
	"strings"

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
		Resources                  struct{ Requests Resources }
		Overhead                   Resources
		NodeSelector               map[string]string
		Affinity                   *Affinity
		Tolerations                []Toleration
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
	Resources           struct{ Requests Resources }
}

// ContainerPort is a port that a container declares.
type ContainerPort struct {
	Name, Protocol          string
	ContainerPort, HostPort uint16
}

// Volume has the used fields of a pod's volume.
type Volume struct {
	Name                  string
	PersistentVolumeClaim *struct{ ClaimName string }
	Ephemeral, EmptyDir   *struct{}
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

// Restarted reports whether the log of the container's last exit is that of `kubectl logs --previous`. That of a container
// that has just ended is its current one, and the kubelet has deleted the one before (pkg/kubelet/kubelet_pods.go, validateContainerLogStatus).
func (c Container) Restarted() bool { return c.State.Terminated == nil }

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

func (p Pod) String() string { return p.Metadata.Namespace + "/" + p.Metadata.Name }

// controller returns the kind and the name of the pod's controller, empty if it has none.
func (p Pod) controller() (kind, name string) {
	for _, o := range p.Metadata.OwnerReferences {
		if o.Controller {
			return o.Kind, o.Name
		}
	}
	return "", ""
}

// Workload returns the kind and name of what runs the pod, such as "Deployment shop/cart",
// or "" if it has no controller. A Deployment names its ReplicaSets by its own name and the
// hash in the pods' label (pkg/controller/deployment/sync.go, getNewReplicaSet).
func (p Pod) Workload() string {
	kind, name := p.controller()
	if kind == "" {
		return ""
	}
	hash := p.Metadata.Labels[templateLabel]
	if deployment, ok := strings.CutSuffix(name, "-"+hash); ok && hash != "" && kind == "ReplicaSet" {
		kind, name = Deployment, deployment
	}
	return kind + " " + p.Metadata.Namespace + "/" + name
}

// Ending reports whether the pod was deleted and is terminating.
func (p Pod) Ending() bool { return p.Metadata.Deleting() }

// Ready reports whether the pod serves.
func (p Pod) Ready() bool {
	return p.Status.Conditions.True("Ready") && !p.Ending()
}

// Owner is Workload, or else the pod itself in the same form.
func (p Pod) Owner() string {
	if kind, _ := p.controller(); kind == "" || kind == "Node" {
		return "Pod " + p.String()
	}
	return p.Workload()
}

// Containers returns the status of the init containers, and then of the others.
func (p Pod) Containers() []Container {
	return slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses)
}

// Restarts counts as kubectl does: init containers until the pod is initialized, and then the containers that keep running.
func (p Pod) Restarts() int {
	initialized := p.Status.Conditions.True("Initialized")
	n := 0
	for _, c := range p.Status.InitContainerStatuses {
		sidecar := slices.ContainsFunc(p.Spec.InitContainers, func(spec ContainerSpec) bool { return spec.Name == c.Name && spec.RestartPolicy == "Always" })
		if !initialized || sidecar {
			n += c.RestartCount
		}
	}
	for _, c := range p.Status.ContainerStatuses {
		n += c.RestartCount
	}
	return n
}

// Requests returns what the pod takes of a node's allocatable resources (k8s.io/component-helpers/resource, PodRequests).
func (p Pod) Requests() Resources {
	running := Resources{Pods: unit}
	starting := Resources{}
	for _, c := range p.Spec.InitContainers {
		if c.RestartPolicy == "Always" {
			running.add(c.Resources.Requests)
			continue
		}
		for name, amount := range c.Resources.Requests {
			starting[name] = max(starting[name], amount+running[name])
		}
	}
	for _, c := range p.Spec.Containers {
		running.add(c.Resources.Requests)
	}
	for name, amount := range starting {
		running[name] = max(running[name], amount)
	}
	maps.Copy(running, p.Spec.Resources.Requests)
	running.add(p.Spec.Overhead)
	return running
}
