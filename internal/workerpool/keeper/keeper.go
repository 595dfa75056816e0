// SPDX-License-Identifier: Apache-2.0

// Package keeper keeps one pool at its size. A pass observes the nodes and the machines, records its decisions, and then
// does the work of each member's phase. It can be interrupted at any point.
package keeper

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/driver"
	"github.com/muster-project/muster/internal/workerpool/installer"
	"github.com/muster-project/muster/internal/workerpool/store"
	"github.com/muster-project/muster/inventory"
)

// Keeper is the controller of one pool. It runs on the leader.
type Keeper struct {
	Pool      inventory.Pool
	Store     store.Store
	Driver    driver.Driver
	Installer *installer.Installer
	Now       func() time.Time
	Log       *slog.Logger

	retries map[string]retry // by member
}

// retry is when the work of a member's phase, which has failed, is due again.
type retry struct {
	at    time.Time
	pause time.Duration
}

// Pauses between two passes, and between two attempts for a member.
const (
	shortPause = 2 * time.Second
	longPause  = 30 * time.Second
)

// Run repeats Pass until ctx ends. A value from wake begins the next one at once.
func (k *Keeper) Run(ctx context.Context, wake <-chan struct{}) {
	for ctx.Err() == nil {
		pause, err := k.Pass(ctx)
		if err != nil && ctx.Err() == nil && !errors.Is(err, installer.ErrYielded) {
			k.Log.Error("the pass is incomplete", "error", err)
		}
		select {
		case <-ctx.Done():
		case <-wake:
		case <-time.After(pause):
		}
	}
}

// pass is one round of a Keeper.
type pass struct {
	*Keeper
	view
	records workerpool.Records
	// advanced is set once a member has completed a part of its work.
	advanced bool
}

// Pass does what is due now, and returns how long the next one can wait.
func (k *Keeper) Pass(ctx context.Context) (time.Duration, error) {
	if k.Installer.Held() {
		return shortPause, nil
	}
	p := pass{Keeper: k}
	var err error
	if p.records, err = k.Store.Read(ctx); err != nil || p.records.Paused != "" {
		return longPause, err
	}
	if err := p.observe(ctx); err != nil {
		return longPause, errors.Join(err, p.update(ctx, func(r *workerpool.Record) { r.Problem = brief(err.Error()) }))
	}
	outdated := p.admit(ctx)
	var trusted bool
	if err := p.update(ctx, func(r *workerpool.Record) { trusted = p.decide(r) }); err != nil {
		return shortPause, err
	}
	if !trusted {
		return longPause, p.noList
	}
	// New members come first, as a drain may need them.
	for _, work := range []func(context.Context) error{p.create, p.join, p.destroy, p.giveBack, p.drain} {
		if k.Installer.Held() {
			return shortPause, nil
		}
		if err := work(ctx); err != nil {
			return shortPause, err
		}
		if p.advanced {
			return 0, nil
		}
	}
	if outdated || slices.ContainsFunc(p.record().Members, p.busy) {
		return shortPause, nil
	}
	return longPause, nil
}

// busy reports whether a member is expected to advance soon.
func (p *pass) busy(m workerpool.Member) bool {
	return (m.Phase != workerpool.Ready || p.nodes[m.Name].Draining()) && m.Problem == "" && !p.mayAppear(m)
}

func (p *pass) record() workerpool.Record { return p.records.Pools[p.Pool.Name] }

// observe reads the driver's list first, because it is the slowest to arrive.
func (p *pass) observe(ctx context.Context) (err error) {
	if p.list, err = p.Driver.List(ctx); err != nil {
		p.noList = fmt.Errorf("on %s: %w", p.Installer.Self, err)
	}
	p.pool, p.now = p.Pool, p.clock()
	return p.observeNodes(ctx)
}

// update changes the record, and logs the members whose phase has changed.
func (p *pass) update(ctx context.Context, change func(*workerpool.Record)) (err error) {
	before := map[string]workerpool.Phase{}
	for _, m := range p.record().Members {
		before[m.Name] = m.Phase
	}
	p.records, err = p.Store.Update(ctx, p.Pool.Name, func(r *workerpool.Record) error {
		change(r)
		return nil
	})
	if err != nil {
		return err
	}
	retries := map[string]retry{}
	for _, m := range p.record().Members {
		if before[m.Name] == m.Phase {
			retries[m.Name] = p.retries[m.Name]
		} else {
			p.Log.Info("a member has entered a phase", "member", m.Name, "phase", m.Phase)
		}
		delete(before, m.Name)
	}
	for name := range before {
		p.Log.Info("a member has left", "member", name)
	}
	p.retries = retries
	return nil
}

// due returns the members in a phase that need some work, and whose last failure is long enough ago.
func (p *pass) due(phase workerpool.Phase, needs func(workerpool.Member) bool) []workerpool.Member {
	return p.record().Where(func(m workerpool.Member) bool {
		return m.Phase == phase && needs(m) && !p.Now().Before(p.retries[m.Name].at)
	})
}

// errWaiting marks a result that is normal for some minutes.
var errWaiting = errors.New("still waiting")

// finished is the phase of a member whose record is about to be deleted.
const finished workerpool.Phase = ""

// settle records the results of some work. It calls done for each member that has succeeded, unless its phase has changed meanwhile.
func (p *pass) settle(ctx context.Context, batch []workerpool.Member, failed installer.Failures, done func(*workerpool.Record, *workerpool.Member)) error {
	if len(batch) == 0 || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	phases := map[string]workerpool.Phase{}
	for _, m := range batch {
		phases[m.Name] = m.Phase
		switch err := failed[m.Name]; {
		case errors.Is(err, installer.ErrYielded):
			return err
		case err != nil && !p.expected(m, err):
			p.Log.Warn("a member does not advance", "member", m.Name, "phase", m.Phase, "error", err)
			pause := min(max(2*p.retries[m.Name].pause, 5*shortPause), 10*longPause)
			p.retries[m.Name] = retry{p.Now().Add(pause), pause}
		}
	}
	return p.update(ctx, func(r *workerpool.Record) {
		for i := range r.Members {
			switch m := &r.Members[i]; {
			case phases[m.Name] != m.Phase:
			case failed[m.Name] == nil:
				done(r, m)
				p.advanced = p.advanced || m.Phase != phases[m.Name]
			case !p.expected(*m, failed[m.Name]):
				m.Problem = brief(failed[m.Name].Error())
			}
		}
		r.Members = r.Where(func(m workerpool.Member) bool { return m.Phase != finished })
	})
}

// expected reports whether an error is what a machine returns while it starts or ends. Spare machines are already running.
func (p *pass) expected(m workerpool.Member, err error) bool {
	boots := m.Phase == workerpool.Joining && p.Pool.Driver.Path != "" && errtree.Has[installer.LoginError](err)
	return (boots || errors.Is(err, errWaiting)) && p.now.Sub(m.Since) < workerpool.BootTime
}
