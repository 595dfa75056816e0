// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
)

// node is the part of a Node that steps read.
type node struct {
	Metadata struct {
		Name            string
		UID             string
		ResourceVersion string
		Annotations     map[string]string
		Finalizers      []string
		ManagedFields   []fieldOwner
	}
	Spec struct {
		PodCIDR       string
		Unschedulable bool
		Taints        []json.RawMessage // unparsed, as controllers use fields that Taint lacks
	}
	Status struct {
		Conditions conditions
		NodeInfo   struct{ BootID, KubeletVersion string }
	}
}

// conditions are those in the status of an API object.
type conditions []struct{ Type, Status, Reason, Message string }

// isTrue reports whether the object has a condition that is true. The error says why one is not.
func (all conditions) isTrue(kind string) (bool, error) {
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
func (n node) ready() bool {
	is, _ := n.Status.Conditions.isTrue("Ready")
	return is
}

// lost reports whether kube-controller-manager has missed the reports of the node's kubelet for
// --node-monitor-grace-period (pkg/controller/nodelifecycle).
func (n node) lost() bool {
	for _, c := range n.Status.Conditions {
		if c.Type == "Ready" {
			return c.Status == "Unknown"
		}
	}
	return false
}

// takesPods reports whether the scheduler may assign any pod to the node.
func (n node) takesPods() bool {
	closed := func(raw json.RawMessage) bool {
		var taint struct{ Effect string }
		return json.Unmarshal(raw, &taint) != nil || taint.Effect != "PreferNoSchedule"
	}
	return n.ready() && !n.Spec.Unschedulable && !slices.ContainsFunc(n.Spec.Taints, closed)
}

// cordonTaint is the key of the taint that kube-controller-manager gives cordoned nodes
// (pkg/controller/nodelifecycle).
const cordonTaint = "node.kubernetes.io/unschedulable"

func (n node) hasTaint(key string) bool {
	return slices.ContainsFunc(n.Spec.Taints, func(raw json.RawMessage) bool {
		var taint struct{ Key string }
		return json.Unmarshal(raw, &taint) == nil && taint.Key == key
	})
}

func nodePath(name string) string { return kube.Object(kube.Nodes, "", name) }

func getNode(ctx context.Context, h *host.Host, as host.Credentials, name string) (node, error) {
	var n node
	return n, getObject(ctx, h, as, nodePath(name), &n)
}

func listNodes(ctx context.Context, h *host.Host, as host.Credentials) ([]node, error) {
	return kube.List[node](host.Reader(ctx, h.API, as), kube.Nodes)
}

// getObject reads an object of the API.
func getObject(ctx context.Context, h *host.Host, as host.Credentials, path string, into any) error {
	body, err := h.API.Call(ctx, as, host.Call{Method: http.MethodGet, Path: path})
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

// nodePatch is a change to a Node (RFC 7386): fields by name, nil to remove one.
type nodePatch struct {
	Metadata struct {
		ResourceVersion string         `json:"resourceVersion"`
		Annotations     map[string]any `json:"annotations,omitempty"`
	} `json:"metadata"`
	Spec map[string]any `json:"spec,omitempty"`
}

// nodeTries is how often a change of a Node is tried if other clients change it at the
// same time. The kubelet and three controllers write to a new Node within its first
// second.
const nodeTries = 20

// changeNode reads a Node, calls change to fill in a patch, and applies the patch. If
// another client has changed the Node in between, it starts again.
func changeNode(ctx context.Context, h *host.Host, as host.Credentials, name string, change func(node, *nodePatch) error) error {
	var err error
	for range nodeTries {
		if err = changeNodeOnce(ctx, h, as, name, change); !host.IsConflict(err) {
			return err
		}
	}
	return err
}

func changeNodeOnce(ctx context.Context, h *host.Host, as host.Credentials, name string, change func(node, *nodePatch) error) error {
	n, err := getNode(ctx, h, as, name)
	if err != nil {
		return err
	}
	var patch nodePatch
	patch.Metadata.ResourceVersion = n.Metadata.ResourceVersion
	if err := change(n, &patch); err != nil {
		return err
	}
	body, err := json.Marshal(patch)
	if err != nil {
		return err
	}
	_, err = h.API.Call(ctx, as, host.Call{
		Method: http.MethodPatch, Path: nodePath(name), ContentType: "application/merge-patch+json", Body: body,
	})
	return err
}
