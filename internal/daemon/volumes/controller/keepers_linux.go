// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/internal/volumes/mirror"
)

var errNoKeeper = errors.New("no other node answers, and has room for backups")

// chooseKeeper returns a node with room for some bytes. It prefers control planes, whose repositories no worker can
// delete, as long as they have room for growth. Otherwise it takes the node with the most room.
func (l *leader) chooseKeeper(ctx context.Context, bytes int64, except []string) (peer, error) {
	answers, err := askAll(ctx, l.nodes, describe)
	if err != nil {
		return peer{}, err
	}
	maps.DeleteFunc(answers, func(name string, d described) bool { return slices.Contains(except, name) || d.Has.Room <= bytes })
	if len(answers) == 0 {
		return peer{}, errNoKeeper
	}
	const growth, least = 3, 10 << 30
	rank := func(d described) int {
		if d.ControlPlane && d.Has.Room > max(growth*bytes, least) {
			return 1
		}
		return 0
	}
	return slices.MaxFunc(slices.Collect(maps.Values(answers)), func(a, b described) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Has.Room, b.Has.Room), cmp.Compare(b.Node, a.Node))
	}).peer, nil
}

// fetch copies a repository to a keeper, in place of anything with its name there.
func (r *repository) fetch(ctx context.Context, from mirror.Repository, keeper peer) error {
	to := mirror.Repository{Store: keeper.Client, Name: r.Repository()}
	_, err := mirror.Copy(ctx, from, to, nil)
	if errors.Is(err, mirror.ErrOther) {
		if err = to.DeleteAll(ctx); err == nil {
			_, err = mirror.Copy(ctx, from, to, nil)
		}
	}
	if err == nil {
		r.keeper, r.Keeper = keeper, keeper.Node
	}
	return err
}

// size estimates the bytes of the repository.
func (r *repository) size() int64 {
	b, _ := r.Newest(volumes.Choice{Inconsistent: true})
	return b.Bytes
}

// relocate moves the repository to a node other than some.
func (r *repository) relocate(ctx context.Context, except []string) error {
	keeper, err := r.l.chooseKeeper(ctx, r.size(), except)
	if err != nil {
		return err
	}
	old := r.files()
	if err := r.fetch(ctx, old, keeper); err != nil {
		return err
	}
	if err := r.save(ctx); err != nil {
		return err
	}
	return old.DeleteAll(ctx)
}

var errNotReached = errors.New("its backups are on no node, and a destination cannot be searched")

// find looks for a lost repository on all nodes and at all destinations, and continues with the newest one. It returns errLost or errNotReached if there is none.
func (r *repository) find(ctx context.Context, avoid []string) error {
	type found struct {
		peer
		catalog volumes.Catalog
	}
	name := r.Repository()
	answers, err := askAll(ctx, r.l.nodes, func(ctx context.Context, p peer) (found, error) {
		c, err := r.l.catalog(ctx, mirror.Repository{Store: p.Client, Name: name}, name)
		return found{p, c}, err
	})
	if err != nil {
		return err
	}
	var best found
	for _, f := range answers {
		if f.catalog.Updated.After(best.catalog.Updated) {
			best = f
		}
	}
	var errs []error
	for _, t := range r.l.Backups.Copies {
		errs = append(errs, r.l.atDestination(ctx, t, func(store mirror.Store) error {
			names, err := store.Repositories(ctx)
			for _, copied := range r.Candidates(names) {
				from := mirror.Repository{Store: store, Name: copied}
				if c, invalid := r.l.catalog(ctx, from, name); invalid == nil && c.Updated.After(best.catalog.Updated) {
					if err = r.fetchFromDestination(ctx, from, c, avoid); err == nil {
						best = found{r.keeper, c}
					}
				}
			}
			return err
		}))
	}
	if unreachable := errors.Join(errs...); best.catalog.Schema == "" && unreachable != nil {
		return fmt.Errorf("%w: %w", errNotReached, unreachable)
	} else if best.catalog.Schema == "" {
		return errLost
	}
	r.Catalog, r.keeper, r.Keeper, r.Writer, r.Recipients = best.catalog, best.peer, best.Node, newWriter(), nil
	return r.save(ctx)
}

func (r *repository) fetchFromDestination(ctx context.Context, from mirror.Repository, c volumes.Catalog, avoid []string) error {
	b, _ := c.Newest(volumes.Choice{Inconsistent: true})
	keeper, err := r.l.chooseKeeper(ctx, b.Bytes, avoid)
	if errors.Is(err, errNoKeeper) {
		keeper, err = r.l.chooseKeeper(ctx, 0, nil)
	}
	if err != nil {
		return err
	}
	return r.fetch(ctx, from, keeper)
}

// handOver is the task HandOver.
func (l *leader) handOver(ctx context.Context, node string, leaving []string, report func(string)) error {
	s, err := volumes.ReadSurvey(l.store.Get(ctx))
	if err != nil {
		return err
	}
	for _, record := range s.Records {
		if record.Keeper != node {
			continue
		}
		report(fmt.Sprintf("copying the backups of %s from %s to another node", record.Claim, record.Keeper))
		avoid := slices.Clone(leaving)
		for _, v := range s.Volumes {
			if v.Record.Repository() == record.Repository() {
				avoid = append(avoid, v.Node())
			}
		}
		if err := l.handOverOne(ctx, record, avoid, leaving); err != nil {
			return fmt.Errorf("move the backups of %s from %s: %w", record.Claim, record.Keeper, err)
		}
	}
	return nil
}

func (l *leader) handOverOne(ctx context.Context, record volumes.Record, avoid, leaving []string) error {
	unlock, err := l.lock(ctx, record.Repository())
	if err != nil {
		return err
	}
	defer unlock()
	r, err := l.open(ctx, record)
	if errors.Is(err, errLost) {
		return nil
	} else if err != nil {
		return err
	}
	if err := r.relocate(ctx, avoid); !errors.Is(err, errNoKeeper) {
		return err
	}
	return r.relocate(ctx, leaving)
}
