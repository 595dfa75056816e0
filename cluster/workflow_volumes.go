// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/plan"
)

// VolumeMove takes the local volume of a claim to another node, with the other volumes of its pods.
type VolumeMove struct {
	Claim string // namespace/name, or a name that only one namespace has
	To    string
	// Timeout limits the eviction of the pods. It is DefaultDrainTimeout if it is 0.
	Timeout time.Duration
}

// VolumeRestore replaces the data of a claim by that of a backup.
type VolumeRestore struct {
	Claim string
	// At is the latest time of the backup; zero is none.
	At time.Time
	// Snapshot is the ID of the backup, or its beginning. It may be empty.
	Snapshot string
	// Inconsistent also allows a backup whose files are not those of one point in time.
	Inconsistent bool
	Timeout      time.Duration // as of VolumeMove
}

// findVolume returns the survey, and the volume that is bound to a claim.
func (c *Cluster) findVolume(ctx context.Context, claim string) (s volumes.Survey, v volumes.Volume, err error) {
	if s, err = volumes.ReadSurvey(c.backups().Get(ctx)); err != nil {
		return s, v, err
	}
	if claim, err = s.FullName(claim); err != nil {
		return s, v, err
	}
	i := slices.IndexFunc(s.Volumes, func(v volumes.Volume) bool { return v.Claim() == claim && !v.Released() })
	switch {
	case i < 0:
		return s, v, fmt.Errorf("the claim %s was deleted: create it and start its pod, or restore its namespace; see `muster help volumes-guide a-deleted-namespace`", claim)
	case s.Volumes[i].Foreign != "":
		return s, v, fmt.Errorf("muster can neither move nor restore the volume of %s: %s", claim, s.Volumes[i].Foreign)
	case !c.backups().ManagesVolumes(s):
		return s, v, errors.New("the cluster does not have the services for volumes yet: run `muster apply`")
	}
	return s, s.Volumes[i], nil
}

// MoveVolume moves a volume after a question. Its pods run while most of the data is copied.
func (c *Cluster) MoveVolume(ctx context.Context, m VolumeMove) (r Result, err error) {
	c = c.start(ctx, nil)
	s, v, err := c.findVolume(ctx, m.Claim)
	if err != nil {
		return r, unchanged(err)
	}
	if t, busy := s.TaskOf(v.Name()); busy && t.Kind == volumes.Move && t.Node == m.To {
		return c.runVolumeTask(ctx, r, t, fmt.Sprintf("%s is being moved to %s already.", v.Claim(), m.To))
	} else if busy {
		return r, unchanged(fmt.Errorf("a %s of %s has not ended: %s", t.Kind, v.Claim(), t.Progress))
	} else if v.Node() == m.To {
		c.note(fmt.Sprintf("%s is on %s already", v.Claim(), m.To))
		return Result{Done: true}, nil
	}
	account, err := workload.Read(c.backups().Get(ctx))
	if err != nil {
		return r, unchanged(err)
	}
	groups := volumes.Groups(slices.DeleteFunc(s.Volumes, func(o volumes.Volume) bool { return o.Foreign != "" || o.Ephemeral }), account.Pods)
	own := slices.IndexFunc(groups, func(g []volumes.Volume) bool { return volumes.MoveOf(g, 0).Has(v.Name()) })
	switch {
	case own < 0:
		return r, unchanged(fmt.Errorf("%s is an ephemeral volume, which is deleted with its pod", v.Claim()))
	case !slices.ContainsFunc(account.Nodes, func(n workload.Node) bool { return n.Metadata.Name == m.To }):
		return r, unchanged(fmt.Errorf("%q is not a node of the cluster: `kubectl get nodes` lists them", m.To))
	case !slices.ContainsFunc(account.Nodes, func(n workload.Node) bool { return n.Metadata.Name == v.Node() && n.Status.Conditions.True("Ready") }):
		return r, unchanged(nodeNotReady(v))
	}
	t := volumes.MoveOf(groups[own], cmp.Or(m.Timeout, DefaultDrainTimeout))
	t.Node = m.To
	pods := volumes.Users(account.Pods, t.Claims()...)
	if reason := account.Placement().Refusal(pods, t.Claims(), m.To); reason != "" {
		return r, unchanged(fmt.Errorf("%s cannot move: %s", v.Claim(), reason))
	}
	restarts, err := restarted(&r, pods)
	if err != nil {
		return r, unchanged(err)
	}
	return c.runVolumeTask(ctx, r, t, fmt.Sprintf("This moves %s from %s to %s.%s", prose.ShortList(t.Claims()), v.Node(), m.To, restarts))
}

