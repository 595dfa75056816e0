// SPDX-License-Identifier: Apache-2.0

package tracker_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/hostconn/tracker"
)

type pair struct{ host, blob string }

// world has hosts that request blobs and end transfers in a random order. It keeps its own
// record, against which it checks each decision of the tracker.
type world struct {
	t       *testing.T
	seed    uint64
	random  *rand.Rand
	tracker *tracker.Tracker
	places  map[string]tracker.Place
	// outcome ends a transfer; with ok false it never ends.
	outcome func(tr tracker.Transfer) (o tracker.Outcome, ok bool)
	faulty  bool

	unasked  []tracker.Want
	waiting  map[int]tracker.Want
	active   []tracker.Transfer
	stuck    []tracker.Transfer
	has      map[pair]bool
	operator map[string]int // copies that it has sent, by blob
	direct   map[string]int // by host
	failed   int
}

func newWorld(t *testing.T, seed uint64, hosts int) *world {
	w := &world{
		t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 1)), places: map[string]tracker.Place{},
		waiting: map[int]tracker.Want{}, has: map[pair]bool{}, operator: map[string]int{}, direct: map[string]int{},
		outcome: func(tracker.Transfer) (tracker.Outcome, bool) { return tracker.Done, true },
	}
	zones, racks, blobs := 1+w.random.IntN(3), 1+w.random.IntN(4), 1+w.random.IntN(4)
	for i := range hosts {
		name := fmt.Sprint("h", i)
		w.places[name] = tracker.Place{Zone: fmt.Sprint(w.random.IntN(zones)), Rack: fmt.Sprint(w.random.IntN(racks))}
		architecture := w.random.IntN(2)
		for b := range blobs {
			w.unasked = append(w.unasked, tracker.Want{ID: len(w.unasked), Host: name, Blob: fmt.Sprint(architecture, "-", b)})
		}
	}
	w.tracker = tracker.New(w.places)
	return w
}

func (w *world) failf(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("seed %d: %s", w.seed, fmt.Sprintf(format, args...))
}

func take[T any](random *rand.Rand, from *[]T) T {
	i := random.IntN(len(*from))
	one := (*from)[i]
	*from = slices.Delete(*from, i, i+1)
	return one
}

func (w *world) add(want tracker.Want) {
	w.waiting[want.ID] = want
	w.tracker.Add(want)
}

// run continues until nothing can happen any more.
func (w *world) run() {
	eager := w.random.IntN(20) // how much faster requests arrive than transfers end
	for steps := 0; len(w.unasked)+len(w.active) > 0; steps++ {
		if steps > 100_000 {
			w.failf("no end")
		}
		if len(w.unasked) > 0 && (len(w.active) == 0 || w.random.IntN(2+eager) > 0) {
			w.add(take(w.random, &w.unasked))
		} else {
			w.end(take(w.random, &w.active))
		}
		for _, tr := range w.tracker.Next() {
			w.begin(tr)
		}
	}
}

func (w *world) end(tr tracker.Transfer) {
	outcome, ends := w.outcome(tr)
	if !ends {
		w.stuck = append(w.stuck, tr)
		return
	}
	w.tracker.End(tr, outcome)
	if outcome == tracker.Done {
		w.has[pair{tr.Host, tr.Blob}] = true
		return
	}
	w.failed++
	w.add(tr.Want)
}

func (w *world) begin(tr tracker.Transfer) {
	if w.waiting[tr.ID] != tr.Want {
		w.failf("%v was not requested, or is answered twice", tr)
	}
	delete(w.waiting, tr.ID)
	if (tr.Kind == tracker.Held) != w.has[pair{tr.Host, tr.Blob}] {
		w.failf("%v, and the host has it: %t", tr, w.has[pair{tr.Host, tr.Blob}])
	}
	switch tr.Kind {
	case tracker.Held:
		return
	case tracker.Direct:
		w.operator[tr.Blob]++
		w.direct[tr.Host]++
		return
	case tracker.Seed:
		w.operator[tr.Blob]++
	case tracker.Peer:
		w.checkSource(tr)
	}
	same := 0
	for _, other := range slices.Concat(w.active, w.stuck) {
		if other.Host == tr.Host {
			w.failf("%v during %v", tr, other)
		}
		if other.Source == tr.Source && (tr.Kind == tracker.Peer || other.Blob == tr.Blob) {
			same++
		}
	}
	if tr.Kind == tracker.Peer && same >= tracker.FanOut || tr.Kind == tracker.Seed && same >= tracker.Seeds {
		w.failf("%v beside %d others of that source", tr, same)
	}
	w.active = append(w.active, tr)
}

func (w *world) distance(a, b string) int {
	switch {
	case w.places[a] == w.places[b]:
		return 0
	case w.places[a].Zone == w.places[b].Zone:
		return 1
	}
	return 2
}

