// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/volumes"
)

// job is a task that is being executed.
type job struct {
	volumes.Task
	l *leader
}

// execute continues a task from its stage. After an error the next round does that again.
func (l *leader) execute(ctx context.Context, name string) error {
	t, err := l.store.Task(ctx, name)
	if err != nil || t.Ended() {
		return err
	}
	j := &job{t, l}
	report := func(text string) { j.report(ctx, text) }
	switch t.Kind {
	case volumes.BackUp:
		if t.Stopped && time.Since(t.Created) < time.Minute { // an older one may have come with a restore
			l.nodes.withoutKubelets.Store(true)
			defer l.nodes.withoutKubelets.Store(false)
		}
		return j.end(ctx, l.backUpAll(ctx, report))
	case volumes.HandOver:
		return j.end(ctx, l.handOver(ctx, t.Node, t.Leaving, report))
	case volumes.Move, volumes.Restore:
		err := j.replaceData(ctx)
		if err != nil {
			_, failed := l.store.UpdateTask(ctx, name, func(t *volumes.Task) { t.Progress, t.Failures = oneLine(err), t.Failures+1 })
			err = errors.Join(err, failed)
		}
		return err
	}
	return j.end(ctx, fmt.Errorf("unknown kind of task %q", t.Kind))
}

func (j *job) report(ctx context.Context, progress string) {
	// The next stage reports an API that does not answer.
	_, _ = j.l.store.UpdateTask(ctx, j.Name, func(t *volumes.Task) { t.Progress = progress })
}

// enter stores the task with its next stage.
func (j *job) enter(ctx context.Context, stage volumes.Stage, progress string) error {
	j.Stage, j.Progress = stage, progress
	_, err := j.l.store.UpdateTask(ctx, j.Name, func(t *volumes.Task) { *t = j.Task })
	return err
}

func (j *job) end(ctx context.Context, result error) error {
	if result == nil {
		return j.enter(ctx, volumes.Done, "")
	}
	j.Problem = result.Error()
	return j.enter(ctx, volumes.Failed, "")
}

