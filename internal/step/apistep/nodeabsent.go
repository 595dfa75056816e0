// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// NodeAbsent deletes a Node. Kubernetes then deletes its Lease and CSINode, which the
// Node owns, its pods after 40 seconds (pkg/controller/podgc), and its certificate
// requests within a day (pkg/controller/certificates/cleaner). Its volumes must be
// detached before; see VolumesDetached.
//
// The kubelet must be stopped before, as it registers the Node again when it starts.
type NodeAbsent struct {
	As   kube.Credentials
	Node string
	// UID is that of the Node to delete; "" means any. It keeps a repeated run from
	// deleting the Node of a new machine with the same name.
	UID     string
	Timeout time.Duration // for other programs' finalizers
}

var _ = step.Declare[NodeAbsent]("node-absent", step.ReasonMembers)

func (a NodeAbsent) String() string { return fmt.Sprintf("no node %s", a.Node) }

// Touches returns nil: the step changes nothing on the host.
func (a NodeAbsent) Touches() []step.Touch { return nil }

// Done reports whether the API server does not have the Node.
func (a NodeAbsent) Done(ctx context.Context, h *host.Host) (bool, error) {
	n, err := GetNode(ctx, h, a.As, a.Node)
	if kube.IsNotFound(err) {
		return true, nil
	}
	return err == nil && a.another(n), err
}

// another reports whether the Node is that of a newer machine.
func (a NodeAbsent) another(n Node) bool { return a.UID != "" && n.Metadata.UID != a.UID }

// Do deletes the Node and waits until its finalizers are done.
func (a NodeAbsent) Do(ctx context.Context, h *host.Host) error {
	return a.DoReporting(ctx, h, step.Silently)
}

// DoReporting is Do; report is called with the finalizers for which it waits.
func (a NodeAbsent) DoReporting(ctx context.Context, h *host.Host, report func(string)) error {
	deleted := false
	return poll.Within(ctx, a.Timeout, report, func(ctx context.Context) (string, error) {
		if !deleted {
			err := a.delete(ctx, h)
			if passing(err) {
				return fmt.Sprintf("node %s cannot be deleted: %v", a.Node, err), nil
			}
			if err != nil {
				return "", err
			}
			deleted = true
		}
		n, err := GetNode(ctx, h, a.As, a.Node)
		switch {
		case kube.IsNotFound(err) || err == nil && a.another(n):
			return "", nil
		case err != nil:
			return fmt.Sprintf("node %s cannot be read: %v", a.Node, err), nil
		}
		return fmt.Sprintf("node %s waits for the finalizers %s: check whether their controllers run",
			a.Node, strings.Join(n.Metadata.Finalizers, ", ")), nil
	})
}

func (a NodeAbsent) delete(ctx context.Context, h *host.Host) error {
	call := kube.Call{Method: http.MethodDelete, Path: NodePath(a.Node)}
	if a.UID != "" {
		body, err := json.Marshal(map[string]any{"preconditions": map[string]string{"uid": a.UID}})
		if err != nil {
			return err
		}
		call.ContentType, call.Body = "application/json", body
	}
	_, err := h.API.Call(ctx, a.As, call)
	if kube.IsNotFound(err) || kube.IsConflict(err) {
		return nil // deleted, or replaced by that of another machine
	}
	return err
}

// VolumesDetached waits until no volume is attached to a node. If the Node is deleted
// earlier, its volumes stay attached for six more minutes
// (pkg/controller/volume/attachdetach, ReconcilerMaxWaitForUnmountDuration), and pods
// that use them cannot start on other nodes.
type VolumesDetached struct {
	step.Waits
	As      kube.Credentials
	Node    string
	Timeout time.Duration
}

var _ = step.Declare[VolumesDetached]("detached", step.Stays)

func (v VolumesDetached) Depends(on Dependencies) (unit string) {
	on.API(v.As)
	return templates.ControllerManagerService // which detaches them
}

func (v VolumesDetached) String() string {
	return fmt.Sprintf("no volume is attached to node %s", v.Node)
}
func (v VolumesDetached) Within() time.Duration { return v.Timeout }

// Done reads the VolumeAttachments once.
func (v VolumesDetached) Done(ctx context.Context, h *host.Host) (bool, error) {
	type attachment struct {
		Spec struct {
			NodeName, Attacher string
			Source             struct{ PersistentVolumeName string }
		}
	}
	attachments, err := kube.List[attachment](kube.Reader(ctx, h.API, v.As), kube.VolumeAttachments)
	if err != nil {
		return false, err
	}
	var attached []string
	for _, a := range attachments {
		if a.Spec.NodeName == v.Node {
			attached = append(attached, fmt.Sprintf("%s (%s)", a.Spec.Source.PersistentVolumeName, a.Spec.Attacher))
		}
	}
	if len(attached) > 0 {
		return false, errors.New("still attached: " + strings.Join(attached, ", "))
	}
	return true, nil
}
