// SPDX-License-Identifier: Apache-2.0

package records

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/plan/history"
)

func inverseDir(run string) string { return path.Join(step.InverseDir, run) }

// obstaclePath is the file with the first step of a run that cannot be undone.
func obstaclePath(run string) string { return path.Join(inverseDir(run), "obstacle") }

// secretPath is the file that becomes the obstacle of a run when that has succeeded. Until then the inverses have a former
// secret, so that a host can take back a file such as authorized_keys.
func secretPath(run string) string { return path.Join(inverseDir(run), "secret") }

// dropSecrets deletes all inverses if those of any run have a former secret.
func (r *record) dropSecrets() error {
	runs, _ := os.ReadDir(r.host.Path(step.InverseDir)) // it is missing before the first change
	for _, run := range runs {
		if text, err := os.ReadFile(r.host.Path(secretPath(run.Name()))); err == nil {
			o := step.Obstacle{Reason: step.ReasonKeys}
			_ = json.Unmarshal(text, &o) // it only adds the step
			return r.obstruct(o)
		}
	}
	return nil
}

// final reports whether the run needs no inverses: it is an undo, or cannot be undone.
func (r *record) final() bool {
	_, err := os.Lstat(r.host.Path(obstaclePath(r.run.ID)))
	return len(r.run.Undoes) > 0 || err == nil
}

