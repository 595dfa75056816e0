// SPDX-License-Identifier: Apache-2.0

// Package volumestep has the steps that hand local volumes to their controller, and wait for it.
package volumestep

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/volumes"
)

// groups returns the survey, and the volumes for which wanted is true, by their pods.
func groups(ctx context.Context, store volumes.Store, wanted func(volumes.Volume) bool) (volumes.Survey, [][]volumes.Volume, error) {
	s, err := volumes.ReadSurvey(store.Get(ctx))
	all := slices.DeleteFunc(slices.Clone(s.Volumes), func(v volumes.Volume) bool { return !wanted(v) })
	if err != nil || len(all) == 0 {
		return s, nil, err
	}
	pods, err := workload.ListPods(store.Get(ctx), kube.Where(kube.Pods, kube.Unfinished))
	return s, volumes.Groups(all, pods), err
}

// Evacuated moves some volumes away from a node, and the backups that it keeps.
type Evacuated struct {
	As      kube.Credentials
	Node    string
	Volumes []string // PersistentVolumes
	Leaving []string // nodes that get nothing
	Timeout time.Duration
}

var _ = step.Declare[Evacuated]("volumes-evacuated", step.Stays)

func (e Evacuated) String() string { return "move the volumes and their backups from " + e.Node }

// Touches returns nil: the step changes nothing on the host.
func (e Evacuated) Touches() []step.Touch { return nil }

func (e Evacuated) moves(v volumes.Volume) bool {
	return v.Node() == e.Node && slices.Contains(e.Volumes, v.Name())
}

func (e Evacuated) keeps(r volumes.Record) bool { return r.Keeper == e.Node }

// Done reports whether the node has none of them.
func (e Evacuated) Done(ctx context.Context, h *host.Host) (bool, error) {
	s, err := volumes.ReadSurvey(kube.Reader(ctx, h.API, e.As))
	return err == nil && !slices.ContainsFunc(s.Volumes, e.moves) && !slices.ContainsFunc(s.Records, e.keeps), err
}

// Do implements step.Step.
func (e Evacuated) Do(ctx context.Context, h *host.Host) error {
	return e.DoReporting(ctx, h, step.Silently)
}

// DoReporting moves the volumes of one pod after another. It waits for a move that an earlier run has begun.
func (e Evacuated) DoReporting(ctx context.Context, h *host.Host, report func(string)) error {
	store := volumes.Store{API: h.API, As: e.As}
	s, all, err := groups(ctx, store, e.moves)
	if err != nil {
		return err
	}
	for _, group := range all {
		t, begun := s.TaskOf(group[0].Name())
		if begun {
			_, err = store.Wait(ctx, t, report)
		} else {
			t = volumes.MoveOf(group, e.Timeout)
			t.Leaving = e.Leaving
			_, err = store.Run(ctx, t, report)
		}
		if err != nil {
			return fmt.Errorf("move %s: %w", strings.Join(t.Claims(), ", "), err)
		}
	}
	_, err = store.Run(ctx, volumes.Task{Kind: volumes.HandOver, Node: e.Node, Leaving: e.Leaving}, report)
	return err
}

// Held keeps the pods of lost volumes from starting, and has the controller restore these from their newest backups.
type Held struct {
	As    kube.Credentials
	Nodes []string // whose machines are lost
	// Volumes are the PersistentVolumes, with the time that their backups must have at least. Without any, all on the Nodes count that have backups.
	Volumes map[string]time.Time
	Except  []string // claims
	// Return is set if new machines have the names of the nodes. Otherwise other nodes get the volumes.
	Return bool
}

var _ = step.Declare[Held]("volumes-held", step.Stays)

func (l Held) String() string {
	return "hold the pods of the volumes on " + strings.Join(l.Nodes, ", ")
}

// Touches returns nil: the step changes nothing on the host.
func (l Held) Touches() []step.Touch { return nil }

func (l Held) holds(v volumes.Volume) bool {
	_, named := l.Volumes[v.Name()]
	_, backedUp := v.Record.Newest(volumes.Choice{})
	return slices.Contains(l.Nodes, v.Node()) && !slices.Contains(l.Except, v.Claim()) && (named || l.Volumes == nil && backedUp && v.Protected())
}

// Done reports whether they are held.
func (l Held) Done(ctx context.Context, h *host.Host) (bool, error) {
	s, err := volumes.ReadSurvey(kube.Reader(ctx, h.API, l.As))
	return err == nil && !slices.ContainsFunc(s.Volumes, func(v volumes.Volume) bool {
		t, _ := s.TaskOf(v.Name())
		return l.holds(v) && (!v.Detached || !t.Lost)
	}), err
}

// Do submits the tasks. It deletes their PersistentVolumes itself, because the controller may not run yet. A deleted volume only keeps its backups.
func (l Held) Do(ctx context.Context, h *host.Host) error {
	store := volumes.Store{API: h.API, As: l.As}
	s, all, err := groups(ctx, store, l.holds)
	if err != nil {
		return err
	}
	for _, group := range all {
		t, has := s.TaskOf(group[0].Name())
		if has && !t.Lost { // it cannot end without the node
			if err := store.DeleteTask(ctx, t.Name); err != nil {
				return err
			}
		}
		if !t.Lost && !group[0].Released() {
			if _, err := store.Submit(ctx, l.task(group)); err != nil {
				return err
			}
		}
		for _, v := range group {
			if err := store.Detach(ctx, v.Name()); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l Held) task(group []volumes.Volume) volumes.Task {
	t := volumes.RestoreOf(group)
	if t.Leaving = l.Nodes; l.Return {
		t.Node, t.Leaving = group[0].Node(), nil
	}
	for i, v := range group {
		t.Items[i].NotBefore = l.Volumes[v.Name()]
	}
	return t
}

// Restored waits until the held volumes of some nodes are restored.
type Restored struct {
	As    kube.Credentials
	Nodes []string
}

var _ = step.Declare[Restored]("volumes-restored", step.Stays)

func (r Restored) String() string { return "restore the volumes of " + strings.Join(r.Nodes, ", ") }

// Touches returns nil: the step changes nothing on the host.
func (r Restored) Touches() []step.Touch { return nil }

func (r Restored) tasks(ctx context.Context, h *host.Host) ([]volumes.Task, error) {
	s, err := volumes.ReadSurvey(kube.Reader(ctx, h.API, r.As))
	return slices.DeleteFunc(s.Tasks, func(t volumes.Task) bool {
		return !t.Lost || len(t.Items) == 0 || !slices.Contains(r.Nodes, t.Items[0].Object.Node())
	}), err
}

// Done reports whether none is held.
func (r Restored) Done(ctx context.Context, h *host.Host) (bool, error) {
	tasks, err := r.tasks(ctx, h)
	return err == nil && len(tasks) == 0, err
}

// Do implements step.Step.
func (r Restored) Do(ctx context.Context, h *host.Host) error {
	return r.DoReporting(ctx, h, step.Silently)
}

// DoReporting waits for each task.
func (r Restored) DoReporting(ctx context.Context, h *host.Host, report func(string)) error {
	tasks, err := r.tasks(ctx, h)
	for _, t := range tasks {
		if _, failed := (volumes.Store{API: h.API, As: r.As}).Wait(ctx, t, report); failed != nil {
			err = errors.Join(err, fmt.Errorf("restore %s: %w", strings.Join(t.Claims(), ", "), failed))
		}
	}
	return err
}
