// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/cmdline"
	"github.com/muster-project/muster/internal/poll"
)

// Proposal is a rollout for a person or a program to review. To pass it to Apply is to agree to it.
type Proposal struct {
	Goal     cluster.Converge
	Waves    []Wave
	Left     []Cluster         // in no wave
	Previews []Answer[Preview] // in the order of the waves; the rollout would stop at an error
}

// Propose returns what Apply would change in which wave, and changes nothing. It refuses a fleet with an inventory
// that cannot be used: that cluster would stay as it is, unnoticed.
func (f Fleet) Propose(ctx context.Context, g cluster.Converge, s Strategy) (p Proposal, err error) {
	for _, c := range f.Clusters {
		err = errors.Join(err, c.Err)
	}
	if err != nil {
		return p, err
	}
	p.Waves, p.Left = s.Waves(f.Clusters)
	p.Goal, f.Clusters = g, nil
	for _, w := range p.Waves {
		f.Clusters = append(f.Clusters, w.Clusters...)
	}
	p.Previews = f.Preview(ctx, g)
	for i, a := range p.Previews {
		if a.Value != nil && a.Value.Absent != nil { // no host of the cluster is changed then
			p.Previews[i].Err = errors.Join(a.Err, a.Value.Absent)
		}
	}
	return p, context.Cause(ctx)
}

func (p Proposal) preview(c Cluster) Answer[Preview] {
	for _, a := range p.Previews {
		if a.File == c.File {
			return a
		}
	}
	return Answer[Preview]{}
}

// Pending reports whether a cluster is not known to match its inventory.
func (p Proposal) Pending(c Cluster) bool {
	a := p.preview(c)
	return a.Err != nil || a.Value == nil || a.Value.Changes() > 0
}

// Apply changes the clusters of a proposal in its waves; see Rollout. events may be nil. Options.Confirm is not asked
// about hosts that lose a role, if the proposal shows these.
func (f Fleet) Apply(ctx context.Context, p Proposal, settle time.Duration, events Events) Outcome {
	if events == nil {
		events = noEvents{}
	}
	timeout := cmp.Or(f.Options.HealthTimeout, cluster.DefaultHealthTimeout)
	return Rollout{Waves: p.Waves, AtOnce: f.AtOnce, HealthTimeout: timeout, Settle: settle, Work: applying{f, p}, Events: events}.Run(ctx)
}

type noEvents struct{}

func (noEvents) Begins(int, Wave) {}
func (noEvents) Ended(Result)     {}
func (noEvents) Settles(Wave)     {}

// applying is the Work of Apply.
type applying struct {
	Fleet
	Proposal
}

func (a applying) Change(ctx context.Context, c Cluster) (changed int, err error) {
	if shown := a.preview(c).Value; shown != nil && shown.Question == shown.Reinstalls+"." {
		a.Options.Confirm = cluster.Yes
	}
	err = a.with(c, Changing, func(one *cluster.Cluster) error {
		r, err := one.Apply(ctx, cluster.ApplyOptions{Converge: a.Goal, All: true})
		changed = r.Report.Changed
		return err
	})
	return changed, err
}

func (a applying) Check(ctx context.Context, c Cluster, timeout time.Duration) error {
	return a.with(c, Testing, func(one *cluster.Cluster) (err error) {
		problems := func(ctx context.Context) (string, error) {
			st, err := one.Status(ctx)
			return firstProblems(st), err
		}
		report := func(waitsFor string) {
			if events := one.Options.Events; events != nil {
				events(cluster.Event{Kind: cluster.EventProgress, Text: "is not healthy yet: " + waitsFor})
			}
		}
		var found, after string
		if timeout == 0 {
			found, err = problems(ctx)
		} else {
			err = poll.Within(ctx, timeout, report, problems)
		}
		if late, ok := errors.AsType[*poll.TimeoutError](err); ok {
			found, after = cmp.Or(late.WaitsFor, "its hosts do not answer"), fmt.Sprintf(" after %s", timeout)
		} else if err != nil || found == "" {
			return err
		}
		return fmt.Errorf("it is not healthy%s: %s: `muster status -f %s` has more", after, found, cmdline.Quote(c.File))
	})
}

// firstProblems returns what is wrong with a cluster on one line, or "".
func firstProblems(st cluster.Status) string {
	const most = 3
	problems := st.Problems()
	if more := len(problems) - most; more > 0 {
		problems = append(problems[:most], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(problems, "; ")
}