// keepInverses saves how to undo a step. With the first file of a task it saves the task's units too: a unit may
// start with that file although the run never reaches its step.
func (t *Task) keepInverses(ctx context.Context, h *host.Host, s step.Step) error {
	r := t.record
	if r.final() {
		return nil
	}
	inverses, reason := step.Invert(ctx, h, s)
	if slices.ContainsFunc(inverses, func(i step.Inverse) bool { return i.Target.Kind == step.TargetFile }) {
		for _, u := range t.units {
			restart, _ := step.Invert(ctx, h, u)
			inverses = append(inverses, restart...)
		}
		t.units = nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.final() { // by another task
		return nil
	}
	if reason != "" {
		o := step.Obstacle{Reason: reason, Step: Describe(s)}
		if len(inverses) == 0 {
			return r.obstruct(o)
		}
		if err := writeJSON(r.host, secretPath(r.run.ID), o); err != nil {
			return err
		}
	}
	for _, inverse := range inverses {
		if err := r.save(inverse); err != nil {
			return err
		}
	}
	return nil
}

func unitsOf(steps step.List) step.List {
	var units step.List
	for _, s := range steps {
		_, restarts := s.(step.Restarter)
		if _, is := s.(step.UnitStep); is && restarts {
			units = append(units, s)
		}
	}
	return units
}

// save writes an inverse. If the run has changed its target before, the first state is kept.
func (r *record) save(inverse step.Inverse) error {
	first, found, err := step.ReadInverse(r.host, inverse.Target, r.run.ID)
	if err != nil || found && len(inverse.Forth) == 0 {
		return err
	}
	r.order++
	inverse.Order = r.order
	if found {
		first.Forth = append(first.Forth, inverse.Forth...)
		inverse = first
	}
	return writeJSON(r.host, step.InversePath(r.run.ID, inverse.Target), inverse)
}

// obstruct records that the run cannot be undone, and deletes all inverses: they may have a secret that the step
// replaces.
func (r *record) obstruct(o step.Obstacle) error {
	if err := writeJSON(r.host, obstaclePath(r.run.ID), o); err != nil {
		return err
	}
	return errors.Join(removeExcept(r.host, step.InverseDir, r.run.ID), removeExcept(r.host, inverseDir(r.run.ID), "obstacle"))
}

func writeJSON(h *host.Host, name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return h.WriteFile(name, 0o600, "", bytes.NewReader(text))
}

func removeExcept(h *host.Host, dir string, keep ...string) error {
	entries, err := os.ReadDir(h.Path(dir))
	for _, e := range entries {
		if !slices.Contains(keep, e.Name()) {
			err = errors.Join(err, os.RemoveAll(h.Path(path.Join(dir, e.Name()))))
		}
	}
	return err
}

// dropInverses deletes those of earlier runs, except for the runs that this one may complete: the last ones, as far
// as they have not succeeded.
func (r *record) dropInverses() error {
	all, err := files(r.host)
	if err != nil {
		return err
	}
	keep := []string{r.run.ID}
	for _, f := range slices.DeleteFunc(all, func(f file) bool { return f.run == r.run.ID }) {
		run, err := f.read(r.host)
		if err != nil {
			return err
		}
		if run.Outcome == history.Succeeded || len(run.Undoes) > 0 {
			break
		}
		keep = append(keep, f.run)
	}
	return removeExcept(r.host, step.InverseDir, keep...)
}

// Undoable returns what the host has for an undo of runs, which are given oldest first. It changes nothing.
func Undoable(ctx context.Context, h *host.Host, runs []string) (step.Undoable, error) {
	var u step.Undoable
	changed, later, err := pending(h, runs)
	if err != nil || len(changed) == 0 {
		return u, err
	}
	u.Later = later
	for _, run := range changed {
		text, err := os.ReadFile(h.Path(obstaclePath(run)))
		if err == nil {
			return u, json.Unmarshal(text, &u.Obstacle)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return u, err
		}
		if _, err := os.Lstat(h.Path(inverseDir(run))); err != nil {
			u.Missing = run
		}
	}
	if u.Missing != "" || u.Later != "" {
		return u, nil
	}
	if u.Targets, err = targets(h, changed); err != nil {
		return u, err
	}
	for _, t := range u.Targets {
		// An API server that the run has broken does not answer. Revert.Do compares again.
		if differs, _ := (step.Revert{Runs: runs, Target: t}).Changed(ctx, h); differs {
			u.Changed = append(u.Changed, t)
		}
	}
	return u, nil
}

// pending returns those of the runs that have changed the host and are not undone, oldest first, and another run
// that has changed it since the first of them.
func pending(h *host.Host, runs []string) (changed []string, later string, err error) {
	all, err := Read(h, "", 0)
	for _, r := range slices.Backward(all) {
		undoes := slices.ContainsFunc(r.Undoes, func(id string) bool { return slices.Contains(runs, id) })
		switch {
		case undoes && r.Outcome == history.Succeeded:
			changed = slices.DeleteFunc(changed, func(id string) bool { return slices.Contains(r.Undoes, id) })
		case undoes || r.Changed == 0:
		case slices.Contains(runs, r.ID):
			changed = append(changed, r.ID)
		case len(changed) > 0:
			later = r.ID
		}
	}
	return changed, later, err
}

// targets returns what runs have changed, in the order in which it is restored: by kind, and then as in the runs.
func targets(h *host.Host, runs []string) ([]step.Target, error) {
	var all []step.Target
	seen := make(map[step.Target]bool)
	for _, run := range runs {
		inverses, err := readInverses(h, run)
		if err != nil {
			return nil, err
		}
		for _, inverse := range inverses {
			if t := inverse.Target; !seen[t] {
				all, seen[t] = append(all, t), true
			}
		}
	}
	kinds := []step.TargetKind{step.TargetFile, step.TargetDirectory, step.TargetSysctl, step.TargetUnit, step.TargetObject}
	slices.SortStableFunc(all, func(a, b step.Target) int {
		if a.Kind == step.TargetDirectory && b.Kind == step.TargetDirectory {
			return cmp.Compare(b.Name, a.Name) // a directory before its parent
		}
		return cmp.Compare(slices.Index(kinds, a.Kind), slices.Index(kinds, b.Kind))
	})
	return all, nil
}

// readInverses returns those of a run, in its order.
func readInverses(h *host.Host, run string) ([]step.Inverse, error) {
	entries, err := os.ReadDir(h.Path(inverseDir(run)))
	if err != nil {
		return nil, err
	}
	var all []step.Inverse
	for _, e := range entries {
		if path.Ext(e.Name()) != ".json" || e.Name()[0] == '.' { // a file that was not completed
			continue
		}
		var inverse step.Inverse
		text, err := os.ReadFile(h.Path(path.Join(inverseDir(run), e.Name())))
		if err = cmp.Or(err, json.Unmarshal(text, &inverse)); err != nil {
			return nil, err
		}
		all = append(all, inverse)
	}
	slices.SortFunc(all, func(a, b step.Inverse) int { return cmp.Compare(a.Order, b.Order) })
	return all, nil
}
