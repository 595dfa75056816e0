// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/plan/history"
)

func TestWhichRunsAreUndone(t *testing.T) {
	run := func(id, goal string, outcome history.Outcome, changed int, undoes ...string) history.Run {
		return history.Run{ID: id, Goal: goal, Outcome: outcome, Changed: changed, Undoes: undoes}
	}
	good, killed := run("a", "Apply", history.Succeeded, 1), run("b", "Apply", history.Unfinished, 1)
	for want, runs := range map[string][]history.Run{ // newest first
		"":    {run("a", "Apply", history.Succeeded, 0)},
		"c":   {run("c", "Apply", history.Succeeded, 1), good},
		"b c": {run("c", "Apply", history.Succeeded, 1), killed, good},
		"b":   {run("c", "Apply", history.Succeeded, 0), killed, good},
		"d":   {run("d", "Apply", history.Succeeded, 1), run("c", "Apply", history.Succeeded, 0), killed},
		"e":   {run("e", "Apply", history.Succeeded, 1), run("d", "Rolling", history.Failed, 1), killed},
		"b f": {run("g", "Undo", history.Unfinished, 1, "b", "f"), run("f", "Apply", history.Failed, 1), killed, good},
	} {
		var ids []string
		for _, r := range cluster.LastChange(runs) {
			ids = append(ids, r.ID)
		}
		if got := strings.Join(ids, " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestUndoNamesTheRightCommand(t *testing.T) {
	for want, c := range map[string]struct {
		goal string
		host step.Undoable
	}{
		"`muster reset`":                  {goal: "Install"},
		"`muster remove HOST`":            {goal: "Join"},
		"`muster rollback`":               {goal: "Upgrade"},
		"`muster certs rotate-ca`":        {goal: "RotateCA"},
		"`muster rolling`":                {goal: "Rolling"},
		"only runs of `muster apply`":     {goal: "OfALaterVersion"},
		"previous ones are not kept":      {"Apply", step.Undoable{Obstacle: &step.Obstacle{Reason: step.ReasonKeys}}},
		"on cp-1, file /a was changed":    {"Apply", step.Undoable{Changed: []step.Target{{Kind: step.TargetFile, Name: "/a"}}}},
		"run b came later":                {"Apply", step.Undoable{Later: "b"}},
		"before run a is not kept any mo": {"Apply", step.Undoable{Missing: "a"}},
	} {
		s := newSim(t, stacked(1, 1)...)
		s.State.Undo = cluster.UndoState{Runs: []history.Run{{ID: "a", Goal: c.goal}, {ID: "c", Goal: "Apply"}}, Hosts: map[string]step.Undoable{"cp-1": c.host}}
		p, err := s.Plan(s.State, cluster.Undo{})
		if refused := new(cluster.UndoError); !errors.As(err, &refused) || !strings.Contains(err.Error(), want) || len(p.Tasks) > 0 {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestUndoNeedsControlPlanesAndLeavesOutWorkers(t *testing.T) {
	s := newSim(t, stacked(1, 1)...)
	s.State.Undo = cluster.UndoState{
		Runs: []history.Run{{ID: "a", Goal: "Apply"}}, Hosts: map[string]step.Undoable{"cp-1": {Targets: []step.Target{{Kind: step.TargetFile, Name: "/a"}}}},
	}
	worker := s.Inventory.Names()[1]
	s.State.LeftOut = map[string]error{worker: errors.New("no answer")}
	if p, err := s.Plan(s.State, cluster.Undo{}); err != nil || p.Goal != "Undo" || !slices.Equal(p.Undoes, []string{"a"}) || !slices.Equal(p.LeftOut, []string{worker}) {
		t.Errorf("%+v, %v", p, err)
	}
	s.State.LeftOut["cp-1"] = errors.New("no answer")
	if _, err := s.Plan(s.State, cluster.Undo{}); err == nil {
		t.Error("no error")
	}
}
