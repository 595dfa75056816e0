// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/target"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/internal/volumes/mirror"
	"github.com/muster-project/muster/internal/volumes/restic"
)

// maintain prunes and verifies a repository, and only then deletes at the destinations what it no longer has.
func (l *leader) maintain(ctx context.Context, record volumes.Record) error {
	unlock, err := l.lock(ctx, record.Repository(), "prune")
	if err != nil {
		return err
	}
	defer unlock()
	r, err := l.open(ctx, record)
	if errors.Is(err, errLost) {
		err = r.find(ctx, nil)
	}
	if errors.Is(err, errLost) {
		r.Backups, r.Keeper = nil, ""
		return errors.Join(err, r.save(ctx))
	} else if err != nil {
		return err
	}
	err = r.use(ctx, func(program restic.Repository) error { return r.verify(ctx, program) })
	if err == nil {
		err = r.prune(ctx, true)
	}
	r.Pruned, r.Damage = time.Now().UTC(), oneLine(err)
	if err := errors.Join(err, r.save(ctx)); err != nil {
		return err
	}
	for _, t := range l.Backups.Copies {
		err = errors.Join(err, l.copyTo(ctx, r.Record, t, true))
	}
	return err
}

// verify checks the structure of a repository. Once a week it reads all data, and restores the newest backup for a test.
func (r *repository) verify(ctx context.Context, program restic.Repository) error {
	thorough := elapsed(r.Verified, verifyEvery) || r.Damage != ""
	err := program.Check(ctx, thorough)
	if damage, is := errors.AsType[*restic.Damage](err); is {
		return errors.Join(fmt.Errorf("the backups on %s were damaged, and those that cannot be restored are deleted: %w", r.Keeper, err), r.repair(ctx, program, damage.Packs))
	}
	if b, has := r.Newest(volumes.Choice{}); err == nil && thorough && has {
		err = program.TestRestore(ctx, b.Snapshot)
	}
	if err == nil && thorough {
		r.Verified = time.Now().UTC()
	}
	return err
}

// repair leaves the copies at the destinations as they are, and begins new ones.
func (r *repository) repair(ctx context.Context, program restic.Repository, broken []string) error {
	r.Writer, r.Parent = newWriter(), ""
	if err := errors.Join(r.publish(ctx), program.Repair(ctx, broken)); err != nil {
		return err
	}
	var intact []volumes.Backup
	for _, b := range r.Backups {
		if err := program.TestRestore(ctx, b.Snapshot); err == nil {
			intact = append(intact, b)
		} else if exit, is := errors.AsType[*restic.Error](err); !is || exit.Code != 1 {
			return err
		}
	}
	r.Backups = intact
	return errors.Join(r.publish(ctx), r.forget(ctx))
}

// forget deletes the snapshots that the catalog does not have.
func (r *repository) forget(ctx context.Context) error {
	files, err := r.files().Files(ctx)
	if err != nil {
		return err
	}
	return r.files().Delete(ctx, slices.DeleteFunc(files, func(file string) bool {
		dir, id := path.Split(file)
		return dir != "snapshots/" || id == r.Parent || slices.ContainsFunc(r.Backups, func(b volumes.Backup) bool { return b.Snapshot == id })
	}))
}

func (r *repository) prune(ctx context.Context, hasRoom bool) error {
	if err := r.forget(ctx); err != nil {
		return err
	}
	return r.use(ctx, func(program restic.Repository) error { return program.Prune(ctx, hasRoom) })
}

