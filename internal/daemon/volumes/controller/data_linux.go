// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/volumes"
)

// place chooses the node and the new directories. No directory is ever used twice, as an old PersistentVolume may still name it.
func (j *job) place(ctx context.Context) error {
	bytes, err := j.size(ctx)
	if err != nil {
		return err
	}
	node, err := j.chooseNode(ctx, bytes)
	if err != nil {
		return err
	}
	j.Node = node.Node
	roomiest := func(a, b string) int { return cmp.Compare(node.Has.Volumes[a], node.Has.Volumes[b]) }
	for i := range j.Items {
		item := &j.Items[i]
		old := item.Object.Spec.Local.Path
		var dir protocol.Directory
		if j.Node == item.Object.Node() && old != "" {
			if dir, err = protocol.Examine.Call(ctx, node.Client, old); err != nil {
				return err
			}
		}
		_, provisioned := item.Object.Metadata.Annotations[catalogue.VolumeNode]
		switch item.Replaces = j.Kind == volumes.Move; {
		case dir.IsMountPoint: // which cannot be renamed, so the old data stays beside the new
			item.Directory = path.Join(old, "restored-"+j.Name)
		case dir.HasParent:
			item.Directory, item.InPlace, item.Replaces = old+".new-"+j.Name, true, dir.Exists
		case j.Node == item.Object.Node() && old != "" && !provisioned:
			return fmt.Errorf("%s is missing on %s: mount its disk, or create the directory", path.Dir(old), j.Node)
		default:
			name := fmt.Sprintf("%.100s_%.120s_%s", item.Object.Metadata.Name, strings.Replace(item.Object.Claim(), "/", "_", 1), j.Name)
			item.Directory = path.Join(slices.MaxFunc(slices.Sorted(maps.Keys(node.Has.Volumes)), roomiest), name)
		}
	}
	return nil
}

// size returns the bytes that a move needs. Those of a backup include its holes, so a restore finds out while it writes.
func (j *job) size(ctx context.Context) (bytes int64, err error) {
	if j.Kind != volumes.Move {
		return 0, nil
	}
	from, err := j.l.nodes.find(ctx, j.Items[0].Object.Node())
	if err != nil {
		return 0, err
	}
	for _, item := range j.Items {
		more, err := protocol.Measure.Call(ctx, from.Client, item.Object.Spec.Local.Path)
		if err != nil {
			return 0, err
		}
		bytes += more
	}
	return bytes, nil
}

func room(d described) int64 {
	return slices.Max(append(slices.Collect(maps.Values(d.Has.Volumes)), 0))
}

// chooseNode returns the node of the task, or else the one with the most room among those that can run the pods.
func (j *job) chooseNode(ctx context.Context, bytes int64) (d described, err error) {
	if j.Node != "" {
		if d.peer, err = j.l.nodes.find(ctx, j.Node); err != nil {
			return d, err
		}
		if d, err = describe(ctx, d.peer); err == nil && (room(d) < bytes || len(d.Has.Volumes) == 0) {
			err = fmt.Errorf("%s has room for %s, and the volumes need %s", j.Node, atomicfile.Size(room(d)), atomicfile.Size(bytes))
		}
		return d, err
	}
	account, err := workload.Read(j.l.store.Get(ctx))
	if err != nil {
		return d, err
	}
	answers, err := askAll(ctx, j.l.nodes, describe)
	if err != nil {
		return d, err
	}
	placement, pods := account.Placement(), volumes.Users(account.Pods, j.boundClaims()...)
	reason := "no other node answers"
	for _, d := range slices.SortedFunc(maps.Values(answers), func(a, b described) int { return cmp.Compare(room(b), room(a)) }) {
		switch {
		case slices.Contains(j.Leaving, d.Node):
		case room(d) <= bytes:
			return d, fmt.Errorf("no node can take %s: %s, and %s has room for only %s", prose.ShortList(j.Claims()), reason, d.Node, atomicfile.Size(room(d)))
		default:
			if reason = placement.Refusal(pods, j.boundClaims(), d.Node); reason == "" {
				return d, nil
			}
		}
	}
	return d, fmt.Errorf("no node can take %s: %s", prose.ShortList(j.Claims()), reason)
}

// fill writes the new directory of an item while its pods run.
func (j *job) fill(ctx context.Context, item *volumes.Item) error {
	if j.Kind == volumes.Move {
		j.report(ctx, fmt.Sprintf("copying %s to %s while its pods run", item.Object.Claim(), j.Node))
		return j.send(ctx, *item, false)
	}
	node, err := j.l.withRestic(ctx, j.Node)
	if err != nil {
		return err
	}
	r, err := j.source(ctx, *item)
	if err != nil {
		return err
	}
	b, found := r.Newest(item.Choice)
	if !found || b.Time.Before(item.NotBefore) {
		return fmt.Errorf("the backup is not on %s: choose one of `muster volumes list %s` with `muster volumes restore %[2]s --at TIME`", r.Keeper, item.Object.Claim())
	}
	remote, revoke, err := r.grant(ctx, protocol.Read)
	if err != nil {
		return err
	}
	defer revoke()
	j.report(ctx, fmt.Sprintf("restoring %s (%s) on %s", item.Object.Claim(), atomicfile.Size(b.Bytes), j.Node))
	item.Restored = b.Time
	_, err = protocol.Restore.Call(ctx, node.Client, protocol.RestoreRequest{Directory: item.Directory, Snapshot: b.Snapshot, Repository: remote})
	return err
}

// keeperTime is how long a restore waits for a keeper that is down, before it looks elsewhere.
const keeperTime = 2 * time.Minute

// source returns the repository from which an item is restored.
func (j *job) source(ctx context.Context, item volumes.Item) (*repository, error) {
	r, err := j.l.open(ctx, volumes.Record{Catalog: volumes.Catalog{Claim: item.From.Claim, Volume: item.From.Volume}})
	if errors.Is(err, errLost) || err != nil && (!j.Lost || time.Since(j.l.nodes.since) > keeperTime) {
		if failed := r.find(ctx, []string{j.Node}); !errors.Is(failed, errLost) || errors.Is(err, errLost) {
			err = failed
		}
	}
	return r, err
}

func (j *job) send(ctx context.Context, item volumes.Item, last bool) error {
	from, err := j.l.nodes.find(ctx, item.Object.Node())
	if err != nil {
		return err
	}
	to, err := j.l.nodes.find(ctx, j.Node)
	if err != nil {
		return err
	}
	remote, revoke, err := grant(ctx, to, protocol.Access{Directory: item.Directory})
	if err != nil {
		return err
	}
	defer revoke()
	_, err = protocol.Send.Call(ctx, from.Client, protocol.SendRequest{Directory: item.Object.Spec.Local.Path, Target: item.Directory, To: remote, Last: last})
	return err
}

// discard deletes the new directory of an item.
func (j *job) discard(ctx context.Context, item volumes.Item) error {
	if item.Directory == "" {
		return nil
	}
	if from, err := j.l.nodes.find(ctx, item.Object.Node()); err == nil {
		_, _ = protocol.Forget.Call(ctx, from.Client, item.Directory) // it only frees memory
	}
	to, err := j.l.nodes.find(ctx, j.Node)
	if err == nil {
		_, err = protocol.Discard.Call(ctx, to.Client, item.Directory)
	}
	return err
}
