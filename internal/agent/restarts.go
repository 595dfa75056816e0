// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// restartsInterval is how often restarts are counted while a step takes. A step that ends sooner starts no program for it.
const restartsInterval = 5 * time.Second

// errLoops ends a wait early, which would only prolong the outage.
var errLoops = errors.New("keeps crashing since the change")

// restartWatch finds the restarts of units during one step.
type restartWatch struct {
	host  *host.Host
	units []string
	// before are the counts at the first reading, nil until then; reported those of the last warnings.
	before, reported map[string]int
}

// watched is one, with a warning when systemd restarts a unit that the step depends on. If the step fails, the
// restarts are a part of the evidence.
func (e applier) watched(ctx context.Context, s step.Step) error {
	w := restartWatch{host: e.agent.Host, units: diagnose.UnitsOf(s), reported: map[string]int{}}
	if len(w.units) == 0 {
		return e.one(ctx, s)
	}
	e.looping = new(atomic.Pointer[string])
	watching, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	stop := func() { cancel(); watcher.Wait() }
	defer stop()
	var mu sync.Mutex // one event at a time
	emit := e.emit
	send := func(event step.Event) error {
		mu.Lock()
		defer mu.Unlock()
		return emit(event)
	}
	watcher.Go(func() {
		w.run(watching, func(line string) {
			_ = send(step.Event{Index: e.index, Text: s.String(), State: step.Warning, Cause: line}) // the step's own next event fails, too
			if unit := w.loopsSince(e.agent.beforeTrial()); unit != "" {
				e.looping.Store(&unit)
			}
		})
	})
	e.emit = func(v any) error {
		event, _ := v.(step.Event) // an applier sends nothing else
		if event.State != step.Started && event.State != step.Waiting {
			stop()
		}
		if event.State == step.Failed && w.before != nil {
			clear(w.reported)
			event.Evidence = append(event.Evidence, w.news(ctx)...)
		}
		return send(event)
	}
	return e.one(ctx, s)
}

// loopsSince returns a unit that had passed its probe, and has crashed several times during the step, or "". Clients of
// the API do not count, as some of them also exit while an API server is only slow to start.
func (w *restartWatch) loopsSince(before diagnose.Probes) string {
	for _, unit := range []string{templates.EtcdService, templates.APIServerService, templates.ContainerdService, templates.KubeletService} {
		if before.Passed(unit) && w.reported[unit] >= w.before[unit]+2 {
			return unit
		}
	}
	return ""
}

func (w *restartWatch) run(ctx context.Context, warn func(line string)) {
	for poll.Sleep(ctx, restartsInterval) {
		for _, line := range w.news(ctx) {
			warn(line)
		}
	}
}

// news returns a line for each unit that was restarted. One that is restarted in a loop gets another line
// when its count has doubled.
func (w *restartWatch) news(ctx context.Context) []string {
	counts, err := diagnose.Restarts(ctx, w.host, w.units)
	if err != nil {
		return nil // the step does not depend on it
	}
	if w.before == nil {
		w.before = counts
	}
	var lines []string
	for _, unit := range w.units {
		n := counts[unit]
		if n < w.before[unit] { // it was started by hand, or by another task
			w.before[unit], w.reported[unit] = 0, 0
		}
		if n > w.before[unit] && n >= 2*w.reported[unit] {
			w.reported[unit] = n
			lines = append(lines, diagnose.Restarted(ctx, w.host, unit, n))
		}
	}
	return lines
}
