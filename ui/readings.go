// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"
)

const (
	// readTime is how long a reading may take. The verbs have shorter limits for each host.
	readTime = 10 * time.Minute
	// keepTime is how long a reading is kept that no page shows.
	keepTime = 10 * time.Minute
	// direct is how many readings run at a time besides those of the fleet's page.
	direct = 16
)

// readings runs reads in the background, each once for all who need it, and keeps their last results.
type readings struct {
	ctx           context.Context
	now           func() time.Time
	queued, other chan struct{} // an element for each read that runs
	running       sync.WaitGroup

	mu  sync.Mutex
	all map[string]*reading
}

func newReadings(ctx context.Context, atOnce int, now func() time.Time) *readings {
	return &readings{ctx: ctx, now: now, queued: make(chan struct{}, max(atOnce, 1)), other: make(chan struct{}, direct), all: map[string]*reading{}}
}

// result is the state of a reading.
type result struct {
	value any
	err   error
	at    time.Time // when the last read has ended; zero before that
	// begun is when the present read was requested, and done is closed at its end. Both are zero if there is none.
	begun time.Time
	done  chan struct{}
}

type reading struct {
	result
	used  time.Time
	hurry chan struct{} // closed to take the read out of the queue; nil if it is not there
}

// wish is what a page needs.
type wish struct {
	key    string
	maxAge time.Duration // an older result is read again
	queue  bool          // the read waits for its turn among those of the fleet's page
	read   func(context.Context) (any, error)
}

// get returns at once, and starts a read if one is needed.
func (rs *readings) get(w wish) result {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	now := rs.now()
	maps.DeleteFunc(rs.all, func(_ string, r *reading) bool { return r.done == nil && now.Sub(r.used) > keepTime })
	r := rs.all[w.key]
	if r == nil {
		r = &reading{}
		rs.all[w.key] = r
	}
	r.used = now
	if r.done == nil && (r.at.IsZero() || now.Sub(r.at) >= w.maxAge) && rs.ctx.Err() == nil {
		hurry := make(chan struct{})
		r.begun, r.done, r.hurry = now, make(chan struct{}), hurry
		rs.running.Go(func() { rs.run(r, w, hurry) })
	}
	if !w.queue && r.hurry != nil {
		close(r.hurry)
		r.hurry = nil
	}
	return r.result
}

func (rs *readings) run(r *reading, w wish, hurry <-chan struct{}) {
	slots, queued := rs.queued, rs.queued
	if !w.queue {
		queued = nil
	}
	select {
	case queued <- struct{}{}:
	case <-hurry:
		slots = rs.other
		slots <- struct{}{}
	}
	ctx, cancel := context.WithTimeoutCause(rs.ctx, readTime, fmt.Errorf("no answer within %s", readTime))
	defer cancel()
	value, err := any(nil), context.Cause(ctx)
	if err == nil {
		value, err = w.read(ctx)
	}
	<-slots
	rs.mu.Lock()
	defer rs.mu.Unlock()
	close(r.done)
	r.result, r.hurry = result{value: value, err: err, at: rs.now()}, nil
}

// wait waits for all reads, after the end of the context.
func (rs *readings) wait() {
	rs.mu.Lock()   // a call of get that has not seen the end has started its read then
	rs.mu.Unlock() //nolint:staticcheck // see above
	rs.running.Wait()
}
