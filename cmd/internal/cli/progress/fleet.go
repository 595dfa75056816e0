// SPDX-License-Identifier: Apache-2.0

package progress

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/text/prose"
)

// Fleet shows which clusters a command is at.
type Fleet struct {
	progressLog
	state  *fleetState
	hidden sync.Mutex // held while the view gives way to a question, and at the end
}

// NewFleet begins to show a command for some clusters.
func NewFleet(ctx context.Context, s console.Streams, doing string, clusters int) *Fleet {
	p := &Fleet{state: &fleetState{begun: time.Now(), doing: doing, all: clusters, interrupted: func() bool { return ctx.Err() != nil }}}
	p.show(s, p.state.begun, p.state)
	return p
}

// Close ends what changes in place; the lines stay.
func (p *Fleet) Close() {
	p.hidden.Lock()
	defer p.hidden.Unlock()
	p.stop()
}

// Asking returns a function that hides the view while ask asks the person.
func (p *Fleet) Asking(ask func(context.Context, string) ([]byte, error)) func(context.Context, string) ([]byte, error) {
	if ask == nil {
		return nil
	}
	return func(ctx context.Context, question string) ([]byte, error) {
		p.hidden.Lock()
		defer p.hidden.Unlock()
		p.stop()
		defer p.resume(p.state)
		return ask(ctx, question)
	}
}

// Logf writes a line that stays.
func (p *Fleet) Logf(format string, args ...any) { p.Line(fmt.Sprintf(format, args...)) }

// Follow is a fleet.Fleet.Follow for clusters that are not changed.
func (p *Fleet) Follow(c fleet.Cluster, a fleet.Activity, work func(func(cluster.Event)) error) error {
	w := p.begin(c.Name)
	defer p.leave(w)
	if a == fleet.Testing {
		p.update(w, "is tested", nil)
	}
	err := work(func(e cluster.Event) {
		if e.Kind == cluster.EventProgress || e.Kind == cluster.EventGate {
			p.update(w, e.Text, nil)
		}
	})
	if a == fleet.Asking {
		p.Ended(err == nil)
	}
	return err
}

// FollowChange is Follow for a cluster that is changed, and has a log of its own.
func (p *Fleet) FollowChange(c fleet.Cluster, log *Reporter, work func(func(cluster.Event)) error) error {
	w := p.begin(c.Name)
	defer p.leave(w)
	return work(func(e cluster.Event) {
		switch log.Event(e); e.Kind {
		case cluster.EventRunStarted:
			p.update(w, "", log.run.Load())
		case cluster.EventKeyCreated:
			p.Line(e.Text)
		}
	})
}

// Does sets what the command does now.
func (p *Fleet) Does(what string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state.doing = what
}

// begin notes that a cluster is worked at.
func (p *Fleet) begin(name string) *clusterWork {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := &clusterWork{name: name, since: time.Now(), does: "connects to its hosts"}
	p.state.at = append(p.state.at, w)
	return w
}

// leave notes that a cluster is no longer worked at.
func (p *Fleet) leave(w *clusterWork) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state.at = slices.DeleteFunc(p.state.at, func(other *clusterWork) bool { return other == w })
}

// Ended counts a cluster of which nothing more is to do.
func (p *Fleet) Ended(well bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state.ended++
	if !well {
		p.state.failed++
	}
}

// update sets what a cluster does now. A run, unless it is nil, describes itself.
func (p *Fleet) update(w *clusterWork, does string, run *runProgress) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w.does, w.run = does, run
}

// fleetState is how far a command for several clusters has got.
type fleetState struct {
	begun              time.Time
	doing              string
	all, ended, failed int            // clusters
	at                 []*clusterWork // in the order in which they have begun
	interrupted        func() bool
}

// clusterWork is a cluster that a command is at.
type clusterWork struct {
	name  string
	since time.Time
	does  string
	run   *runProgress // nil if none is under way
}

func (w *clusterWork) activity() string {
	if w.run == nil {
		return w.does
	}
	w.run.mu.Lock()
	defer w.run.mu.Unlock()
	return w.run.state.brief()
}

// view returns the lines that show the clusters at work on a window of some size, as runState does.
func (f *fleetState) view(now time.Time, width, height int) []string {
	room, names := max(height/2, 3)-1, 0
	for _, w := range f.at {
		names = max(names, min(text.StringWidth(w.name), longestName))
	}
	var lines []string
	for i, w := range f.at {
		if i == room-1 && len(f.at) > room {
			lines = append(lines, fmt.Sprintf("  and %d more at work", len(f.at)-i))
			break
		}
		lines = append(lines, activityRow(column(w.name, names), w.activity(), now.Sub(w.since), width))
	}
	return append(lines, f.summary(now))
}

func (f *fleetState) summary(now time.Time) string {
	line := fmt.Sprintf("%s: %d of %s done", f.doing, f.ended-f.failed, prose.Plural(f.all, "cluster"))
	if f.failed > 0 {
		line += fmt.Sprintf(", %d failed", f.failed)
	}
	if f.interrupted() {
		return "Interrupted, Ctrl-C again ends at once; " + line
	}
	return fmt.Sprintf("%s; %d at work; %.0fs", line, len(f.at), now.Sub(f.begun).Seconds())
}

// longest is explained at progressState.
func (f *fleetState) longest(now time.Time) []string {
	const most = 3
	if len(f.at) == 0 { // the time between two waves
		return nil
	}
	lines := []string{f.summary(now)}
	for _, w := range f.at[:min(len(f.at), most)] {
		lines = append(lines, fmt.Sprintf("%-12s %s, for %.0fs", w.name, w.activity(), now.Sub(w.since).Seconds()))
	}
	return lines
}
