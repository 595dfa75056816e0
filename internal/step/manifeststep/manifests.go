// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
)

// Manifests applies many objects of one file, with one change of the record for all. It must not have the definition of
// a kind together with objects of that kind.
type Manifests struct {
	Objects []Manifest // at least one
}

var _ = step.Declare[Manifests]("manifests", step.ReasonOther)

func (g Manifests) String() string {
	return fmt.Sprintf("%d objects of %s, from %s on", len(g.Objects), g.Objects[0].File, g.Objects[0])
}

// Installs implements step.Installer.
func (g Manifests) Installs() string { return g.Objects[0].Installs() }

// Touches returns nil: the step changes nothing on the host.
func (Manifests) Touches() []step.Touch { return nil }

func (g Manifests) Reviewed() step.Step {
	var reviewed Manifests
	for _, m := range g.Objects {
		one, _ := m.Reviewed().(Manifest)
		reviewed.Objects = append(reviewed.Objects, one)
	}
	return reviewed
}

var errDiffers = errors.New("an object differs")

// Done returns an error only if no object differs, as the others may need that one.
func (g Manifests) Done(ctx context.Context, h *host.Host) (bool, error) {
	h = withLists(ctx, h, g.Objects)
	errs := make([]error, len(g.Objects))
	err := each(ctx, g.Objects, func(ctx context.Context, i int, m Manifest) error {
		if done, err := m.Done(ctx, h); err != nil {
			errs[i] = fmt.Errorf("%s: %w", m, err)
		} else if !done {
			return errDiffers
		}
		return nil
	})
	if errors.Is(err, errDiffers) {
		return false, nil
	}
	err = cmp.Or(err, cmp.Or(errs...))
	return err == nil, err
}

// Undone implements step.Group.
func (g Manifests) Undone(ctx context.Context, h *host.Host) (undone step.List) {
	h = withLists(ctx, h, g.Objects)
	done := make([]bool, len(g.Objects))
	_ = each(ctx, g.Objects, func(ctx context.Context, i int, m Manifest) error { // it fails only with ctx
		done[i], _ = m.Done(ctx, h) // Do reports the error
		return nil
	})
	for i, m := range g.Objects {
		if !done[i] {
			undone = append(undone, m)
		}
	}
	return undone
}

func (g Manifests) Edits(ctx context.Context, h *host.Host) []step.Edit {
	h = withLists(ctx, h, g.Objects)
	edits := make([][]step.Edit, len(g.Objects))
	_ = each(ctx, g.Objects, func(ctx context.Context, i int, m Manifest) error { // it fails only with ctx
		edits[i] = m.Edits(ctx, h)
		return nil
	})
	return slices.Concat(edits...)
}

// Do applies the objects that differ, in their order as far as that matters.
func (g Manifests) Do(ctx context.Context, h *host.Host) error {
	for _, m := range oneOfEachKind(g.Objects) {
		if err := m.await(ctx, h, func(context.Context, step.Object) error { return nil }); err != nil {
			return err
		}
	}
	h = withLists(ctx, h, g.Objects)
	due, changes, err := g.due(ctx, h)
	if err != nil || len(due) == 0 {
		return err
	}
	if err := track(ctx, h, changes...); err != nil {
		return err
	}
	for _, batch := range batches(due) {
		err := each(ctx, batch, func(ctx context.Context, _ int, m Manifest) error {
			if err := m.await(ctx, h, func(ctx context.Context, o step.Object) error { return o.Do(ctx, h) }); err != nil {
				return fmt.Errorf("%s: %w", m, err)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// due returns the objects that differ, or that cannot be compared before the earlier ones are applied.
func (g Manifests) due(ctx context.Context, h *host.Host) (due []Manifest, changes []change, err error) {
	all := make([]change, len(g.Objects))
	done := make([]bool, len(g.Objects))
	err = each(ctx, g.Objects, func(ctx context.Context, i int, m Manifest) error {
		o, err := m.object(ctx, h)
		if err == nil {
			all[i], err = changeOf(ctx, h, o)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", m, err)
		}
		if !all[i].creates || expires(o) {
			done[i], _ = m.Done(ctx, h)
		}
		return nil
	})
	for i, m := range g.Objects {
		if !done[i] {
			due, changes = append(due, m), append(changes, all[i])
		}
	}
	return due, changes, err
}

// Kinds whose objects do not need each other, apart from workloads, whose pods read the others when they start.
var (
	passiveKinds  = []string{"v1 ConfigMap", "v1 Secret", "v1 Service"}
	workloadKinds = []string{"apps/v1 Deployment", "apps/v1 StatefulSet", "apps/v1 DaemonSet", "batch/v1 CronJob"}
)

// batches divides objects into those that can be applied at the same time. Among neighbours of these kinds, workloads come last.
func batches(objects []Manifest) (all [][]Manifest) {
	var passive, workloads []Manifest
	for _, m := range objects {
		switch {
		case slices.Contains(passiveKinds, m.fullKind()):
			passive = append(passive, m)
		case slices.Contains(workloadKinds, m.fullKind()):
			workloads = append(workloads, m)
		default:
			all = append(all, passive, workloads, []Manifest{m})
			passive, workloads = nil, nil
		}
	}
	return slices.DeleteFunc(append(all, passive, workloads), func(batch []Manifest) bool { return len(batch) == 0 })
}