func (w *world) checkSource(tr tracker.Transfer) {
	if !w.has[pair{tr.Source, tr.Blob}] {
		w.failf("%v: the source does not have it", tr)
	}
	if w.faulty {
		return
	}
	entering := 0
	for _, other := range w.active {
		if d := w.distance(tr.Host, other.Host); other.Blob == tr.Blob && d < w.distance(tr.Host, tr.Source) {
			entering++
		}
	}
	if entering >= tracker.Seeds {
		w.failf("%v, while %d copies are on their way to nearer hosts", tr, entering)
	}
	for other := range w.places {
		if w.has[pair{other, tr.Blob}] && w.distance(tr.Host, other) < w.distance(tr.Host, tr.Source) {
			w.failf("%v: %s is nearer", tr, other)
		}
	}
}

// served checks that no host waits, except for one.
func (w *world) served(except string) {
	for _, want := range w.waiting {
		if want.Host != except {
			w.failf("%v waits for ever", want)
		}
	}
}

func (w *world) sentAtMost(copies int) {
	for blob, n := range w.operator {
		if n > copies {
			w.failf("the operator has sent %s %d times, more than %d", blob, n, copies)
		}
	}
}

const seeds = 100

func TestOperatorSendsEachBlobTwice(t *testing.T) {
	for seed := range uint64(seeds) {
		hosts := 1 + int(seed)%70
		if seed == 0 {
			hosts = 500
		}
		w := newWorld(t, seed, hosts)
		w.run()
		w.served("")
		w.sentAtMost(tracker.Seeds)
	}
}

func TestOperatorSendsNothingThatAHostHas(t *testing.T) {
	for seed := range uint64(seeds) {
		w := newWorld(t, seed, 50)
		for _, want := range w.unasked {
			w.tracker.Has("h0", want.Blob)
			w.has[pair{"h0", want.Blob}] = true
		}
		w.run()
		w.served("")
		w.sentAtMost(0)
	}
}

// The bad host claims blobs, fails as a source, accuses its sources, or never ends a transfer.
func TestOneBadHostHarmsNoOther(t *testing.T) {
	for seed := range uint64(5 * seeds) {
		w := newWorld(t, seed, 3+int(seed)%50)
		w.faulty = true
		for _, want := range w.unasked {
			if seed%2 == 0 {
				w.tracker.Has("h0", want.Blob)
				w.has[pair{"h0", want.Blob}] = true
			}
		}
		w.outcome = func(tr tracker.Transfer) (tracker.Outcome, bool) {
			switch "h0" {
			case tr.Host:
				return []tracker.Outcome{tracker.Done, tracker.Failed, tracker.Failed, tracker.ReceiverFailed, tracker.Cancelled}[w.random.IntN(5)], w.random.IntN(5) > 0
			case tr.Source:
				return []tracker.Outcome{tracker.Done, tracker.Failed, tracker.Failed, tracker.SourceFailed}[w.random.IntN(4)], true
			}
			return tracker.Done, true
		}
		w.run()
		w.served("h0")
		if delete(w.direct, "h0"); len(w.direct) > 0 || w.tracker.Off() {
			w.failf("good hosts depend on the operator: %v", w.direct)
		}
	}
}

func TestFirewallCostsFewAttempts(t *testing.T) {
	for seed := range uint64(seeds) {
		w := newWorld(t, seed, 200)
		w.faulty = true
		afterOff := 0
		w.outcome = func(tr tracker.Transfer) (tracker.Outcome, bool) {
			if tr.Kind == tracker.Seed {
				return tracker.Done, true
			}
			if w.tracker.Off() {
				afterOff++
			}
			return tracker.Failed, true
		}
		w.run()
		w.served("")
		// Of each of 8 blobs at most, two sources may have failed once before the third is dropped.
		if before := w.failed - afterOff; !w.tracker.Off() || before > 30 {
			w.failf("off: %t, after %d failed transfers", w.tracker.Off(), before)
		}
	}
}

func TestAnyFaultsEnd(t *testing.T) {
	for seed := range uint64(seeds) {
		w := newWorld(t, seed, 40)
		w.faulty = true
		w.outcome = func(tracker.Transfer) (tracker.Outcome, bool) {
			if w.random.IntN(1+int(seed)%20) > 0 {
				return tracker.Done, true
			}
			return tracker.Outcome(w.random.IntN(5)), true
		}
		w.run()
		w.served("")
	}
}

func TestWithdrawnRequestIsNotAnswered(t *testing.T) {
	tr := tracker.New(map[string]tracker.Place{"a": {}, "b": {}})
	a, b := tracker.Want{ID: 1, Host: "a", Blob: "x"}, tracker.Want{ID: 2, Host: "b", Blob: "x"}
	tr.Add(a)
	tr.Add(b)
	if !tr.Withdraw(a) {
		t.Error("it was not waiting")
	}
	if got := tr.Next(); !slices.Equal(got, []tracker.Transfer{{Want: b, Kind: tracker.Seed}}) || tr.Withdraw(b) {
		t.Errorf("%v", got)
	}
}
