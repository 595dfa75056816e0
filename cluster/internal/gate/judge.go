// SPDX-License-Identifier: Apache-2.0

package gate

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/addons"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/coredns"
	"github.com/muster-project/muster/phases/etcd"
)

// verdict is why a host has failed the gate.
type verdict struct {
	findings []*diagnose.Finding // the cause first
	// witness is a host without the change that fails the same probes, or empty if the change is to blame.
	witness string
	// alsoFails is a host that has passed with the change, and fails the same probes now. It may be empty.
	alsoFails string
	// pods is set if the change is one of CoreDNS or an add-on.
	pods bool
}

// round is one call of Probe for all hosts that have waited for it.
type round struct {
	hosts []string
	// decisive is set if a host may get a verdict from the round, which needs the probes of the witness.
	decisive bool
	done     chan struct{}
	witness  string
	results  map[string]diagnose.Probes
	err      error
}

// probe returns a round that began after the call. The first host of a round runs it.
func (g *Gate) probe(ctx context.Context, host string, decisive bool) *round {
	g.mu.Lock()
	first := g.next == nil
	if first {
		g.next = &round{done: make(chan struct{})}
	}
	r := g.next
	r.hosts = append(r.hosts, host)
	r.decisive = r.decisive || decisive
	g.mu.Unlock()
	if !first {
		<-r.done
		return r
	}
	defer close(r.done)
	g.gather(ctx, r)
	g.probing <- struct{}{}
	defer func() { <-g.probing }()

	g.mu.Lock()
	g.next = nil
	r.witness = g.witness(r.hosts)
	g.mu.Unlock()
	hosts, peer := g.controlPlaneFirst(r.hosts), r.witness
	if r.decisive && r.witness != "" {
		hosts, peer = append(hosts, r.witness), ""
	}
	r.results, r.err = g.Probe(ctx, hosts, peer)
	return r
}

// gatherTime is how long a round waits for other hosts that are being changed. One that misses it waits for the whole round.
const gatherTime = 500 * time.Millisecond

// gather returns when all hosts with a slot have joined a round, or after gatherTime.
func (g *Gate) gather(ctx context.Context, r *round) {
	ctx, cancel := context.WithTimeout(ctx, gatherTime)
	defer cancel()
	_ = poll.Until(ctx, func(context.Context) (bool, error) { // the round begins in either case
		g.mu.Lock()
		defer g.mu.Unlock()
		return len(r.hosts) >= len(g.hostsWith(func(p *progress) bool { return p.slots > 0 })), nil
	})
}

func (g *Gate) controlPlaneFirst(hosts []string) []string {
	if i := slices.IndexFunc(hosts, func(name string) bool { return g.has(name, inventory.ControlPlane) }); i > 0 {
		hosts[0], hosts[i] = hosts[i], hosts[0]
	}
	return hosts
}

func (g *Gate) has(name string, role inventory.Role) bool {
	h, _ := g.Inventory.Host(name)
	return h.Has(role)
}

// witness returns a node that worked and holds no slot, or "". It prefers one that the run reaches last. The caller holds mu.
func (g *Gate) witness(tested []string) string {
	found := ""
	for _, h := range slices.Backward(g.Inventory.Hosts) {
		before, p := g.before[h.Name], g.hosts[h.Name]
		if !before.Passed(health.ProbeAPI) || p.slots > 0 || p.inherited || slices.Contains(tested, h.Name) {
			continue
		}
		if !p.passed {
			return h.Name
		}
		found = cmp.Or(found, h.Name)
	}
	return found
}

