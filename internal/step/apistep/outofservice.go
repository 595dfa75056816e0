// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
)

// OutOfService adds or removes the taint of a node whose machine is off. With the taint
// Kubernetes detaches the volumes of the node's pods at once, and starts the pods on
// other nodes (KEP-2268, non-graceful node shutdown). Without it the pods are never
// deleted and their volumes stay attached, as Kubernetes cannot know whether the
// machine is off, or only disconnected and still writing.
//
// The caller must know that the machine is off. When the machine is back, the taint
// must be removed, as it evicts every pod.
type OutOfService struct {
	As   kube.Credentials
	Node string
	On   bool
	// Timeout is the longest wait for the node to become not Ready. Kubernetes needs some
	// time to notice that a machine is off (--node-monitor-grace-period).
	Timeout time.Duration `json:",omitempty"`
}

var _ = step.Declare[OutOfService]("outofservice", step.ReasonOther)

// outOfService is the taint that KEP-2268 defines.
var outOfService = Taint{Key: "node.kubernetes.io/out-of-service", Value: "nodeshutdown", Effect: "NoExecute"}

func (o OutOfService) String() string {
	if o.On {
		return fmt.Sprintf("node %s is out of service", o.Node)
	}
	return fmt.Sprintf("node %s is in service", o.Node)
}

// Touches returns nil: the step changes nothing on the host.
func (o OutOfService) Touches() []step.Touch { return nil }

// Done reports whether the node has the taint or, to remove it, does not have it. A
// node that is not registered needs no taint, as its pods are deleted.
func (o OutOfService) Done(ctx context.Context, h *host.Host) (bool, error) {
	n, err := GetNode(ctx, h, o.As, o.Node)
	if kube.IsNotFound(err) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	others, err := o.others(n)
	return err == nil && (len(others) < len(n.Spec.Taints)) == o.On, err
}

// others returns the node's other taints. It compares only the key, as controllers do.
func (o OutOfService) others(n Node) ([]json.RawMessage, error) {
	list := []json.RawMessage{}
	for _, raw := range n.Spec.Taints {
		var t Taint
		if err := json.Unmarshal(raw, &t); err != nil {
			return nil, fmt.Errorf("taints of node %s: %w", o.Node, err)
		}
		if t.Key != outOfService.Key {
			list = append(list, raw)
		}
	}
	return list, nil
}

// Do writes the taint. It returns an error if the node is Ready: with the taint the
// attach/detach controller detaches volumes even if they are mounted
// (pkg/controller/volume/attachdetach/reconciler), and two machines that write to one
// volume destroy its data.
func (o OutOfService) Do(ctx context.Context, h *host.Host) error {
	return ChangeNode(ctx, h, o.As, o.Node, func(n Node, patch *NodePatch) error {
		if o.On && n.ready() {
			return &readyError{o.Node}
		}
		list, err := o.others(n)
		if err != nil {
			return err
		}
		if o.On {
			raw, err := json.Marshal(outOfService)
			if err != nil {
				return err
			}
			list = append(list, raw)
		}
		patch.Spec = map[string]any{"taints": list}
		return nil
	})
}

// DoReporting is Do; report is called while the node is still Ready, or cannot be
// changed yet.
func (o OutOfService) DoReporting(ctx context.Context, h *host.Host, report func(string)) error {
	if o.Timeout == 0 {
		return o.Do(ctx, h.WithAPI(kube.RetryingAPI{API: h.API}))
	}
	released := false
	return poll.Within(ctx, o.Timeout, report, func(ctx context.Context) (string, error) {
		err := o.Do(ctx, h)
		if errtree.Has[*readyError](err) && !released { // if all workers are off, the control plane blames itself for their silence
			_, failed := h.API.Call(ctx, o.As, kube.Call{Method: http.MethodDelete, Path: kube.ContactLease})
			released = failed == nil || kube.IsNotFound(failed)
		}
		if passing(err) {
			return err.Error(), nil
		}
		return "", err
	})
}

// readyError reports that a node is Ready, so its machine is running.
type readyError struct{ node string }

func (e *readyError) Error() string {
	return fmt.Sprintf("node %s is Ready, so its machine runs and writes to its volumes: turn the machine off first", e.node)
}
