// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
)

// Taints sets the taints that a node has in the inventory. Controllers add taints to
// the same list, so muster records its own in an annotation, and does not change the
// others.
type Taints struct {
	As     kube.Credentials `json:"As"`
	Node   string           `json:"Node"`
	Taints []Taint          `json:"Taints"`
}

var _ = step.Declare[Taints]("taints", step.Inverted)

func (t Taints) Changes(ctx context.Context, h *host.Host) ([]step.Change, error) {
	n, err := GetNode(ctx, h, t.As, t.Node)
	if err != nil {
		return nil, err
	}
	back := Taints{As: t.As, Node: t.Node}
	if text := n.Metadata.Annotations[taintsNote]; text != "" {
		err = json.Unmarshal([]byte(text), &back.Taints)
	}
	return []step.Change{step.NewChange(step.Target{Kind: step.TargetObject, Name: NodePath(t.Node) + " (taints)"}, back, t, back.String()+"\n", t.String()+"\n")}, err
}

// Taint is a taint of a node (core/v1).
type Taint struct {
	Key    string `json:"key"`
	Value  string `json:"value,omitempty"`
	Effect string `json:"effect"`
}

// taintsNote is the annotation with the taints that muster has set.
const taintsNote = "muster/taints"

func (t Taints) String() string {
	var texts []string
	for _, one := range t.Taints {
		texts = append(texts, fmt.Sprintf("%s=%s:%s", one.Key, one.Value, one.Effect))
	}
	if len(texts) == 0 {
		return fmt.Sprintf("taints of node %s: none", t.Node)
	}
	return fmt.Sprintf("taints of node %s: %s", t.Node, strings.Join(texts, ", "))
}

// Touches returns nil: the step changes nothing on the host.
func (t Taints) Touches() []step.Touch { return nil }

// Done reports whether the node has the taints, and none that muster has set before and
// that were removed from the inventory.
func (t Taints) Done(ctx context.Context, h *host.Host) (bool, error) {
	n, err := GetNode(ctx, h, t.As, t.Node)
	if kube.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	wanted, changed, err := t.merge(n)
	return !changed && len(wanted) == len(n.Spec.Taints), err
}

// merge returns the taints that the node should have: those of other programs,
// unchanged, and muster's. changed reports whether the list or the annotation differs
// from the node's.
func (t Taints) merge(n Node) (list []json.RawMessage, changed bool, err error) {
	var noted []Taint
	if text := n.Metadata.Annotations[taintsNote]; text != "" {
		if err := json.Unmarshal([]byte(text), &noted); err != nil {
			return nil, false, fmt.Errorf("annotation %s of node %s: %w", taintsNote, t.Node, err)
		}
	}
	var have []Taint
	for _, raw := range n.Spec.Taints {
		var one Taint
		if err := json.Unmarshal(raw, &one); err != nil {
			return nil, false, fmt.Errorf("taints of node %s: %w", t.Node, err)
		}
		// The API server refuses two taints with the same key and effect.
		replaced := slices.ContainsFunc(t.Taints, func(own Taint) bool { return own.Key == one.Key && own.Effect == one.Effect })
		if (replaced || slices.Contains(noted, one)) && !slices.Contains(t.Taints, one) {
			changed = true
			continue
		}
		have = append(have, one)
		list = append(list, raw)
	}
	for _, one := range t.Taints {
		if slices.Contains(have, one) {
			continue
		}
		raw, err := json.Marshal(one)
		if err != nil {
			return nil, false, err
		}
		list, changed = append(list, raw), true
	}
	return list, changed || !slices.Equal(noted, t.Taints), nil
}

// Do writes the list and the annotation.
func (t Taints) Do(ctx context.Context, h *host.Host) error {
	return ChangeNode(ctx, h, t.As, t.Node, func(n Node, patch *NodePatch) error {
		list, _, err := t.merge(n)
		if err != nil {
			return err
		}
		note, err := json.Marshal(t.Taints)
		patch.Metadata.Annotations = map[string]*string{taintsNote: new(string(note))}
		patch.Spec = map[string]any{"taints": list}
		return err
	})
}
