// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
)

// Node is the part of a Node that steps read.
type Node struct {
	Metadata kube.ManagedMeta
	Spec     struct {
		PodCIDR       string
		Unschedulable bool
		Taints        []json.RawMessage // unparsed, as controllers use fields that Taint lacks
	}
	Status struct {
		Conditions Conditions
		NodeInfo   struct{ BootID, KubeletVersion string }
	}
}

// Conditions are those in the status of an API object.
type Conditions kube.Conditions

// IsTrue reports whether the object has a condition that is true. The error says why one is not.
func (all Conditions) IsTrue(kind string) (bool, error) {
	for _, c := range all {
		switch {
		case c.Type == kind && c.Status == "True":
			return true, nil
		case c.Type == kind:
			return false, fmt.Errorf("%s: %s", c.Reason, c.Message)
		}
	}
	return false, nil
}

// ready reports whether the node is Ready.
func (n Node) ready() bool {
	is, _ := n.Status.Conditions.IsTrue("Ready")
	return is
}

// lost reports whether kube-controller-manager has missed the reports of the node's kubelet for
// --node-monitor-grace-period (pkg/controller/nodelifecycle).
func (n Node) lost() bool {
	for _, c := range n.Status.Conditions {
		if c.Type == "Ready" {
			return c.Status == "Unknown"
		}
	}
	return false
}

// takesPods reports whether the scheduler may assign any pod to the node.
func (n Node) takesPods() bool {
	closed := func(raw json.RawMessage) bool {
		var taint struct{ Effect string }
		return json.Unmarshal(raw, &taint) != nil || taint.Effect != "PreferNoSchedule"
	}
	return n.ready() && !n.Spec.Unschedulable && !slices.ContainsFunc(n.Spec.Taints, closed)
}

// cordonTaint is the key of the taint that kube-controller-manager gives cordoned nodes
// (pkg/controller/nodelifecycle).
const cordonTaint = "node.kubernetes.io/unschedulable"

func (n Node) hasTaint(key string) bool {
	return slices.ContainsFunc(n.Spec.Taints, func(raw json.RawMessage) bool {
		var taint struct{ Key string }
		return json.Unmarshal(raw, &taint) == nil && taint.Key == key
	})
}

// NodePath returns the path of a Node in the API.
func NodePath(name string) string { return kube.Object(kube.Nodes, "", name) }

// GetNode reads a Node.
func GetNode(ctx context.Context, h *host.Host, as kube.Credentials, name string) (Node, error) {
	var n Node
	return n, step.GetObject(ctx, h, as, NodePath(name), &n)
}

func listNodes(ctx context.Context, h *host.Host, as kube.Credentials) ([]Node, error) {
	return kube.List[Node](kube.Reader(ctx, h.API, as), kube.Nodes)
}

// NodePatch is a change to a Node (RFC 7386): fields by name, nil to remove one.
type NodePatch struct {
	Metadata kube.PatchMeta `json:"metadata"`
	Spec     map[string]any `json:"spec,omitempty"`
}

// nodeTries is how often a change of a Node is tried if other clients change it at the
// same time. The kubelet and three controllers write to a new Node within its first
// second.
const nodeTries = 20

// ChangeNode reads a Node, calls change to fill in a patch, and applies the patch. If
// another client has changed the Node in between, it starts again.
func ChangeNode(ctx context.Context, h *host.Host, as kube.Credentials, name string, change func(Node, *NodePatch) error) error {
	var err error
	for range nodeTries {
		if err = changeNodeOnce(ctx, h, as, name, change); !kube.IsConflict(err) {
			return err
		}
	}
	return err
}

func changeNodeOnce(ctx context.Context, h *host.Host, as kube.Credentials, name string, change func(Node, *NodePatch) error) error {
	n, err := GetNode(ctx, h, as, name)
	if err != nil {
		return err
	}
	var patch NodePatch
	patch.Metadata.ResourceVersion = n.Metadata.ResourceVersion
	if err := change(n, &patch); err != nil {
		return err
	}
	body, err := json.Marshal(patch)
	if err != nil {
		return err
	}
	_, err = h.API.Call(ctx, as, kube.Call{
		Method: http.MethodPatch, Path: NodePath(name), ContentType: "application/merge-patch+json", Body: body,
	})
	return err
}
