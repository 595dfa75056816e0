// SPDX-License-Identifier: Apache-2.0

package history_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/plan/history"
)

func TestMerge(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	first := history.Run{ID: history.NewID(noon), Operator: "anna@desk", Begun: noon, Outcome: history.Unfinished}
	second := history.Run{ID: history.NewID(noon.Add(time.Hour)), Operator: "ben@desk", Begun: noon.Add(time.Hour), Outcome: history.Unfinished}
	with := func(r history.Run, outcome history.Outcome, changed int, tasks ...history.Task) history.Run {
		r.Outcome, r.Changed, r.Tasks = outcome, changed, tasks
		return r
	}
	forged := with(first, history.Unfinished, 1, history.Task{ID: "x", Host: "cp-1", Begin: 1})
	forged.Operator, forged.Hosts = "ben@desk", []string{"w-9"}
	got := history.Merge(map[string][]history.Run{
		"a-bad": {forged, forged, {ID: "../etc"}},
		"cp-1":  {with(first, history.Succeeded, 0)},
		"w-1":   {with(second, history.Unfinished, 1), with(first, history.Succeeded, 2, history.Task{ID: "y", Begin: 0.5})},
	})
	want := []history.Run{
		with(second, history.Unfinished, 1, []history.Task{}...),
		with(first, history.Succeeded, 3, history.Task{ID: "y", Host: "w-1", Begin: 0.5}, history.Task{ID: "x", Host: "a-bad", Begin: 1}),
	}
	want[0].Hosts, want[1].Hosts = []string{"w-1"}, []string{"a-bad", "w-1"}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestSequence(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	run := func(name string, hours int, outcome history.Outcome, undoes ...string) history.Run {
		return history.Run{ID: "20260301-120000-000" + name, Begun: noon.Add(time.Duration(hours) * time.Hour), Outcome: outcome, Undoes: undoes}
	}
	a, b := run("a", 24, history.Succeeded), run("b", 1, history.Succeeded) // a is from a computer whose clock is ahead
	for want, worker := range map[string][]history.Run{
		"b succeeded, a succeeded":               {run("c", 48, history.Succeeded, a.ID), run("b", 1, history.Failed, a.ID), a},
		"b succeeded, k unfinished, a succeeded": {b, run("k", 0, history.Unfinished), a},
		history.ErrContradiction.Error():         {a, b},
	} {
		runs, err := history.Sequence(map[string][]history.Run{"cp-1": {b, a}, "w-1": worker, "w-2": worker}, []string{"cp-1"})
		var got []string
		for _, r := range runs {
			got = append(got, r.ID[len(r.ID)-1:]+" "+string(r.Outcome)+strings.Join(r.Undoes, ""))
		}
		if err != nil {
			got = append(got, err.Error())
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("got %q, want %s", got, want)
		}
	}
}
