// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/muster-project/muster/internal/agent/host"
)

// Revert restores a target to its state before some runs. That state is on the host, and never leaves it; see
// Inverse. A unit is restarted if its inputs were restored.
type Revert struct {
	Runs   []string // oldest first
	Target Target
}

var _ = Declare[Revert]("revert", Inverted)

func (r Revert) Changes(ctx context.Context, h *host.Host) ([]Change, error) {
	back, err := r.Step(h)
	if err != nil || r.Target.Kind == TargetDirectory {
		return nil, err
	}
	return changes(ctx, h, back)
}

// Undoable is what a host has for the undo of some runs.
type Undoable struct {
	Targets  []Target  `json:",omitempty"` // in the order in which they are restored
	Changed  []Target  `json:",omitempty"` // those of them that were changed after the runs
	Obstacle *Obstacle `json:",omitempty"`
	// Later is the ID of a later run that has changed the host, and Missing that of a run whose inverses the host
	// does not have any more.
	Later, Missing string `json:",omitempty"`
}

func (r Revert) String() string {
	if r.Target.Kind == TargetUnit {
		return r.Target.String() + " with its previous files"
	}
	return "restore " + r.Target.String()
}

// Touches returns a file, as it may be the input of a unit. The journal has all targets already.
func (r Revert) Touches() []Touch {
	if r.Target.Kind == TargetFile {
		return TouchPaths(r.Target.Name)
	}
	return nil
}

// Step returns the step that restores the target now.
func (r Revert) Step(h *host.Host) (Step, error) {
	inverse, found, err := ReadInverse(h, r.Target, r.Runs...)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, fmt.Errorf("the host does not have the previous state of %s", r.Target)
	}
	switch s := inverse.Back[0].(type) {
	case Unit:
		if !MayExist(h, UnitDir+s.Name) { // a run was cut before it created the file
			return Absent{Path: UnitDir + s.Name}, nil
		}
		return s.withoutMissing(h), nil
	case Together:
		for i, u := range s.Units {
			s.Units[i] = u.withoutMissing(h)
		}
		return s, nil
	}
	return inverse.Back[0], nil
}

// withoutMissing returns the unit without the inputs that an undo has removed.
func (u Unit) withoutMissing(h *host.Host) Unit {
	u.Inputs = slices.DeleteFunc(u.Inputs, func(name string) bool { return !MayExist(h, name) })
	return u
}

// Done reports whether the target has its former state. A directory that is not empty stays.
func (r Revert) Done(ctx context.Context, h *host.Host) (bool, error) {
	s, err := r.Step(h)
	if err != nil {
		return false, err
	}
	if _, removes := s.(Absent); removes && r.Target.Kind == TargetDirectory {
		if entries, _ := os.ReadDir(h.Path(r.Target.Name)); len(entries) > 0 {
			return true, nil
		}
	}
	return s.Done(ctx, h)
}

// Changed reports whether the target is neither as before the runs, nor as they may have left it.
func (r Revert) Changed(ctx context.Context, h *host.Host) (bool, error) {
	inverse, _, err := ReadInverse(h, r.Target, r.Runs...)
	if err != nil || len(inverse.Forth) == 0 {
		return false, err
	}
	if done, err := inverse.Back[0].Done(ctx, h); done || err != nil {
		return false, err
	}
	for _, s := range inverse.Forth {
		if done, err := isLeftBy(ctx, h, s); done || err != nil {
			return false, err
		}
	}
	return true, nil
}

// isLeftBy is Done for a step of Inverse.Forth.
func isLeftBy(ctx context.Context, h *host.Host, s Step) (bool, error) {
	f, is := s.(File)
	if !is {
		return s.Done(ctx, h)
	}
	if same, err := h.HasAttributes(f.Path, f.Mode, f.Owner); !same || err != nil {
		return false, err
	}
	sum, err := h.Sum(f.Path)
	return sum == f.Data, err
}

// Do restores the target, unless it was changed after the runs.
func (r Revert) Do(ctx context.Context, h *host.Host) error {
	changed, err := r.Changed(ctx, h)
	if err != nil {
		return err
	}
	if changed {
		return errors.New("it was changed after the run, and is left as it is")
	}
	s, err := r.Step(h)
	if err != nil {
		return err
	}
	return s.Do(ctx, h)
}

// Restarts reports whether a running service would be restarted.
func (r Revert) Restarts(ctx context.Context, h *host.Host, planned []Touch) (bool, error) {
	if r.Target.Kind != TargetUnit {
		return false, nil
	}
	s, err := r.Step(h)
	if unit, is := s.(Restarter); is {
		return unit.Restarts(ctx, h, planned)
	}
	return false, err
}

// Explain returns the state and the log of a unit.
func (r Revert) Explain(ctx context.Context, h *host.Host) []string {
	s, _ := r.Step(h)
	if e, is := s.(Explainer); is {
		return e.Explain(ctx, h)
	}
	return nil
}
