// SPDX-License-Identifier: Apache-2.0

package gate

import (
	"context"
	"fmt"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health"
)

// trialOf returns what a host has to store about its changes, or nil if all have passed the gate.
func (g *Gate) trialOf(host string) *protocol.Trial {
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.hosts[host]
	if p.settled || p.slots == 0 && !p.objects {
		return nil
	}
	t := &protocol.Trial{Run: g.Run, State: protocol.TrialPending, Before: g.before[host], OnlyObjects: p.slots == 0}
	// The change may be the repair of an ill host. One that can lock the operator out is undone even there.
	if ill := len(health.Errors(t.Before)) > 0; g.Keep != "" || ill && !p.inSetup {
		t.State = protocol.TrialKept
	}
	return t
}

// updateTrial sends the result of trialOf to its host.
func (g *Gate) updateTrial(ctx context.Context, host string) error {
	if g.before[host] == nil { // it is new
		return nil
	}
	p := g.hosts[host]
	p.sending.Lock()
	defer p.sending.Unlock()
	if ctx.Err() != nil { // an interrupted run confirms nothing
		return context.Cause(ctx)
	}
	t := g.trialOf(host)
	err := g.Hosts.SetTrial(ctx, host, t)
	g.mu.Lock()
	p.onTrial = t != nil || err != nil
	p.undoes = t != nil && t.State == protocol.TrialPending
	g.mu.Unlock()
	if t != nil && errtree.Has[*protocol.RemoteError](err) { // the change may be the repair of that
		g.Report(fmt.Sprintf("%s cannot undo the change by itself if the connection is lost: %v", host, err))
		return nil
	}
	return err
}

// endTrial deletes the trial of a host on which the run has nothing more to decide.
func (g *Gate) endTrial(ctx context.Context, host string) error {
	g.mu.Lock()
	g.hosts[host].settled = true
	g.mu.Unlock()
	if err := g.updateTrial(ctx, host); err != nil {
		return fmt.Errorf("%s: confirm the change: %w; the host may undo it, so run the same command again", host, err)
	}
	return nil
}
