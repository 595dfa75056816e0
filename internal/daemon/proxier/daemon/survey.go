// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// surveyTick is the interval at which Services are checked for problems. It takes
// time in proportion to all Services, so not after each change.
const surveyTick = 10 * time.Second

// surveyCache has the result of the last survey of the Model.
type surveyCache struct {
	look     looker
	reporter *reporter
	log      *slog.Logger
	ticks    <-chan time.Time

	stale atomic.Bool
	mu    sync.Mutex
	last  proxier.Survey
}

// changed reports that a pass has changed something.
func (s *surveyCache) changed() { s.stale.Store(true) }

// survey returns the last survey, which is at most a tick old.
func (s *surveyCache) survey() proxier.Survey {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

// run works until ctx ends.
func (s *surveyCache) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.ticks:
		}
		if !s.stale.Swap(false) {
			continue
		}
		var now proxier.Survey
		if err := s.look(ctx, func(m *proxier.Model, _ proxier.State) { now = m.Survey() }); err != nil {
			continue // ctx ended
		}
		s.mu.Lock()
		s.last = now
		s.mu.Unlock()
		s.tell(now)
	}
}

func (s *surveyCache) tell(now proxier.Survey) {
	for _, c := range s.reporter.conflicts(now.Conflicts) {
		s.log.Warn("two Services use the same frontend; the older one keeps it", "frontend", c.Frontend.String(), "has", c.Winner.Service.String(), "wants", c.Loser.Service.String())
	}
	for _, f := range s.reporter.faults(now.Faults) {
		s.log.Warn("a Service requests something that the proxy cannot provide", "service", f.Service.String(), "what", f.What)
	}
}
