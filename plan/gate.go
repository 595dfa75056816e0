// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"
)

// Gate decides whether a host still works after the tasks for which it has taken a slot. Hosts that were down
// when the run began are repaired without it, unless they are several workers: their pods may still serve, so one of
// them goes first.
//
// With a gate the first host of a lane goes alone, and then the first one of each kind before the others of that kind.
type Gate interface {
	// Enter is called with a host's first task in its slot, before that begins.
	Enter(ctx context.Context, t Task) error
	// Leave is called after the host's last task in the lane, or after a step of one has failed, which is failure then.
	// The tasks that need this one wait for it. After an error no host gets a slot any more.
	Leave(ctx context.Context, t Task, failure error) error
	// Kind returns the same text for hosts on which a change has the same effect. It is not called before a Leave has returned.
	Kind(host string) string
}

// GatePhase is Error.Phase for a host that has failed its gate.
const GatePhase = "health"

// canaries has the state of the lanes that a gate adds. Only the dispatcher uses it.
type canaries struct {
	gate Gate
	// first has the host that tries the change for its kind, or for its lane if the kind is empty.
	first  map[laneKind]*holder
	proved map[laneKind]bool
}

type laneKind struct {
	lane Lane
	kind string
}

// ailingKind is that of all holders that are ailing.
var ailingKind = laneKind{Workers, "down"}

func newCanaries(g Gate) canaries {
	return canaries{gate: g, first: map[laneKind]*holder{}, proved: map[laneKind]bool{}}
}

func (c *canaries) kindOf(h *holder) laneKind {
	if h.ailing {
		return ailingKind
	}
	if whole := (laneKind{lane: h.lane}); !c.proved[whole] {
		return whole
	}
	return laneKind{h.lane, "kind " + c.gate.Kind(h.host)}
}

// awaited returns the host that has to pass before h may take a slot, or nil.
func (c *canaries) awaited(h *holder) *holder {
	if c.gate == nil {
		return nil
	}
	if kind := c.kindOf(h); !c.proved[kind] {
		return c.first[kind]
	}
	return nil
}

// passed records that the change works on a host.
func (c *canaries) passed(h *holder) {
	if !h.ailing {
		c.proved[laneKind{lane: h.lane}] = true
	}
	c.proved[c.kindOf(h)] = true
}

// holdsBack reports whether a host has had its slot from the start, and still has to enter the gate.
func (c *canaries) holdsBack(h *holder) bool { return c.gate != nil && h.ailing && h.prepare == nil }

// releaseAiling lets the other workers that are down go on without their canary, which may be beyond repair or need one of them.
// It reports whether they have waited for it.
func (c *canaries) releaseAiling() bool {
	waited := c.first[ailingKind] != nil && !c.proved[ailingKind]
	c.proved[ailingKind] = true
	return waited
}

// enter takes a slot for the host of a task, if the lane and the gate allow it.
func (r *run) enter(ctx context.Context, s *state) bool {
	h, now := s.holder, time.Since(r.start)
	h.ask(now)
	if r.failedGate != nil || r.canaries.awaited(h) != nil || h.ailing && h.status != holding || !h.ailing && !h.enter(now) {
		return false
	}
	if gate := r.runner.Gate; gate != nil {
		r.canaries.first[r.canaries.kindOf(h)] = h
		var err error
		entered := make(chan struct{})
		r.entering.Go(func() {
			defer close(entered)
			err = gate.Enter(ctx, s.task)
		})
		h.prepare = func() error {
			<-entered
			return err
		}
	}
	return true
}

// blocking returns the hosts that keep h from taking a slot, sorted.
func (r *run) blocking(h *holder) []string {
	hosts := r.holders.blocking(h)
	if first := cmp.Or(r.failedGate, r.canaries.awaited(h)); first != nil {
		hosts = append(hosts, first.host)
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// needsGate reports whether a task that has returned has to pass the gate before it ends.
func (s *state) needsGate() bool {
	h := s.holder
	if !s.settled || s.gated || h == nil || h.prepare == nil || h.status != holding {
		return false
	}
	failed, _ := errors.AsType[*Error](s.err)
	return s.err == nil && h.open == 1 || failed != nil && failed.Step != ""
}

// leave asks the gate, in the goroutine of a task.
func (r *run) leave(ctx context.Context, s *state) {
	s.gated = true
	if err := r.runner.Gate.Leave(ctx, s.task, s.err); err != nil {
		s.rejected = true
		s.err = cmp.Or(s.err, err)
	}
}