// makeRoom prunes the repository early if its keeper is nearly full. If that is not enough, the repository moves to a
// node with room, or its history gives way.
func (r *repository) makeRoom(ctx context.Context) error {
	const need = 256 << 20
	hasRoom := func() bool {
		d, err := describe(ctx, r.keeper)
		return err != nil || d.Has.Room >= need // the backup reports a keeper that is down
	}
	if len(r.Backups) == 0 || hasRoom() {
		return nil
	}
	if err := r.prune(ctx, false); err != nil || hasRoom() {
		return err
	}
	if err := r.relocate(ctx, []string{r.Keeper, r.source}); !errors.Is(err, errNoKeeper) {
		return err
	}
	r.Retain(r.l.Backups.Keep, false)
	if err := r.publish(ctx); err != nil {
		return err
	}
	return r.prune(ctx, false)
}

// copyTime is how long one attempt at a destination may take. The next one continues it.
const copyTime = 6 * time.Hour

// atDestination returns when ctx ends even if do hangs, as on a hard NFS mount.
func (l *leader) atDestination(ctx context.Context, t backup.Target, do func(mirror.Store) error) error {
	ctx, cancel := context.WithTimeout(ctx, copyTime)
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		if err := target.OtherDisk(l.Backups.Directory, t); err != nil {
			ended <- err
			return
		}
		ended <- target.Use(ctx, t, func(s backup.Store) error {
			store, err := target.Repositories(s)
			if err != nil {
				return err
			}
			return do(store)
		})
	}()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return fmt.Errorf("target %s: %w", t.Name, ctx.Err())
	}
}

func copyOf(r volumes.Record, at mirror.Store) mirror.Repository {
	return mirror.Repository{Store: at, Name: r.CopyName()}
}

// copyTo updates the copy at a destination. It deletes only if the repository has just been verified, so that a
// keeper cannot destroy the copies. It does not need the lock of the repository: a destination that hangs stops no backup.
func (l *leader) copyTo(ctx context.Context, r volumes.Record, t backup.Target, verified bool) error {
	unlock, err := l.lock(ctx, "copy to "+t.Name)
	if err != nil {
		return err
	}
	defer unlock()
	if r, err = l.current(ctx, r); err != nil || r.Copies[t.Name].Updated.Equal(r.Updated) && !verified {
		return err
	}
	keeper, failed := l.nodes.find(ctx, r.Keeper)
	if failed == nil {
		failed = l.atDestination(ctx, t, func(store mirror.Store) error {
			accept := func(file []byte) error {
				if c, err := l.key.Verify(file, r.Repository()); err != nil || c.Updated.Before(r.Updated) {
					return fmt.Errorf("the catalog on %s is not the current one", r.Keeper)
				}
				return nil
			}
			surplus, err := mirror.Copy(ctx, mirror.Repository{Store: keeper.Client, Name: r.Repository()}, copyOf(r, store), accept)
			if err != nil || !verified {
				return err
			}
			return copyOf(r, store).Delete(ctx, surplus)
		})
	}
	_, err = l.store.UpdateRecord(ctx, r, func(stored *volumes.Record) {
		c := volumes.Copy{Updated: stored.Copies[t.Name].Updated, Attempted: time.Now().UTC(), Problem: oneLine(failed)}
		if failed == nil && stored.Writer == r.Writer {
			c.Updated = r.Updated
		}
		if stored.Copies == nil {
			stored.Copies = map[string]volumes.Copy{}
		}
		stored.Copies[t.Name] = c
	})
	return errors.Join(failed, err)
}

// expire deletes the backups of a volume that no longer has any.
func (l *leader) expire(ctx context.Context, record volumes.Record) error {
	unlock, err := l.lock(ctx, record.Repository())
	if err != nil {
		return err
	}
	defer unlock()
	if r, err := l.open(ctx, record); err == nil {
		err = r.files().DeleteAll(ctx)
		for _, t := range l.Backups.Copies {
			err = errors.Join(err, l.atDestination(ctx, t, func(store mirror.Store) error { return copyOf(r.Record, store).DeleteAll(ctx) }))
		}
		if err != nil {
			return err
		}
	} else if !errors.Is(err, errLost) {
		return err
	}
	return l.store.DeleteRecord(ctx, record)
}
