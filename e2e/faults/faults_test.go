// SPDX-License-Identifier: Apache-2.0

package faults_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

var (
	first = flag.Uint64("seed", 1, "the first seed")
	seeds = flag.Uint64("seeds", 10, "how many seeds are tested")
	only  = flag.String("story", "", "test only the seeds of stories with this in their name")
)

// story is a command that the operator repeats until it succeeds, on the fleet that another story has left.
type story struct {
	name, after string // after "" the machines are bare
	shape       fakefleet.Shape
	goal        cluster.Goal
	// returnsTo is the story whose end state this one must have, too; nil if there is none.
	returnsTo *string
	// abandons is set if the operator has tried the story `after` only once, with faults.
	abandons bool
}

func stories() []story {
	small, whole := fakefleet.Shape{ControlPlanes: 1, Workers: 2}, fakefleet.Shape{ControlPlanes: 3, Workers: 2}
	rebuilt, upgraded, changed := whole, whole, whole
	changed.More = "podSecurity: {enforce: baseline}\nkubelet: {maxPods: 99}\nsysctl: {vm.swappiness: 10}"
	rebuilt.Build, rebuilt.More = 1, "shareBundle: always"
	upgraded.Build, upgraded.Kubernetes = 1, kubernetes.Newest().Version
	apply := cluster.Converge{}
	return []story{
		{name: "small install", shape: small, goal: apply},
		{name: "install", shape: whole, goal: apply},
		{name: "growth", after: "small install", shape: whole, goal: apply},
		{name: "upgrade", after: "install", shape: upgraded, goal: apply},
		{name: "new bundle", after: "install", shape: rebuilt, goal: apply},
		{name: "change", after: "install", shape: changed, goal: apply},
		{name: "undo", after: "change", shape: changed, goal: cluster.Undo{}, returnsTo: new("install")},
		{name: "undo of half a change", after: "change", shape: changed, goal: cluster.Undo{}, returnsTo: new("install"), abandons: true},
		{name: "reset", after: "install", shape: whole, goal: cluster.Reset{}, returnsTo: new("")},
		{name: "reset of half an install", after: "install", shape: whole, goal: cluster.Reset{}, returnsTo: new(""), abandons: true},
	}
}

// outcome is what a story does without faults.
type outcome struct {
	story
	points   []fakefleet.Point
	state    fakefleet.State
	snapshot *fakefleet.Snapshot
}

// suite has the outcomes of the stories that were needed so far.
type suite struct {
	*testing.T
	dir      string
	outcomes map[string]outcome
	fired    map[string]int // by kind
}

func TestFaults(t *testing.T) {
	if os.Getenv(inNamespace) == "" {
		stop := t.Skip
		if *seeds > uint64(len(stories())) { // they were asked for
			stop = t.Fatal
		}
		stop("the disks of the hosts need a mount namespace, which this user may not create")
	}
	s, all := suite{t, fakefleet.TempDir(t), map[string]outcome{}, map[string]int{}}, stories()
	for seed := *first; seed < *first+*seeds; seed++ {
		story, r := all[seed%uint64(len(all))], rand.New(rand.NewPCG(seed, 0))
		if strings.Contains("slips", *only) && !s.testSlips(seed) {
			t.Errorf("reproduce it: go test ./e2e/faults -story slips -seed %d -seeds 1", seed)
		}
		if !strings.Contains(story.name, *only) {
			continue
		}
		if !s.test(fmt.Sprint(seed, " ", story.name), seed, story.name, func(i *injector, o outcome) []fault { return i.choose(r, o) }) {
			t.Errorf("reproduce it: go test ./e2e/faults -seed %d -seeds 1", seed)
		}
	}
	t.Logf("seeds %d to %d; faults: %v", *first, *first+*seeds-1, s.fired)
	if *first == 1 && *only == "" {
		s.testFound()
	}
}

// test runs a story with the faults that choose returns for it, and for the one that is abandoned before.
func (s suite) test(title string, seed uint64, name string, choose func(*injector, outcome) []fault) (passed bool) {
	want := s.undisturbed(name)
	before := s.undisturbed(want.after)
	start := before
	if want.abandons {
		start = s.undisturbed(before.after)
	}
	return s.bubble(title, seed, start.snapshot, func(i *injector) {
		if want.abandons {
			i.arm(before.story, choose(i, before))
			_ = i.attempt(before.story) // it may even succeed
		}
		i.arm(want.story, choose(i, want))
		i.complete(want.story)
		i.expect(want.state)
		for _, name := range i.fired {
			s.fired[name]++
		}
	})
}

