// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// End ends the muster-node of each host, and waits until its current step has ended, or
// until ctx ends. It calls ended, if not nil, for each host that has ended, one call at
// a time, and returns the names of the others.
func (p *Pool) End(ctx context.Context, ended func(host string)) (busy []string) {
	p.mu.Lock()
	names := slices.Sorted(maps.Keys(p.hosts))
	p.mu.Unlock()
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, name := range names {
		c, ok := p.host(name).agent.made()
		if !ok {
			continue
		}
		all.Go(func() {
			done := c.end(ctx)
			mu.Lock()
			defer mu.Unlock()
			if !done {
				busy = append(busy, name)
			} else if ended != nil {
				ended(name)
			}
		})
	}
	all.Wait()
	slices.Sort(busy)
	return busy
}

// Close closes all connections. Connections that are being opened end with their own
// context.
func (p *Pool) Close() error {
	p.mu.Lock()
	names := slices.Sorted(maps.Keys(p.hosts))
	p.mu.Unlock()
	return each(names, func(name string) error {
		var errs []error
		if c, ok := p.host(name).agent.made(); ok {
			errs = append(errs, c.close())
		}
		if link, ok := p.host(name).link.made(); ok {
			errs = append(errs, link.Close())
		}
		return errors.Join(errs...)
	})
}

// BusyError names the hosts that go on with a step after a run was interrupted.
type BusyError struct{ Hosts []string }

func (e *BusyError) Error() string {
	return strings.Join(e.Hosts, ", ") + " did not end the current step in time"
}

// settleTimeout is how long hosts may take to end their step after an interruption.
const settleTimeout = 10 * time.Second

// Settle calls End if ctx has ended. It waits for at most 10 seconds, or until abandon ends, which may be nil.
// Hosts that are still busy then are in a *BusyError.
func (p *Pool) Settle(ctx, abandon context.Context, ended func(host string)) error {
	if ctx.Err() == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(cmp.Or(abandon, context.WithoutCancel(ctx)), settleTimeout)
	defer cancel()
	if busy := p.End(ctx, ended); len(busy) > 0 {
		return &BusyError{busy}
	}
	return nil
}

// Stale reports whether the pool remembers something that may no longer be true: the failure of a host, a connection
// that has ended, or the muster-node of a host that was reset.
func (p *Pool) Stale() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, h := range p.hosts {
		if h.link.failed() || h.node.failed() || h.agent.failed() {
			return true
		}
		if c, ok := h.agent.made(); ok && (c.reset.Load() || c.ended()) {
			return true
		}
	}
	return false
}

func (c *Conn) ended() bool {
	select {
	case <-c.session.Done():
		return true
	default:
		return false
	}
}