// judge probes a host until it passes what it passed before. It returns a verdict if that has failed twice and for the timeout,
// or once without a timeout.
func (g *Gate) judge(ctx context.Context, host string, timeout time.Duration, login bool) (*verdict, error) {
	if g.before[host] == nil { // it is new
		return nil, nil
	}
	begun := time.Now()
	for attempt := 1; ; attempt++ {
		var loggingIn sync.WaitGroup
		var refused error
		if login {
			loggingIn.Go(func() { refused = g.Hosts.TryLogin(ctx, host) })
		}
		r := g.probe(ctx, host, attempt > 1 || timeout == 0)
		loggingIn.Wait()
		if r.err != nil {
			return nil, r.err
		}
		room := g.lookAtRoom(ctx, host, r.results[host])
		if v := room.verdict(); v != nil { // which no later round would change
			return v, context.Cause(ctx)
		}
		v := g.compare(host, r, room)
		if v == nil && room.err != nil {
			v = &verdict{findings: []*diagnose.Finding{{Says: "its pods cannot be counted: " + room.err.Error()}}}
		}
		login = refused != nil
		if refused != nil {
			v = &verdict{findings: []*diagnose.Finding{diagnose.Unreachable(refused)}}
		}
		late := time.Since(begun) >= timeout || refused != nil // many failed logins would get this computer banned
		if v == nil || timeout == 0 || attempt > 1 && late {
			return v, context.Cause(ctx)
		}
		if attempt == 1 {
			g.Report(host + " does not pass its health probes yet: " + v.findings[0].Says)
		}
		if !poll.Sleep(ctx, min(time.Duration(attempt)*time.Second, 5*time.Second)) {
			return nil, context.Cause(ctx)
		}
	}
}

// compare returns the verdict of one round, or nil if the host has passed.
func (g *Gate) compare(host string, r *round, room room) *verdict {
	g.mu.Lock()
	defer g.mu.Unlock()
	now, p := r.results[host], g.hosts[host]
	changedAPI := p.changed(controlplane.Phase{}.Name(), etcd.Phase{}.Name())
	failed := slices.DeleteFunc(now.Regressions(g.before[host]), func(probe string) bool {
		switch {
		case probe == health.ProbeAdmission: // a node may fill up at any time
			return !room.shrunk && (!changedAPI || room.full)
		case probe == health.ProbeWebhooks: // and the server of a webhook may fail
			return !changedAPI
		case g.newNetwork && health.UsesPodNetwork(probe):
			return p.slots > 0 || probe == health.ProbePeers // pods keep their MTU until they are replaced
		}
		return health.OnlyWarns(now[probe])
	})
	if len(failed) == 0 {
		return nil
	}
	v := &verdict{}
	for _, probe := range failed {
		v.findings = append(v.findings, now[probe])
	}
	slices.SortStableFunc(v.findings, health.Compare)
	v.findings = slices.CompactFunc(v.findings, func(a, b *diagnose.Finding) bool { return a.Says == b.Says })

	other := r.results[r.witness]
	shared := other.Regressions(g.before[r.witness])
	own := slices.ContainsFunc(failed, func(probe string) bool { return !slices.Contains(shared, probe) || probe == health.ProbePeers })
	serves := g.has(host, inventory.ControlPlane) || g.has(host, inventory.Etcd)
	breaksOthers := serves && (changedAPI || !other.Passed(health.ProbePod))
	switch {
	case own || breaksOthers:
	case g.hosts[r.witness].passed:
		v.alsoFails = r.witness
	case g.hosts[r.witness].lacks(p):
		v.witness = r.witness
	}
	return v
}

// lacks reports whether the run has changed nothing on a host that it has changed on another one. The host may have taken
// a slot since it became the witness, and one that was down is changed without a slot.
func (p *progress) lacks(other *progress) bool {
	return p.slots == 0 && !slices.ContainsFunc(other.changes, func(c change) bool { return p.changed(c.phase) })
}

// changedPods reports whether the host has changed CoreDNS or an add-on, and the run has not tested that.
func (p *progress) changedPods() bool {
	return p.objects && !p.settled && p.changed(coredns.Phase{}.Name(), addons.Phase{}.Name())
}

func (p *progress) changed(phases ...string) bool {
	return slices.ContainsFunc(p.changes, func(c change) bool { return slices.Contains(phases, c.phase) })
}
