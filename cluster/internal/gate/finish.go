// SPDX-License-Identifier: Apache-2.0

package gate

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/health/wording"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/etcd"
	"github.com/muster-project/muster/plan"
)

// Verify probes what no slot has covered: hosts whose tasks have not all run, CoreDNS and the add-ons, and a new pod network.
// It returns the error of the run, which is not nil if a host has failed the gate.
func (g *Gate) Verify(ctx context.Context, failure error) error {
	defer g.stop(nil)
	if g.before == nil || ctx.Err() != nil {
		return failure
	}
	var err error
	if len(g.rejected()) == 0 {
		err = each(slices.Sorted(maps.Keys(g.before)), func(host string) error { return g.verify(ctx, host, failure == nil) })
	}
	if len(g.rejected()) > 0 {
		return errors.Join(failure, errStopped)
	}
	return cmp.Or(failure, err)
}

// verify rejects a host, or confirms its changes.
func (g *Gate) verify(ctx context.Context, host string, complete bool) error {
	p := g.hosts[host]
	var v *verdict
	var err error
	switch {
	case p.slots > 0:
		v, err = g.judge(ctx, host, 0, p.inSetup)
	case p.changedPods() && g.podsFailed != nil && g.before[host].Passed(health.ProbeAddons):
		v = &verdict{pods: true, findings: []*diagnose.Finding{{Says: "the step \"" + g.podsFailed.Step + "\" has failed"}}}
	case p.changedPods() || complete && g.newNetwork && g.Inventory.Network.Proxy != inventory.NoProxy && len(g.before) == len(g.Inventory.Hosts):
		g.Report("testing " + host + " after the change")
		if v, err = g.judge(ctx, host, g.Timeout, false); v != nil {
			v.witness, v.alsoFails, v.pods = "", "", !g.newNetwork
		}
	case p.inherited:
		v, err = g.judge(ctx, host, g.Timeout, false)
	}
	switch {
	case v != nil:
		g.reject(host, v)
	case err == nil && (p.onTrial || p.inherited):
		return g.endTrial(ctx, host)
	}
	return err
}

func (g *Gate) rejected() []string {
	return g.hostsWith(func(p *progress) bool { return p.verdict != nil })
}

func (g *Gate) hostsWith(is func(*progress) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(g.hosts)), func(name string) bool { return !is(g.hosts[name]) })
}

// Finish takes the change back where that is due. It returns the error of Verify with the findings and the state of all hosts.
func (g *Gate) Finish(ctx context.Context, failure error) error {
	defer g.stop(nil)
	rejected := g.rejected()
	if len(rejected) == 0 {
		if hosts := g.hostsWith(func(p *progress) bool { return p.undoes && len(p.changes) > 0 }); len(hosts) > 0 {
			g.Report("the change has not passed the health probes on " + prose.ShortList(hosts) + ", and is undone there")
		}
		return failure
	}
	others := slices.DeleteFunc(errtree.Flatten(failure), func(err error) bool {
		return errors.Is(err, errStopped) || errtree.Has[*plan.LaneError](err)
	})
	host := rejected[max(0, slices.IndexFunc(rejected, func(name string) bool { return g.hosts[name].verdict.witness == "" }))]
	v := g.hosts[host].verdict
	e := &plan.Error{Host: host, Phase: plan.GatePhase, Step: "it worked before the change", Cause: errors.New(v.findings[0].Says)}
	if len(others) == 0 { // a step that has failed has the same log
		e.Evidence = slices.Clone(v.findings[0].Evidence)
	}
	for _, f := range v.findings[1:] {
		e.Evidence = append(e.Evidence, "symptom: "+f.Says)
	}
	var changes []string
	for _, c := range g.hosts[host].changes {
		changes = append(changes, "changed: "+c.step)
	}
	e.Evidence = append(e.Evidence, prose.FirstLines(changes, 12)...)

	var states map[string]string
	switch {
	case v.witness != "":
		e.Remedy = v.witness + " fails in the same way without the change, so it stays on " + host + ": repair what `muster status` reports, and run the same command again"
		if g.Keep == "" { // CoreDNS may be the cause on both
			states = g.takeBack(ctx, (*progress).changedPods, func(*progress) bool { return true })
		}
	case g.Keep != "":
		e.Remedy = g.Keep
	case g.newNetwork && g.hosts[host].slots == 0:
		e.Remedy = "the pod network can only be changed on all hosts together: `muster undo` restores the previous one"
	default:
		states = g.takeBackFailed(ctx)
		e.Remedy = "correct the inventory, and run `muster apply` again"
		if len(g.Keys) > 0 {
			e.Remedy = "correct " + prose.ShortList(g.Keys) + " in the inventory, and run `muster apply` again"
		}
		if slices.ContainsFunc(g.hostsWith(func(p *progress) bool { return p.passed }), func(name string) bool { return states[name] == "" }) {
			e.Remedy += "; `muster undo` restores the hosts that still have the change"
		}
	}
	g.endTrials(ctx)
	e.Evidence = append(e.Evidence, g.stateLines(states)...)
	return errors.Join(append(others, e)...)
}

// endTrials deletes the trials once the hosts have their verdicts, so that none undoes a change for a fault that has another cause.
func (g *Gate) endTrials(ctx context.Context) {
	ends := func(p *progress) bool {
		untested := p.inherited || g.Keep != "" && (p.slots > 0 || p.changedPods()) // which is left to the next run
		return !p.settled && (p.verdict != nil || p.onTrial && !untested)
	}
	for _, host := range g.hostsWith(ends) {
		if err := g.endTrial(ctx, host); err != nil && ctx.Err() == nil {
			g.Report(err.Error())
		}
	}
}

