// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-project/muster/internal/health/wording"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/history"
)

// Undo restores what the last run has changed, together with the runs directly before it that have not succeeded
// and that it has continued. After an undo that has not ended it continues that one, and after one that has, its
// plan has no tasks. It needs a state from Assess. The error of Plan is an *UndoError if the runs cannot be undone.
type Undo struct{}

// UndoState is what the hosts have for an Undo.
type UndoState struct {
	Runs  []history.Run // that are undone, oldest first
	Hosts map[string]step.Undoable
}

func (u UndoState) ids() []string {
	ids := make([]string, len(u.Runs))
	for i, r := range u.Runs {
		ids[i] = r.ID
	}
	return ids
}

// UndoError is why a run cannot be undone, and what to do instead.
type UndoError struct {
	Run    history.Run
	Reason string
}

func (e *UndoError) Error() string {
	return fmt.Sprintf("run %s (%s) cannot be undone: %s", e.Run.ID, cmp.Or(e.Run.Command, e.Run.Goal), e.Reason)
}

// assess adds the last runs.
func (Undo) assess(ctx context.Context, c *Cluster, s State) (State, error) {
	hosts := s.remaining(c.Inventory.Names())
	byHost, err := c.Pool.History(ctx, hosts, "")
	if err != nil {
		return s, err
	}
	runs, err := history.Sequence(byHost, c.Inventory.ControlPlanes())
	if err != nil {
		return s, fmt.Errorf("find the last run: %w: compare the files in /var/lib/muster/history on the hosts; to undo a change, %s", err, wording.ApplyAgain)
	}
	if s.Undo.Runs = lastChange(runs); len(s.Undo.Runs) > 0 {
		s.Undo.Hosts, err = c.Pool.Undoable(ctx, hosts, s.Undo.ids())
	}
	return s, err
}

// lastChange returns the runs that an Undo is about, oldest first, from a history.
func lastChange(runs []history.Run) []history.Run {
	last := slices.IndexFunc(runs, func(r history.Run) bool { return r.Changed > 0 || r.Effective })
	if last < 0 {
		return nil
	}
	chain := []history.Run{runs[last]}
	if undone := runs[last].Undoes; len(undone) > 0 {
		chain = slices.DeleteFunc(slices.Clone(runs), func(r history.Run) bool { return !slices.Contains(undone, r.ID) })
	} else {
		for _, r := range runs[last+1:] {
			if r.Outcome == history.Succeeded || goalKinds[r.Goal].standsAlone {
				break
			}
			chain = append(chain, r)
		}
	}
	slices.Reverse(chain)
	return chain
}

func (Undo) validate(inventory.Inventory) error { return nil }

var kindUndo = declareLoneGoal("Undo", ungated, onlyApply)

func (Undo) kind() goalKind { return kindUndo }

func (Undo) losses(State, plan.Plan) []plan.Loss { return nil }

func (Undo) plan(c *Cluster, s State) (plan.Plan, error) {
	s.LeftOut = maps.Clone(s.LeftOut)
	maps.DeleteFunc(s.LeftOut, func(_ string, err error) bool { return errors.Is(err, hostconn.ErrNotInstalled) }) // no run has changed them
	servers := inventory.Names(slices.DeleteFunc(slices.Clone(c.Inventory.Hosts), func(h inventory.Host) bool { return !serves(h) }))
	if err := cmp.Or(s.own(c.Inventory, c.Inventory.Names()), s.Unreachable(servers...)); err != nil { // they know of all runs, and have to stay alike
		return plan.Plan{}, err
	}
	u := s.Undo
	if len(u.Runs) == 0 {
		return plan.Plan{}, errors.New("no host has a record of a run that has changed something, so there is nothing to undo")
	}
	if err := u.refusal(); err != nil {
		return plan.Plan{}, err
	}
	targets := make(map[string][]step.Target)
	for name, h := range u.Hosts {
		targets[name] = h.Targets
	}
	p := all.Undo(c.phases(s), u.ids(), targets)
	p.LeftOut = slices.Sorted(maps.Keys(s.LeftOut))
	return p, nil
}

// refusal returns why the runs cannot be undone, or nil. Hosts with the same reason are named together.
func (u UndoState) refusal() error {
	for _, r := range u.Runs {
		kind, known := goalKinds[cmp.Or(r.Goal, kindApply.name)] // a program may run a plan of its own
		if !known {
			kind.undo = onlyApply
		}
		if kind.undo != undoneBySteps {
			return &UndoError{r, string(kind.undo)}
		}
	}
	hosts := make(map[string][]string) // by reason
	for _, name := range slices.Sorted(maps.Keys(u.Hosts)) {
		if reason := wording.NotUndoable(u.Hosts[name]); reason != "" {
			hosts[reason] = append(hosts[reason], name)
		}
	}
	var errs []error
	for _, reason := range slices.Sorted(maps.Keys(hosts)) {
		errs = append(errs, &UndoError{u.Runs[len(u.Runs)-1], "on " + prose.ShortList(hosts[reason]) + ", " + reason})
	}
	return errors.Join(errs...)
}
