// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/templates"
)

// answers checks whether the runtime answers on the kubelet's socket.
func (h prober) answers(ctx context.Context) *Finding {
	status, err := h.runtime.Status(ctx)
	if err != nil {
		return found(fault.CRISilent, fmt.Sprintf("containerd runs and does not answer at %s: %s", templates.ContainerdSocket, Reason(err)),
			h.log(ctx, templates.ContainerdService)...)
	}
	if status.Ready != "" {
		return found(fault.CRISilent, "containerd reports that it is not ready: "+status.Ready, h.log(ctx, templates.ContainerdService)...)
	}
	return nil
}

// network checks whether the runtime has a network for pods.
func (h prober) network(ctx context.Context) *Finding {
	status, err := h.runtime.Status(ctx)
	if err != nil {
		return h.answers(ctx)
	}
	if status.Network != "" {
		return found(fault.CNIMissing, "containerd has no network for pods: "+status.Network, h.log(ctx, templates.FlanneldService)...)
	}
	return nil
}

// conditions reads the conditions of the node.
func (h prober) conditions(n apistep.NodeReady) link {
	return func(ctx context.Context) *Finding {
		node, err := kube.Read[Node](kube.Reader(ctx, h.API, n.As), kube.Object(kube.Nodes, "", n.Node))
		if err != nil {
			return nil // registers reports a missing node
		}
		return node.Finding()
	}
}

// Node has the used fields of a Node.
type Node workload.Node

// Ready reports whether the node is ready.
func (n Node) Ready() bool { return n.Status.Conditions.True("Ready") }

// TakesPods reports whether the scheduler may assign any pod to the node, now or once `muster apply`
// returns it to service. A node in maintenance stays out of it.
func (n Node) TakesPods() bool {
	for _, t := range n.Spec.Taints {
		if t.Effect != "PreferNoSchedule" && t.Key != "node.kubernetes.io/unschedulable" {
			return false
		}
	}
	return !n.Spec.Unschedulable || n.Metadata.Annotations[apistep.CordonNote] == apistep.CordonTemporary
}

// Lost returns the finding that neither muster nor the cluster hears from a node's
// machine, or nil if the cluster does. muster itself could not log in.
func (n Node) Lost() *Finding {
	for _, c := range n.Status.Conditions {
		if c.Type == "Ready" && c.Status == "Unknown" && !n.outOfService() {
			return found(fault.NodeLost, fmt.Sprintf("%s has not reported to the API server since %s either: its StatefulSet pods and its pods with volumes "+
				"do not start elsewhere", n.Metadata.Name, c.LastTransitionTime.UTC().Format("2006-01-02 15:04 UTC")))
		}
	}
	return nil
}

// outOfService reports whether the node's machine was declared to be off (KEP-2268).
func (n Node) outOfService() bool { return n.hasTaint("node.kubernetes.io/out-of-service") }

func (n Node) hasTaint(key string) bool {
	return slices.ContainsFunc(n.Spec.Taints, func(t workload.Taint) bool { return t.Key == key })
}

// Finding returns why a node gets no new pods, or nil.
func (n Node) Finding() *Finding {
	if n.outOfService() {
		return found(fault.NodeOutOfService, n.Metadata.Name+" is marked as powered off: its pods and their volumes were moved to other nodes")
	}
	for _, c := range n.Status.Conditions {
		if strings.HasSuffix(c.Type, "Pressure") && c.Status == "True" {
			name := fault.NodePressure
			if c.Type == "DiskPressure" {
				name = fault.DiskFull
			}
			return found(name, fmt.Sprintf("%s takes no new pods (%s): %s", n.Metadata.Name, c.Type, c.Message))
		}
	}
	for _, c := range n.Status.Conditions {
		if c.Type == "Ready" && c.Status != "True" {
			return found(classify(c.Message, fault.KubeletSilent), fmt.Sprintf("%s is not ready: %s", n.Metadata.Name, c.Message))
		}
	}
	if n.hasTaint("node.cloudprovider.kubernetes.io/uninitialized") {
		return found(fault.NodeUninitialized, n.Metadata.Name+" takes no pods until a cloud controller manager has initialized it")
	}
	if n.Spec.Unschedulable {
		return found(fault.NodeCordoned, n.Metadata.Name+" is cordoned, and gets no new pods")
	}
	return nil
}

// Start returns the finding for the runtime's error about a pod that does not
// start.
func Start(says string) *Finding { return found(classify(says, fault.PodSandbox), says) }

// classify returns the fault that matches a message of containerd or the kubelet
// about a pod that does not start.
func classify(message string, otherwise fault.Code) fault.Code {
	for _, c := range []struct {
		text  string
		fault fault.Code
	}{
		{noSpace, fault.DiskFull},
		{"cni plugin not initialized", fault.CNIMissing},
		{"setup network for sandbox", fault.CNIBroken},
		{"plugin type=", fault.CNIBroken},
		{"no pod gets a network", fault.CNIBroken},
	} {
		if strings.Contains(message, c.text) {
			return c.fault
		}
	}
	return otherwise
}
