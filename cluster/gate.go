// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/agent/protocol"
	"github.com/muster-project/muster/cluster/internal/gate"
	"github.com/muster-project/muster/cluster/internal/health"
	"github.com/muster-project/muster/cluster/internal/query"
	"github.com/muster-project/muster/diagnose"
	"github.com/muster-project/muster/internal/prose"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/history"
)

const (
	keptUpgrade = "a new version is not taken back automatically: repair the host and run the same command again, or return with `muster rollback`"
	keptOther   = "this kind of run is not taken back automatically: repair what `muster status` reports, and run the same command again"
)

// gatedGoals has the goals that change working hosts, with gate.Config.Keep.
var gatedGoals = map[string]string{
	goalApply:             "",
	goalJoin:              "",
	goalUpgrade:           keptUpgrade,
	goalAccept:            keptOther,
	goalRoles:             keptOther,
	nameOf[UpgradeEtcd](): keptOther,
	nameOf[RotateCA]():    keptOther,
	nameOf[RotateKeys]():  keptOther,
	nameOf[Rolling]():     "muster cannot undo a command or a reboot: `muster status` shows what to repair on that host",
}

// runGated runs a plan and records its end. If its goal has a gate, the hosts have to pass that.
func (c *Cluster) runGated(ctx context.Context, p plan.Plan, r *record) (plan.Report, error) {
	runner := plan.Runner{Agent: c.Pool.Recording(r.run), Events: r.event}
	if _, gated := gatedGoals[p.Goal]; !gated {
		report, err := runner.Run(ctx, p)
		c.endRecord(ctx, r, p, err)
		return report, err
	}
	pods := false
	if p.Goal == nameOf[Rolling]() {
		p = gate.WidenRolling(p)
	} else {
		hosts := phases.Cluster{Inventory: c.Inventory.Indexed(), Facts: c.Pool.LastFacts()}
		p, pods = gate.Widen(p, hosts, func(part plan.Plan) map[plan.ID]bool { return c.Pool.Done(ctx, part) })
	}
	g, running := gate.New(ctx, c.gateConfig(p, r.run))
	if pods {
		if err := g.Measure(ctx); err != nil {
			return plan.Report{}, unchanged(err)
		}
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
		Inventory: c.Inventory, Facts: c.Pool.LastFacts(), Plan: p, Run: run, Hosts: c.Pool, Keep: gatedGoals[p.Goal], Timeout: c.healthTimeout(),
		Probe: func(ctx context.Context, hosts []string, peer string) (map[string]diagnose.Probes, error) {
			return health.Probe(ctx, c.Inventory, query.ReadOnly{Pool: c.Pool}, hosts, peer)
		},
		Report: func(text string) { c.emit(EventGate, text) },
	}
	if config.Keep != "" {
		return config
	}
	config.Timeout /= 4 // no pod has moved, and the wait prolongs the outage
	if c.Options.KeepFailed {
		config.Keep = "the failed state is kept: `muster status` examines it, and `muster undo` restores the former one"
	}
	return config
}

// decideTrials has hosts keep or undo what an interrupted run has changed, and reports whether one has undone it. Otherwise a
// host that the change has broken would count as ill before this run, and pass the gate.
func (c *Cluster) decideTrials(ctx context.Context, s State) (undone bool, err error) {
	hosts := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Facts)), func(name string) bool { return !s.Facts[name].Unconfirmed })
	if len(hosts) == 0 || c.Options.DryRun {
		return false, nil
	}
	c.emit(EventProgress, "testing the change that an interrupted run has left on "+prose.ShortList(hosts))
	decisions := make([]protocol.Decision, len(hosts))
	var all errgroup.Group
	for i, name := range hosts {
		all.Go(func() (err error) {
			if decisions[i], err = c.Pool.Decide(ctx, name); err != nil {
				return fmt.Errorf("%s: end the change of an interrupted run: %w; `muster status` shows the state of the host", name, err)
			}
			return nil
		})
	}
	err = all.Wait()
	for i, d := range decisions {
		if d.Fault != "" {
			undone = true
			c.warn(fmt.Sprintf("%s has taken back the change of an interrupted run: %s", hosts[i], d.Fault))
		}
	}
	return undone, err
}