// replaceData gives the volumes of a move or a restore new directories.
func (j *job) replaceData(ctx context.Context) error {
	var names []string
	for _, item := range j.Items {
		names = append(names, volumes.RepositoryOf(item.Object.Claim(), item.Object.Metadata.Name))
		if j.Kind == volumes.Restore {
			names = append(names, volumes.RepositoryOf(item.From.Claim, item.From.Volume))
		}
	}
	if j.Node == "" { // so that the pods of one task have their room before the next one chooses
		names = append(names, "choose a node")
	}
	if j.Progress == "" {
		j.report(ctx, "waiting for a backup or another move")
	}
	unlock, err := j.l.lock(ctx, names...)
	if err != nil {
		return err
	}
	defer unlock()
	for !j.Ended() {
		stage := j.Stage
		err := map[volumes.Stage]func(context.Context) error{
			volumes.Preparing: j.prepare, volumes.Stopping: j.stop, volumes.Switching: j.switchOver, volumes.Reverting: j.revert,
		}[stage](ctx)
		// A stage that could not be stored may have been stored, so only the next round knows what to do.
		canRevert := (stage == volumes.Preparing || stage == volumes.Stopping) && j.Stage == stage && !j.Lost
		if err != nil && canRevert && ctx.Err() == nil {
			j.Problem = err.Error()
			err = j.enter(ctx, volumes.Reverting, "keeping the volumes as they were")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// prepare writes the new directories. It changes nothing that the pods see.
func (j *job) prepare(ctx context.Context) error {
	if j.Lost {
		if err := j.detachLost(ctx); err != nil {
			return err
		} else if len(j.Items) == 0 {
			return j.end(ctx, nil)
		}
	}
	for _, item := range j.Items {
		now, err := kube.Read[volumes.Object](j.l.store.Get(ctx), kube.Object(kube.Volumes, "", item.Object.Metadata.Name))
		if !j.Lost && (err != nil || now.Metadata.UID != item.Object.Metadata.UID) {
			return cmp.Or(err, fmt.Errorf("another command has changed the volume of %s meanwhile", item.Object.Claim()))
		}
	}
	if j.Items[0].Directory == "" {
		if err := j.place(ctx); err != nil {
			return err
		}
		if err := j.enter(ctx, volumes.Preparing, ""); err != nil {
			return err
		}
	}
	for i := range j.Items {
		if err := j.fill(ctx, &j.Items[i]); err != nil {
			return fmt.Errorf("%s: %w", j.Items[i].Object.Claim(), err)
		}
	}
	j.Detached = true
	return j.enter(ctx, volumes.Stopping, "the new data is on "+j.Node)
}

// detachLost keeps pods from starting with an empty directory, and drops the volumes whose claims an administrator has deleted.
func (j *job) detachLost(ctx context.Context) error {
	var wanted []volumes.Item
	for _, item := range j.Items {
		if err := j.l.store.Detach(ctx, item.Object.Metadata.Name); err != nil {
			return err
		}
		c, err := j.claim(ctx, item)
		if err != nil && !kube.IsNotFound(err) {
			return err
		} else if err == nil && c.Metadata.UID == item.Object.Spec.ClaimRef.UID && !c.Metadata.Deleting() {
			wanted = append(wanted, item)
		}
	}
	j.Items = wanted
	return nil
}

func (j *job) stop(ctx context.Context) error {
	for _, item := range j.Items {
		if err := j.l.store.Detach(ctx, item.Object.Metadata.Name); err != nil {
			return err
		}
	}
	if err := j.stopPods(ctx); err != nil {
		return err
	}
	if j.Kind == volumes.Move {
		for _, item := range j.Items {
			if err := j.send(ctx, item, true); err != nil {
				return fmt.Errorf("%s: %w", item.Object.Claim(), err)
			}
		}
	}
	return j.enter(ctx, volumes.Switching, "starting the pods on "+j.Node)
}

func (j *job) switchOver(ctx context.Context) error {
	for _, item := range j.Items {
		old, directory := item.Object.Spec.Local.Path, item.Directory
		if item.InPlace {
			node, err := j.l.nodes.find(ctx, j.Node)
			if err != nil {
				return err
			}
			directory, old = old, old+".replaced-"+j.Name
			if _, err := protocol.Replace.Call(ctx, node.Client, protocol.ReplaceRequest{New: item.Directory, Old: directory, Kept: old}); err != nil {
				return err
			}
		}
		if err := j.attach(ctx, item, j.Node, directory); err != nil {
			return err
		}
		if item.Replaces {
			if err := j.l.store.Attach(ctx, j.kept(item, old)); err != nil {
				return err
			}
		}
		if err := j.requestBackup(ctx, item); err != nil {
			return err
		}
	}
	return j.end(ctx, nil)
}

// requestBackup makes a backup due if a restore has given a volume other data than its newest backup has.
func (j *job) requestBackup(ctx context.Context, item volumes.Item) error {
	if j.Kind != volumes.Restore {
		return nil
	}
	own := volumes.Record{Catalog: volumes.Catalog{Claim: item.Object.Claim(), Volume: item.Object.Metadata.Name}}
	_, err := j.l.store.UpdateRecord(ctx, own, func(r *volumes.Record) {
		newest, _ := r.Newest(volumes.Choice{})
		r.Outdated = item.From != r.Origin() || !newest.Time.Equal(item.Restored)
	})
	return err
}

// kept returns a PersistentVolume for the old data. It names a claim that does not exist, and so is kept as a deleted volume is.
func (j *job) kept(item volumes.Item, directory string) volumes.Object {
	o := item.Object.At(item.Object.Node(), directory)
	o.Metadata.Name, o.Metadata.Labels, o.Spec.ClaimRef.UID = fmt.Sprintf("%.240s-%s", o.Metadata.Name, j.Name), nil, j.Name
	if j.Kind == volumes.Move {
		o.Metadata.Annotations[kube.MovedTo] = j.Node
	}
	return o
}

func (j *job) revert(ctx context.Context) error {
	for _, item := range j.Items {
		if j.Detached {
			if err := j.attach(ctx, item, item.Object.Node(), item.Object.Spec.Local.Path); err != nil {
				return err
			}
		}
	}
	problem := errors.New(j.Problem)
	for _, item := range j.Items {
		if err := j.discard(ctx, item); err != nil {
			problem = errors.Join(problem, fmt.Errorf("delete the unfinished copy %s on %s by hand: %w", item.Directory, j.Node, err))
		}
	}
	return j.end(ctx, problem)
}