// undisturbed returns the outcome of a story, and runs it without faults if that is not known yet.
func (s suite) undisturbed(name string) outcome {
	if o, known := s.outcomes[name]; known {
		return o
	}
	var o, before, returns outcome
	if i := slices.IndexFunc(stories(), func(s story) bool { return s.name == name }); i >= 0 {
		o.story = stories()[i]
		before = s.undisturbed(o.after)
	}
	if o.returnsTo != nil {
		returns = s.undisturbed(*o.returnsTo)
	}
	passed := s.bubble("undisturbed "+name, 0, before.snapshot, func(i *injector) {
		if name != "" {
			i.arm(o.story, nil)
			i.complete(o.story)
		}
		o.points = slices.SortedFunc(maps.Keys(i.reached), func(a, b fakefleet.Point) int { return cmp.Compare(a.String(), b.String()) })
		if o.state = i.state(); o.returnsTo == nil {
			returns = o
		}
		i.expect(returns.state)
		var err error
		o.snapshot, err = i.fleet.Snapshot()
		i.must(err)
	})
	if !passed {
		s.FailNow()
	}
	s.outcomes[name] = o
	return o
}

// bubble runs a test on a fleet of its own, with the clock of package synctest.
func (s suite) bubble(name string, seed uint64, from *fakefleet.Snapshot, test func(*injector)) (passed bool) {
	// yamux keeps timers in a sync.Pool, and one of another bubble must not be used. Two collections empty it.
	runtime.GC()
	runtime.GC()
	return s.Run(name, func(t *testing.T) {
		dir := filepath.Join(s.dir, "fleet") // always the same: hosts have a copy of the inventory, with its paths
		defer os.RemoveAll(dir)
		synctest.Test(t, func(t *testing.T) {
			if from != nil {
				time.Sleep(time.Until(from.Time))
			}
			i := &injector{t: t, seed: seed, slow: map[string]time.Duration{}}
			var err error
			i.fleet, err = fakefleet.Start(fakefleet.Options{
				Dir: dir, Bundles: s.dir, From: from, ControlPlanes: 3, Workers: 2, InMemory: true, OwnDisks: true, StartTime: i.startTime,
			})
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				time.Sleep(time.Until(i.healed))
				i.must(i.fleet.Close())
				time.Sleep(time.Hour) // the bubble panics if a goroutine is left after all timeouts
			}()
			i.fleet.At = i.at
			test(i)
		})
	})
}

// arm writes the inventory of a story, and sets the faults that happen from now on.
func (i *injector) arm(s story, faults []fault) {
	i.must(i.fleet.Describe(s.shape))
	i.mu.Lock()
	defer i.mu.Unlock()
	i.armed, i.reached = faults, map[fakefleet.Point]bool{}
}

// attempt runs the command of a story once.
func (i *injector) attempt(s story) error {
	ctx, cancel := context.WithCancel(i.t.Context())
	defer cancel()
	i.mu.Lock()
	i.cancel = cancel
	i.mu.Unlock()
	_, err := i.fleet.Reach(ctx, s.goal)
	i.t.Logf("%s %s: %v", time.Now().Format(time.TimeOnly), s.name, err)
	return err
}

// complete repeats a command until it succeeds: at once the first time, and then when the faults have ended. A
// command that no fault has disturbed must succeed.
func (i *injector) complete(s story) {
	for attempt := 0; ; attempt++ {
		begun := time.Now()
		err := i.attempt(s)
		i.mu.Lock()
		healed := i.healed
		i.mu.Unlock()
		var refused *cluster.UndoError
		switch {
		case err == nil, errors.As(err, &refused) && refused.Run.Goal == "Install": // the change had not begun
			time.Sleep(max(time.Until(healed), longestStart))
			return
		case !begun.Before(healed):
			i.t.Fatalf("%s does not resume, although all faults have ended", s.name)
		case attempt == 0:
			time.Sleep(i.duration("pause", 2*longestStart))
		default:
			time.Sleep(time.Until(healed))
		}
	}
}

func (i *injector) state() fakefleet.State {
	s, err := i.fleet.State()
	if err != nil {
		i.t.Fatal(err)
	}
	return s
}

// expect ends the test if the fleet has another state, or muster has broken a rule on the way.
func (i *injector) expect(want fakefleet.State) {
	if lines := slices.Concat(i.state().Difference(want), i.fleet.Violations(), i.fleet.Problems()); len(lines) > 0 {
		i.t.Fatalf("%d differences and violations:\n%s", len(lines), strings.Join(lines[:min(len(lines), 10)], "\n"))
	}
}
