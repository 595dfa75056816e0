// SPDX-License-Identifier: Apache-2.0

package gate

import (
	"context"
	"maps"
	"slices"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/plan"
)

// Recover waits until hosts that have undone the change of an interrupted run pass the probes that they passed before
// it, and then deletes their trials. Otherwise they would count as ill, and pass any gate. It returns the cause on each
// host that still fails. c needs no plan.
func Recover(ctx context.Context, c Config, undone map[string]protocol.Trial) (map[string]*diagnose.Finding, error) {
	g, ctx := New(ctx, c)
	defer g.stop(nil)
	g.before = map[string]diagnose.Probes{}
	for host, t := range undone {
		g.hosts[host] = &progress{}
		g.before[host] = t.Before
	}
	failing := map[string]*diagnose.Finding{}
	err := each(slices.Sorted(maps.Keys(undone)), func(host string) error {
		v, err := g.judge(ctx, host, 2*g.Timeout, false)
		if err != nil {
			return err
		}
		if v != nil {
			g.mu.Lock()
			failing[host] = v.findings[0]
			g.mu.Unlock()
		}
		return g.endTrial(ctx, host)
	})
	return failing, err
}

// resume tests the hosts that have the change of an interrupted run, and will take no slot because they need no other.
func (g *Gate) resume(ctx context.Context, done func(plan.Plan) map[plan.ID]bool) error {
	hosts := g.hostsWith(func(p *progress) bool { return p.inherited })
	if len(hosts) == 0 {
		return nil
	}
	if err := g.measure(ctx); err != nil {
		return err
	}
	var gated plan.Plan
	for _, t := range g.Plan.Tasks {
		if g.hosts[t.About()].inherited && (t.Lane != "" || appliesPods(t)) {
			gated.Tasks = append(gated.Tasks, t)
		}
	}
	finished := done(gated)
	hosts = slices.DeleteFunc(hosts, func(host string) bool {
		return slices.ContainsFunc(gated.Tasks, func(t plan.Task) bool { return t.About() == host && !finished[t.ID()] })
	})
	return each(hosts, func(host string) error {
		g.Report("testing the change that an interrupted run has left on " + host)
		v, err := g.judge(ctx, host, g.Timeout, false)
		if err != nil {
			return err
		}
		if v != nil {
			g.reject(host, v)
			return nil
		}
		g.mu.Lock()
		g.hosts[host].inherited = false
		g.hosts[host].passed = true
		g.mu.Unlock()
		return g.updateTrial(ctx, host)
	})
}