func nodeNotReady(v volumes.Volume) error {
	return fmt.Errorf("%s is on %s, which is not ready: if its machine is lost, `muster replace %[2]s` and `muster remove --dead %[2]s` restore its volumes", v.Claim(), v.Node())
}

// restarted adds the losses of the eviction of some pods to a result, and returns a sentence about them.
func restarted(r *Result, pods []workload.Pod) (string, error) {
	var names []string
	for _, p := range pods {
		unmanaged, data := p.Loss()
		if unmanaged {
			return "", fmt.Errorf("pod %s has no controller that would start it again: delete it, run this command again, and then create it", p)
		} else if len(data) > 0 {
			r.Plan.Losses = append(r.Plan.Losses, loss(plan.LossVolume, fmt.Sprintf("the emptyDir data of pod %s", p), p.Spec.NodeName)...)
		}
		names = append(names, p.String())
	}
	if len(names) == 0 {
		return "", nil
	}
	return " These pods are restarted: " + prose.ShortList(names) + ".", nil
}

// RestoreVolume restores a volume after a question, also from the backups of a deleted claim with its name. The data that it replaces is kept.
func (c *Cluster) RestoreVolume(ctx context.Context, o VolumeRestore) (r Result, err error) {
	c = c.start(ctx, nil)
	s, v, err := c.findVolume(ctx, o.Claim)
	if err != nil {
		return r, unchanged(err)
	}
	b, err := s.Source(v, volumes.Choice{At: o.At, Inconsistent: o.Inconsistent}, o.Snapshot)
	if err != nil {
		return r, unchanged(err)
	}
	item := volumes.Item{Object: v.Object, From: b.From, Choice: volumes.Choice{At: b.Time, Inconsistent: o.Inconsistent}, NotBefore: b.Time}
	question := fmt.Sprintf("This sets %s back to its backup of %s.", v.Claim(), withAge(b.Time))
	if b.From.Volume != v.Name() {
		question = fmt.Sprintf("This gives %s the data that a deleted claim with its name had at %s.", v.Claim(), withAge(b.Time))
	}
	t, busy := s.TaskOf(v.Name())
	if busy && !t.Lost {
		return r, unchanged(fmt.Errorf("a %s of %s has not ended: %s", t.Kind, v.Claim(), t.Progress))
	} else if busy {
		own := &t.Items[slices.IndexFunc(t.Items, func(i volumes.Item) bool { return i.Object.Metadata.Name == v.Name() })]
		own.From, own.Choice, own.NotBefore = item.From, item.Choice, item.NotBefore
		return c.runVolumeTask(ctx, r, t, question)
	}
	account, err := workload.Read(c.backups().Get(ctx))
	if err != nil {
		return r, unchanged(err)
	}
	t = volumes.Task{Kind: volumes.Restore, Node: v.Node(), Items: []volumes.Item{item}, Timeout: cmp.Or(o.Timeout, DefaultDrainTimeout)}
	switch i := slices.IndexFunc(account.Nodes, func(n workload.Node) bool { return n.Metadata.Name == v.Node() }); {
	case i < 0:
		t.Node, t.Lost = "", true
		return c.runVolumeTask(ctx, r, t, question+fmt.Sprintf(" Its node %s has left the cluster, so another one gets it.", v.Node()))
	case !account.Nodes[i].Status.Conditions.True("Ready"):
		return r, unchanged(nodeNotReady(v))
	}
	restarts, err := restarted(&r, volumes.Users(account.Pods, v.Claim()))
	if err != nil {
		return r, unchanged(err)
	}
	return c.runVolumeTask(ctx, r, t, question+" Its present data is kept as that of a deleted volume."+restarts)
}

func (c *Cluster) runVolumeTask(ctx context.Context, r Result, t volumes.Task, question string) (Result, error) {
	if ok, err := c.consent(ctx, &r, question); !ok {
		return r, err
	}
	t, err := c.backups().RunTask(ctx, t, c.note)
	if r.Done = err == nil; r.Done {
		c.emit(EventAchieved, describeTask(t))
	}
	return r, err
}

func describeTask(t volumes.Task) string {
	var lines []string
	for _, item := range t.Items {
		line := fmt.Sprintf("%s is on %s", item.Object.Claim(), t.Node)
		if t.Kind == volumes.Restore {
			line += ", with its data of " + withAge(item.Restored)
		}
		if _, provisioned := item.Object.Metadata.Annotations[catalogue.VolumeNode]; !provisioned && !item.InPlace {
			line += fmt.Sprintf("; in your manifest of the PersistentVolume %s, set this node and the path %s", item.Object.Metadata.Name, item.Directory)
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}
