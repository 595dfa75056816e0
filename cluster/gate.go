// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/cluster/internal/gate"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/history"
)

// runGated runs a plan and records its end. If its goal has a gate, the hosts have to pass that.
func (c *Cluster) runGated(ctx context.Context, p plan.Plan, r *record) (plan.Report, error) {
	runner := plan.Runner{Agent: c.Pool.Recording(r.run), Events: r.event}
	if !goalKinds[p.Goal].gate.enabled {
		report, err := runner.Run(ctx, p)
		c.endRecord(ctx, r, p, err)
		return report, err
	}
	done := func(part plan.Plan) map[plan.ID]bool { return c.Pool.Done(ctx, part) }
	pods := false
	if p.Goal == kindRolling.name {
		p = gate.WidenRolling(p)
	} else {
		hosts := phases.Cluster{Inventory: c.Inventory.Indexed(), Facts: c.Pool.LastFacts()}
		p, pods = gate.Widen(p, hosts, done)
	}
	kept, _, err := c.endTrials(ctx, c.Pool.LastFacts())
	if err != nil {
		return plan.Report{}, err
	}
	config := c.gateConfig(p, r.run)
	config.Unconfirmed = kept
	g, running := gate.New(ctx, config)
	if err := g.Begin(ctx, pods, done); err != nil {
		if err = g.Finish(ctx, err); !errtree.Has[*plan.Error](err) {
			err = unchanged(err)
		}
		return plan.Report{}, err
	}
	runner.Gate = g
	runner.Events = func(e plan.Event) {
		g.Event(e)
		r.event(e)
	}
	report, err := runner.Run(running, p)
	err = g.Verify(ctx, err)
	c.endRecord(ctx, r, p, err)
	return report, g.Finish(ctx, err)
}

func (c *Cluster) gateConfig(p plan.Plan, run history.Run) gate.Config {
	config := gate.Config{
		Inventory: c.Inventory, Facts: c.Pool.LastFacts(), Plan: p, Run: run, Hosts: c.Pool, Keep: goalKinds[p.Goal].gate.keep, Timeout: c.healthTimeout(),
		Probe: func(ctx context.Context, hosts []string, peer string) (map[string]diagnose.Probes, error) {
			return health.Probe(ctx, c.Inventory, query.ReadOnly{Pool: c.Pool}, hosts, peer)
		},
		API: func(ctx context.Context) kube.Get {
			return query.FromAny(ctx, c.Inventory, c.Inventory.ControlPlanes(), c.Pool)
		},
		Keys:   c.changedKeys,
		Report: func(text string) { c.emit(EventGate, text) },
	}
	if config.Keep != "" {
		return config
	}
	config.Timeout /= 4 // no pod has moved, and the wait prolongs the outage
	if c.Options.KeepFailed {
		config.Keep = "the failed state is kept: `muster status` examines it, and `muster undo` restores the previous one"
	}
	return config
}

// decideTrials is endTrials before a plan, and reports whether a host has undone a change. Otherwise a host that is
// still recovering would count as down, and get the next change without a gate.
func (c *Cluster) decideTrials(ctx context.Context, s State) (undone bool, err error) {
	if c.Options.DryRun {
		return false, nil
	}
	_, undone, err = c.endTrials(ctx, s.Facts)
	return undone, err
}

// endTrials has hosts undo what an interrupted run has not confirmed, and waits until they work again. It returns the
// former probes of the hosts that keep the change.
func (c *Cluster) endTrials(ctx context.Context, all map[string]facts.Facts) (kept map[string]diagnose.Probes, undone bool, err error) {
	hosts := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return !all[name].Unconfirmed })
	trials := make([]protocol.Trial, len(hosts))
	var asking errgroup.Group
	for i, name := range hosts {
		asking.Go(func() (err error) {
			if trials[i], err = c.Pool.Decide(ctx, name); err != nil {
				return fmt.Errorf("%s: undo the change of an interrupted run: %w; `muster status` shows the state of the host, and the next run tests it", name, err)
			}
			return nil
		})
	}
	if err := asking.Wait(); err != nil {
		return nil, false, err
	}
	kept = map[string]diagnose.Probes{}
	recovering := map[string]protocol.Trial{}
	for i, t := range trials {
		if t.State == protocol.TrialKept {
			kept[hosts[i]] = t.Before
		} else if t.State == protocol.TrialUndone {
			recovering[hosts[i]] = t
		}
	}
	if len(recovering) == 0 {
		return kept, false, nil
	}
	c.warn("muster has rolled back the change of an interrupted run on " + prose.ShortList(slices.Sorted(maps.Keys(recovering))) + ", because it had not passed the health probes")
	failing, err := gate.Recover(ctx, c.gateConfig(plan.Plan{Goal: kindApply.name}, history.Run{}), recovering)
	for _, name := range slices.Sorted(maps.Keys(failing)) {
		c.warn(fmt.Sprintf("%s still fails without that change: %s", name, failing[name].Says))
	}
	return kept, true, err
}
