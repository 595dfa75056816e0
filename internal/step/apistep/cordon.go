// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"context"
	"fmt"
	"slices"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
)

// Cordon cordons or uncordons a node. It does not uncordon a node that an administrator
// has cordoned: an annotation marks those that muster has cordoned.
type Cordon struct {
	As   kube.Credentials
	Node string
	On   bool
	// Temporary is set while a host leaves the cluster or is upgraded. If that is interrupted,
	// the next run of `muster apply` uncordons the node, with Temporary set, too: that leaves
	// nodes in maintenance as they are.
	Temporary bool
}

var _ = step.Declare[Cordon]("cordon", step.ReasonOther)

// CordonNote is the annotation of nodes that muster has cordoned. Its value is CordonTemporary
// if the next run of `muster apply` may uncordon them.
const (
	CordonNote      = "muster/cordoned"
	CordonTemporary = "temporary"
)

func (c Cordon) String() string {
	if c.On {
		return fmt.Sprintf("node %s takes no new pods", c.Node)
	}
	return fmt.Sprintf("node %s takes new pods again", c.Node)
}

// Touches returns nil: the step changes nothing on the host.
func (c Cordon) Touches() []step.Touch { return nil }

// Done reports whether the node is unschedulable or, to uncordon, not cordoned by
// muster. A node that is not registered needs no change.
func (c Cordon) Done(ctx context.Context, h *host.Host) (bool, error) {
	n, err := GetNode(ctx, h, c.As, c.Node)
	if kube.IsNotFound(err) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	return !c.Changes(n), nil
}

// Changes reports whether the node has to be changed. One in maintenance stays so until
// that ends, whoever else cordons or uncordons it.
func (c Cordon) Changes(n Node) bool {
	note, ours := n.Metadata.Annotations[CordonNote]
	switch {
	case c.On:
		return !n.Spec.Unschedulable || note == CordonTemporary && !c.Temporary
	case c.Temporary:
		return note == CordonTemporary
	}
	return ours
}

// Do changes the field and the annotation in one request.
func (c Cordon) Do(ctx context.Context, h *host.Host) error {
	return ChangeNode(ctx, h, c.As, c.Node, func(n Node, patch *NodePatch) error {
		switch {
		case !c.Changes(n):
		case c.On:
			why := "true"
			if c.Temporary {
				why = CordonTemporary
			}
			patch.Metadata.Annotations = map[string]*string{CordonNote: &why}
			patch.Spec = map[string]any{"unschedulable": true}
		default:
			patch.Metadata.Annotations = map[string]*string{CordonNote: nil}
			if !slices.ContainsFunc(n.Metadata.ManagedFields, cordonsWithoutNote) {
				patch.Spec = map[string]any{"unschedulable": nil}
			}
		}
		return nil
	})
}

// cordonsWithoutNote reports whether another client than muster has cordoned the node. muster's annotation
// outlives `kubectl uncordon`, and so does not show whose the present cordon is.
func cordonsWithoutNote(o kube.Writer) bool {
	_, noted := o.FieldsV1.Metadata.Annotations["f:"+CordonNote]
	return o.FieldsV1.Spec.Unschedulable != nil && !noted
}
