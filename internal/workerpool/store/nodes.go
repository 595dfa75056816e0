// SPDX-License-Identifier: Apache-2.0

package store

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/workerpool"
)

// Node has the fields of a Node that muster-pools reads. The types of k8s.io/api would add several MB to its memory.
type Node struct {
	Metadata kube.Meta
	Spec     struct {
		Unschedulable bool
		Taints        []Taint
	}
	Status struct {
		Conditions      kube.Conditions
		VolumesAttached []struct{}
	}
}

// Taint is one of a Node.
type Taint struct {
	apistep.Taint
	TimeAdded string `json:"timeAdded,omitempty"`
}

// Ready reports whether the node exists and is Ready.
func (n Node) Ready() bool { return n.Status.Conditions.True("Ready") }

// TakesPods reports whether the node is Ready, and has lost its startup taint.
func (n Node) TakesPods() bool { return n.Ready() && !slices.ContainsFunc(n.Spec.Taints, isStartup) }

// Cordoned reports whether the node is cordoned, other than by muster for a drain.
func (n Node) Cordoned() bool {
	return n.Spec.Unschedulable && !n.Draining()
}

// Draining reports whether muster has cordoned the node for a drain.
func (n Node) Draining() bool {
	return n.Metadata.Annotations[apistep.CordonNote] == apistep.CordonTemporary
}

func isStartup(t Taint) bool { return t.Key == workerpool.StartupTaint }

// Nodes returns all nodes, by name.
func (s Store) Nodes(ctx context.Context) (map[string]Node, error) {
	all := map[string]Node{}
	if err := kube.Each(s.get(ctx), kube.Nodes, func(n Node) { all[n.Metadata.Name] = n }); err != nil {
		return nil, fmt.Errorf("list the nodes: %w", err)
	}
	return all, nil
}

// LocalVolumes returns, by node, a PersistentVolume that the cluster would lose with that node once others have left.
// A volume that only leaving nodes can mount keeps the first of them. Members count even without a Node.
// It returns a directory only for a node that has no other such volume.
func (s Store) LocalVolumes(ctx context.Context, members, leaving []string) (map[string]kube.PinnedVolume, error) {
	all, err := kube.PinnedVolumes(s.get(ctx), members...)
	if err != nil {
		return nil, fmt.Errorf("list the volumes: %w", err)
	}
	byNode := map[string]kube.PinnedVolume{}
	for _, v := range all {
		stays := slices.IndexFunc(v.Nodes, func(node string) bool { return !slices.Contains(leaving, node) })
		last := v.Nodes[max(stays, 0)]
		if !v.Discarded && v.LocalTo(append(slices.Clip(leaving), last)) && (!v.Directory || byNode[last].Name == "") {
			byNode[last] = v
		}
	}
	return byNode, nil
}

// Revoked returns the names of the hosts that have left.
func (s Store) Revoked(ctx context.Context) (map[string]bool, error) {
	all, err := addons.ListRevocations("", s.get(ctx))
	names := map[string]bool{}
	for _, r := range all {
		names[r.Node] = true
	}
	return names, err
}

const (
	// noScaleDown keeps cluster-autoscaler from draining a node.
	noScaleDown = "cluster-autoscaler.kubernetes.io/scale-down-disabled"
	// keptNote shows that muster has set noScaleDown, and why. Earlier releases have written volumeNote instead.
	keptNote   = "muster/kept"
	volumeNote = "muster/local-volume"
)

// Admit removes the startup taint from the node of a ready member, ends a drain that was given up, and protects the node from cluster-autoscaler while there
// is a reason to keep it. It fails if the node has changed since it was read.
func (s Store) Admit(ctx context.Context, n Node, reason string) error {
	var patch struct {
		Metadata kube.PatchMeta `json:"metadata"`
		Spec     struct {
			Taints        []Taint `json:"taints"`
			Unschedulable *bool   `json:"unschedulable,omitempty"`
		} `json:"spec"`
	}
	patch.Metadata.ResourceVersion = n.Metadata.ResourceVersion
	patch.Spec.Taints = slices.DeleteFunc(slices.Clone(n.Spec.Taints), isStartup)
	switch has := n.Metadata.Annotations; {
	case n.Draining():
		patch.Metadata.Annotations, patch.Spec.Unschedulable = map[string]*string{apistep.CordonNote: nil}, new(false)
	case reason != "" && has[noScaleDown] == "":
		patch.Metadata.Annotations = map[string]*string{noScaleDown: new("true"), keptNote: &reason}
	case reason == "" && has[keptNote]+has[volumeNote] != "":
		patch.Metadata.Annotations = map[string]*string{noScaleDown: nil, keptNote: nil, volumeNote: nil}
	case len(patch.Spec.Taints) == len(n.Spec.Taints):
		return nil
	}
	text, err := json.Marshal(patch)
	if err != nil {
		return err
	}
	return s.send(ctx, http.MethodPatch, kube.Object(kube.Nodes, "", n.Metadata.Name), text)
}
