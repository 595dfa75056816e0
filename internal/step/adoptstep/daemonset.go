// SPDX-License-Identifier: Apache-2.0

package adoptstep

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
)

// releasedLabel is on nodes that released DaemonSets have no pods on.
const releasedLabel = "muster/adopted"

// DaemonSet names one that a service of muster replaces.
type DaemonSet struct{ Namespace, Name string }

// Collection returns the path of the DaemonSets of the same namespace.
func (d DaemonSet) Collection() string {
	return kube.In(kube.DaemonSets, d.Namespace)
}

// DaemonSetReleased keeps a DaemonSet, if it exists, off the nodes with a ReleasedLabel. Its pods on other
// nodes are not replaced for that: it gets the update strategy OnDelete in the same request.
type DaemonSetReleased struct {
	As kube.Credentials
	DaemonSet
}

var _ = step.Declare[DaemonSetReleased]("daemonset-released", step.ReasonOther)

func (d DaemonSetReleased) String() string {
	return fmt.Sprintf("daemonset %s/%s leaves adopted nodes", d.Namespace, d.Name)
}

// Touches returns nil: the step changes nothing on the host.
func (DaemonSetReleased) Touches() []step.Touch { return nil }

// selectorTerm is a NodeSelectorTerm (core/v1). A node has to match one of the terms, with all its parts.
type selectorTerm struct {
	MatchExpressions []kube.Requirement `json:"matchExpressions,omitempty"`
	MatchFields      []kube.Requirement `json:"matchFields,omitempty"`
}

// missing returns the terms that the DaemonSet needs, or nil if it has them or does not exist.
func (d DaemonSetReleased) missing(ctx context.Context, h *host.Host) ([]selectorTerm, error) {
	var set struct {
		Spec struct {
			Template struct {
				Spec struct {
					Affinity struct {
						NodeAffinity struct {
							RequiredDuringSchedulingIgnoredDuringExecution struct{ NodeSelectorTerms []selectorTerm }
						}
					}
				}
			}
		}
	}
	if err := step.GetObject(ctx, h, d.As, d.Collection()+"/"+d.Name, &set); kube.IsNotFound(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	terms := set.Spec.Template.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
	if len(terms) == 0 {
		terms = []selectorTerm{{}}
	}
	var changed []selectorTerm
	for i, t := range terms {
		if !slices.ContainsFunc(t.MatchExpressions, func(r kube.Requirement) bool { return r.Key == releasedLabel }) {
			terms[i].MatchExpressions = append(t.MatchExpressions, kube.Requirement{Key: releasedLabel, Operator: "DoesNotExist"})
			changed = terms
		}
	}
	return changed, nil
}

// Done reports whether each term of the node affinity has the label.
func (d DaemonSetReleased) Done(ctx context.Context, h *host.Host) (bool, error) {
	terms, err := d.missing(ctx, h)
	return err == nil && terms == nil, err
}

// Do changes the DaemonSet.
func (d DaemonSetReleased) Do(ctx context.Context, h *host.Host) error {
	terms, err := d.missing(ctx, h)
	if err != nil || terms == nil {
		return err
	}
	list, err := json.Marshal(terms)
	if err != nil {
		return err
	}
	return mergePatch(ctx, h, d.As, d.Collection()+"/"+d.Name, `{"spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": null}, "template": {"spec": `+
		`{"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": `+string(list)+`}}}}}}}`)
}

func mergePatch(ctx context.Context, h *host.Host, as kube.Credentials, path, patch string) error {
	_, err := h.API.Call(ctx, as, kube.Call{Method: http.MethodPatch, Path: path, ContentType: "application/merge-patch+json", Body: []byte(patch)})
	return err
}

// ReleasedLabel sets or removes the label that ends the pods of released DaemonSets on a node.
type ReleasedLabel struct {
	As   kube.Credentials
	Node string
	On   bool
}

var _ = step.Declare[ReleasedLabel]("released-label", step.ReasonOther)

func (l ReleasedLabel) String() string {
	if l.On {
		return fmt.Sprintf("node %s has the label %s", l.Node, releasedLabel)
	}
	return fmt.Sprintf("node %s has no label %s", l.Node, releasedLabel)
}

// Touches returns nil: the step changes nothing on the host.
func (ReleasedLabel) Touches() []step.Touch { return nil }

// Done reads the node.
func (l ReleasedLabel) Done(ctx context.Context, h *host.Host) (bool, error) {
	var n struct {
		Metadata kube.Meta
	}
	err := step.GetObject(ctx, h, l.As, apistep.NodePath(l.Node), &n)
	_, has := n.Metadata.Labels[releasedLabel]
	return err == nil && has == l.On, err
}

// Do changes the node.
func (l ReleasedLabel) Do(ctx context.Context, h *host.Host) error {
	var value *string
	if l.On {
		value = new("")
	}
	_, err := h.API.Call(ctx, l.As, kube.PatchOf(apistep.NodePath(l.Node), kube.PatchMeta{Labels: map[string]*string{releasedLabel: value}}))
	return err
}

// NoDaemonSetPod waits until a node has no pod of some DaemonSets. The kubelet deletes a pod when its
// containers have ended.
type NoDaemonSetPod struct {
	step.Waits
	As      kube.Credentials
	Node    string
	Sets    []DaemonSet
	Timeout time.Duration
}

var _ = step.Declare[NoDaemonSetPod]("no-daemonset-pod", step.Stays)

func (n NoDaemonSetPod) String() string {
	return fmt.Sprintf("the pods that muster's services replace on %s have ended", n.Node)
}
func (n NoDaemonSetPod) Within() time.Duration { return n.Timeout }

// Done lists the pods of the node once.
func (n NoDaemonSetPod) Done(ctx context.Context, h *host.Host) (bool, error) {
	pods, err := workload.ListPods(kube.Reader(ctx, h.API, n.As), kube.PodsOn(n.Node))
	if err != nil {
		return false, err
	}
	for _, p := range pods {
		if slices.ContainsFunc(n.Sets, func(d DaemonSet) bool { return p.Workload() == "DaemonSet "+d.Namespace+"/"+d.Name }) {
			return false, fmt.Errorf("pod %s still exists", p)
		}
	}
	return true, nil
}