// takeBackFailed undoes the run on the hosts that have failed and on those that were stopped in the middle of it, and
// restores untested objects. It returns the states of these hosts.
func (g *Gate) takeBackFailed(ctx context.Context) map[string]string {
	unproven := g.unproven()
	whole := func(p *progress) bool {
		return p.verdict != nil && !p.verdict.pods || p.slots > 0 && len(p.changes) > 0 || unproven[p]
	}
	states := g.takeBack(ctx, func(p *progress) bool { return whole(p) || p.changedPods() }, func(p *progress) bool { return !whole(p) })
	if slices.ContainsFunc(slices.Collect(maps.Values(states)), func(state string) bool { return strings.HasPrefix(state, stillFails) }) {
		g.takeBackServers(ctx, states)
	}
	return states
}

// unproven returns the workers that have passed without a regular test pod, as they were full, if a change of theirs has failed elsewhere.
func (g *Gate) unproven() map[*progress]bool {
	all := map[*progress]bool{}
	rejected := g.rejected()
	for name, p := range g.hosts {
		serves := g.has(name, inventory.ControlPlane) || g.has(name, inventory.Etcd)
		shares := func(other string) bool { return !p.lacks(g.hosts[other]) }
		all[p] = p.passed && !serves && !g.before[name].Passed(health.ProbeAdmission) && slices.ContainsFunc(rejected, shares)
	}
	return all
}

// takeBack undoes the run, or only its objects, on some hosts, and returns their states.
func (g *Gate) takeBack(ctx context.Context, on, onlyObjects func(*progress) bool) map[string]string {
	hosts := g.hostsWith(on)
	if len(hosts) > 0 {
		g.Report("rolling back the change on " + prose.ShortList(hosts))
	}
	results := make([]string, len(hosts))
	var all sync.WaitGroup
	for i, host := range hosts {
		objects := onlyObjects(g.hosts[host])
		all.Go(func() { results[i] = g.takeBackOn(ctx, host, objects) })
	}
	all.Wait()
	states := map[string]string{}
	for i, host := range hosts {
		states[host] = results[i]
	}
	return states
}

// takeBackServers undoes the run on the control planes that have passed, one at a time. A controller manager or a scheduler
// shows a harmful setting only once it is the leader, which it becomes while a later host is changed.
// It restarts no member of etcd, as the member of the host that still fails may be down.
func (g *Gate) takeBackServers(ctx context.Context, states map[string]string) {
	passed := g.hostsWith(func(p *progress) bool {
		return p.passed && p.verdict == nil && p.slots == 0 && p.changed(controlplane.Phase{}.Name()) && !p.changed(etcd.Phase{}.Name())
	})
	for _, host := range passed {
		g.Report("rolling back the change on " + host)
		states[host] = g.takeBackOn(ctx, host, false)
		if states[host] != worksAgain && !strings.HasPrefix(states[host], stillFails) {
			return // it may be down, and the next one may have the last API server
		}
	}
	for _, host := range slices.Sorted(maps.Keys(states)) {
		if len(passed) > 0 && strings.HasPrefix(states[host], stillFails) {
			states[host] = g.retest(ctx, host)
		}
	}
}

// States of a host that was taken back.
const (
	worksAgain = "rolled back, and works again"
	stillFails = "rolled back, and STILL FAILS (see `muster status`): "
)

func (g *Gate) takeBackOn(ctx context.Context, host string, onlyObjects bool) string {
	u, err := g.Hosts.TakeBack(ctx, host, protocol.Trial{Run: g.Run, OnlyObjects: onlyObjects})
	switch {
	case errtree.Has[*protocol.RemoteError](err):
		return "NOT rolled back: " + err.Error() + "; `muster undo` tries again"
	case err != nil:
		g.mu.Lock()
		defer g.mu.Unlock()
		g.hosts[host].settled = true // so that it keeps its trial
		return "not reached; it undoes the change by itself within 4 minutes, unless it was ill before or was rebooted"
	case len(u.Targets) == 0:
		return "NOT rolled back: " + cmp.Or(wording.NotUndoable(u), "the run has changed nothing there that could be restored")
	}
	return g.retest(ctx, host)
}

// retest returns the state of a host that was taken back.
func (g *Gate) retest(ctx context.Context, host string) string {
	v := g.hosts[host].verdict
	switch v, err := g.judge(ctx, host, 2*g.Timeout, v != nil && v.findings[0].Fault == fault.HostUnreachable); {
	case err != nil:
		return "rolled back, and not tested: " + err.Error()
	case v != nil:
		return stillFails + v.findings[0].Says
	}
	return worksAgain
}

// stateLines returns a line for each state that hosts are in.
func (g *Gate) stateLines(known map[string]string) []string {
	hosts := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(g.hosts)) {
		state := cmp.Or(known[name], g.hosts[name].state())
		hosts[state] = append(hosts[state], name)
	}
	var lines []string
	for state, names := range hosts {
		lines = append(lines, prose.ShortList(names)+": "+state)
	}
	slices.Sort(lines)
	return lines
}

func (p *progress) state() string {
	switch {
	case p.verdict != nil:
		return "changed, and failed the probes"
	case p.slots > 0:
		return "partly changed"
	case p.passed:
		return "changed, and passed the probes"
	case len(p.changes) > 0:
		return "files or objects changed, no service restarted"
	}
	return "not changed"
}
