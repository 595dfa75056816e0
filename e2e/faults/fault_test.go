// SPDX-License-Identifier: Apache-2.0

package faults_test

import (
	"context"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/fakefleet"
)

// fault happens once, when an agent reaches its point.
type fault struct {
	kind   kind
	at     fakefleet.Point
	victim *fakefleet.Machine
	lasts  time.Duration
	size   int // from 0 to 5
}

func (f fault) String() string {
	return fmt.Sprintf("%s (%s, size %d, for %s) at %s", f.kind.name, f.victim.Name, f.size, f.lasts, f.at)
}

// kind is a kind of fault. end, which may be nil, is called when it has lasted its time.
type kind struct {
	name       string
	begin, end func(*injector, fault) error
	atLeast    time.Duration // which it lasts
}

// unnoticed is how long a host needs to notice that its connection is lost without a word.
const unnoticed = 4 * time.Minute

func kinds() []kind {
	const day = 24 * time.Hour
	skews := []time.Duration{10 * time.Minute, -10 * time.Minute, 2 * day, -2 * day, 400 * day, -400 * day}
	return []kind{
		{name: "kill of the operator", begin: func(i *injector, _ fault) error { i.kill((*fakefleet.Machine).Cut); return nil }},
		{name: "loss of the operator's computer", atLeast: unnoticed, begin: func(i *injector, _ fault) error { i.kill((*fakefleet.Machine).Partition); return nil }},
		{name: "cut", begin: func(_ *injector, f fault) error { f.victim.Cut(); return nil }},
		{name: "silent cut", atLeast: unnoticed, begin: func(_ *injector, f fault) error { f.victim.Partition(); return nil }},
		{
			name:  "unreachable host",
			begin: func(_ *injector, f fault) error { f.victim.Isolate(true); f.victim.Cut(); return nil },
			end:   func(_ *injector, f fault) error { f.victim.Isolate(false); return nil },
		},
		{
			name:  "full disk",
			begin: func(_ *injector, f fault) error { return f.victim.FillDisk(f.size) },
			end:   func(_ *injector, f fault) error { return f.victim.FreeDisk() },
		},
		{
			name:  "reboot",
			begin: func(_ *injector, f fault) error { f.victim.PowerOff(); return nil },
			end:   func(_ *injector, f fault) error { return f.victim.PowerOn() },
		},
		{
			name: "slow host",
			begin: func(i *injector, f fault) error {
				i.slow[f.victim.Name] = time.Duration(1+8*f.size) * time.Second
				return nil
			},
			end: func(i *injector, f fault) error { delete(i.slow, f.victim.Name); return nil },
		},
		{
			name:  "wrong clock",
			begin: func(_ *injector, f fault) error { return f.victim.SetClock(skews[f.size]) },
			end:   func(_ *injector, f fault) error { return f.victim.SetClock(0) },
		},
	}
}

// choose returns one to three faults. A third of them hit another host than that of their point.
func (i *injector) choose(r *rand.Rand, o outcome) []fault {
	point := func() fakefleet.Point { return o.points[r.IntN(len(o.points))] }
	all := make([]fault, 1+r.IntN(3))
	for n := range all {
		f := fault{kind: kinds()[r.IntN(len(kinds()))], at: point(), size: r.IntN(6)}
		f.lasts = max(f.kind.atLeast, time.Second<<r.IntN(9))
		if f.victim = i.fleet.Machine(f.at.Host); r.IntN(3) == 0 {
			f.victim = i.fleet.Machine(point().Host)
		}
		all[n] = f
	}
	return all
}

// injector causes the faults of one seed.
type injector struct {
	t     *testing.T
	seed  uint64
	fleet *fakefleet.Fleet

	mu      sync.Mutex
	armed   []fault
	fired   []string
	healed  time.Time // when the last fault has ended, and the hosts have recovered from it
	slow    map[string]time.Duration
	reached map[fakefleet.Point]bool
	cancel  context.CancelFunc // of the operator
}

// duration returns a time up to most that depends only on the seed and a name. The clock of package synctest advances
// when all goroutines wait, so these times decide the order of everything that happens, and a seed repeats it.
func (i *injector) duration(name string, most time.Duration) time.Duration {
	h := fnv.New64a()
	fmt.Fprint(h, name)
	return time.Duration(rand.New(rand.NewPCG(i.seed, h.Sum64())).Int64N(int64(most))) + 1
}

// longestStart is the longest time in which a service starts.
const longestStart = 5 * time.Second

func (i *injector) startTime(host, unit string) time.Duration {
	return i.duration(host+unit, longestStart)
}

// at is Fleet.At.
func (i *injector) at(ctx context.Context, p fakefleet.Point) {
	i.mu.Lock()
	wait := i.duration(p.String(), 50*time.Millisecond) + i.slow[p.Host]
	i.mu.Unlock()
	select {
	case <-ctx.Done():
		return
	case <-time.After(wait):
	}
	if i.fire(p) {
		time.Sleep(time.Microsecond) // in which the agent notices it
	}
}

func (i *injector) fire(p fakefleet.Point) (fired bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.reached[p] = true
	var left []fault
	for _, f := range i.armed {
		if f.at != p {
			left = append(left, f)
			continue
		}
		fired, i.fired = true, append(i.fired, f.kind.name)
		i.t.Log(time.Now().Format(time.TimeOnly), f)
		i.must(f.kind.begin(i, f))
		if until := time.Now().Add(f.lasts + time.Minute); until.After(i.healed) {
			i.healed = until
		}
		if f.kind.end != nil {
			time.AfterFunc(f.lasts, func() {
				i.mu.Lock()
				defer i.mu.Unlock()
				i.must(f.kind.end(i, f))
			})
		}
	}
	i.armed = left
	return fired
}

func (i *injector) must(err error) {
	if err != nil {
		i.t.Errorf("the fault could not be caused or ended: %v", err)
	}
}

// kill ends the operator, after it has done something to the connection of each host.
func (i *injector) kill(connection func(*fakefleet.Machine)) {
	for _, m := range i.fleet.Machines {
		connection(m)
	}
	i.cancel()
}
