// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// stage is a part of a look. Its value is the share of the time after which it ends, so that one that hangs leaves some to the others.
type stage float64

const (
	askingHosts   stage = 0.40
	askingServers stage = 0.52
	startingPods  stage = 0.74
	startingAlone stage = 0.82 // pods without the API
	connecting    stage = 0.94
	explaining    stage = 1
)

// schedule divides the time of a look among its stages. A nil one sets no limits.
type schedule struct {
	begun   time.Time
	usual   time.Duration
	longest time.Duration // at slow hosts

	once  sync.Once
	paced chan struct{} // is closed when total is known
	total atomic.Int64  // a time.Duration
}

// TimeLimit is what the logins and a look get together in a small cluster whose hosts are not slow.
const TimeLimit = 27 * time.Second // a command also has to start, and to close its connections

// most is how many times that limit a look and its repetition get together at slow hosts.
const most = 6

// newSchedule returns nil for a zero deadline. Slow logins do not take all of the time, and each host adds some.
func newSchedule(deadline time.Time, hosts int) *schedule {
	if deadline.IsZero() {
		return nil
	}
	const least, perHost = 16 * time.Second, 5 * time.Second / podsPerSecond
	added := time.Duration(hosts) * perHost
	return &schedule{begun: time.Now(), usual: max(time.Until(deadline), least) + added, longest: most * (TimeLimit + added), paced: make(chan struct{})}
}

// commands is the number of simple commands that a look takes as long as.
const commands = 100

// tooShortFor reports whether a host that takes so long for a simple command needs at least twice the time of the schedule.
func (s *schedule) tooShortFor(took time.Duration) bool {
	return commands*took > 2*s.limit(explaining)
}

// answered notes how long a host has taken for a simple command. If even the first one was slow, all are slow rather than
// hung, and get more time. A later one gets more if it would otherwise have too little left for its probes.
func (s *schedule) answered(took time.Duration) {
	if s == nil {
		return
	}
	s.once.Do(func() {
		s.total.Store(int64(min(max(s.usual, commands*took), s.longest)))
		close(s.paced)
	})
	if took > s.limit(askingHosts)/3 {
		s.total.Store(int64(s.longest))
	}
}

// rest returns a schedule that begins now and has the rest of the time for slow hosts. It suffices for another look
// if that is more than the first one has taken.
func (s *schedule) rest() (next *schedule, suffices bool) {
	taken := time.Since(s.begun)
	next = &schedule{begun: time.Now(), usual: s.usual, longest: s.longest - taken, paced: make(chan struct{})}
	next.answered(s.usual)
	return next, next.longest > taken
}

func (s *schedule) limit(st stage) time.Duration {
	return time.Duration(float64(s.total.Load()) * float64(st))
}

// during returns the context of a stage after a host has answered, or none has.
func (s *schedule) during(ctx context.Context, st stage) (context.Context, context.CancelFunc) {
	if s == nil {
		return context.WithCancel(ctx)
	}
	s.answered(0)
	limit := s.limit(st)
	return context.WithDeadlineCause(ctx, s.begun.Add(limit), lateError(limit))
}

// first returns the context of the first command on a host. It has most of the time unless another host answers.
func (s *schedule) first(ctx context.Context) (context.Context, context.CancelFunc) {
	if s == nil {
		return context.WithCancel(ctx)
	}
	limit := time.Duration(float64(s.usual) * float64(startingAlone))
	ctx, stop := context.WithTimeoutCause(ctx, limit, lateError(limit))
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		select {
		case <-s.paced:
			asking, stop := s.during(ctx, askingHosts)
			defer stop()
			<-asking.Done()
			cancel(context.Cause(asking))
		case <-ctx.Done():
			cancel(nil)
		}
	}()
	return ctx, stop
}

// lateError is the cause of a stage's end.
type lateError time.Duration

func (e lateError) Error() string {
	return "no answer within " + time.Duration(e).Round(time.Second).String()
}

// Unwrap returns context.DeadlineExceeded.
func (lateError) Unwrap() error { return context.DeadlineExceeded }
