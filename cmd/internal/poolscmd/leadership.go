// SPDX-License-Identifier: Apache-2.0

package poolscmd

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/installer"
	"github.com/muster-project/muster/internal/workerpool/keeper"
	"github.com/muster-project/muster/internal/workerpool/store"
)

// leadership runs the keepers while this control plane holds the Lease.
type leadership struct {
	election  kube.Election
	store     store.Store
	installer *installer.Installer

	term    context.Context // nil while it does not lead
	end     context.CancelFunc
	expiry  *time.Timer
	keepers sync.WaitGroup
	wake    map[string]chan struct{} // by pool
	orders  map[string]string        // by pool: what its keeper was last woken for
}

// renewWithin ends a term well before another candidate takes the Lease.
const renewWithin = kube.LeaseDuration * 2 / 3

// tick renews or takes the Lease, and wakes the keepers of pools that an operator or cluster-autoscaler has changed.
func (l *leadership) tick(ctx context.Context, records workerpool.Records) error {
	asked := time.Now()
	limited, cancel := context.WithTimeout(ctx, tickTimeout)
	defer cancel()
	if err := l.store.Announce(limited, records); err != nil {
		return err
	}
	leads, err := l.election.Try(limited, asked)
	if err != nil {
		return fmt.Errorf("elect a leader: %w", err) // the term lasts until it expires
	}
	if !leads || l.term != nil && l.term.Err() != nil {
		l.resign()
	}
	if !leads {
		return nil
	}
	if l.term == nil {
		l.begin(ctx)
	}
	l.expiry.Reset(time.Until(asked.Add(renewWithin)))
	for name, wake := range l.wake {
		r := records.Pools[name]
		order := fmt.Sprint(records.Paused, r.Size, len(r.Where(workerpool.Member.Wanted)))
		if order != l.orders[name] && len(wake) == 0 {
			wake <- struct{}{}
		}
		l.orders[name] = order
	}
	return nil
}

func (l *leadership) begin(ctx context.Context) {
	slog.Info("this control plane leads")
	term, end := context.WithCancel(ctx)
	l.term, l.end, l.expiry = term, end, time.AfterFunc(renewWithin, end)
	l.wake, l.orders = map[string]chan struct{}{}, map[string]string{}
	for _, p := range l.installer.Inventory.Pools {
		k := keeper.Keeper{Pool: p, Store: l.store, Driver: l.installer.Drivers[p.Name], Installer: l.installer, Now: time.Now, Log: slog.With("pool", p.Name)}
		wake := make(chan struct{}, 1)
		l.wake[p.Name] = wake
		l.keepers.Go(func() { k.Run(term, wake) })
	}
}

// resign stops the keepers, and waits for them.
func (l *leadership) resign() {
	if l.term == nil {
		return
	}
	l.expiry.Stop()
	l.end()
	l.keepers.Wait()
	l.term = nil
	slog.Info("this control plane has stopped leading")
}
