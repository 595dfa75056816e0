// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// readTime is how long a reading may take. The verbs have shorter limits for each host.
	readTime = 10 * time.Minute
	// keepTime is how long a reading is kept that no page shows.
	keepTime = 10 * time.Minute
	// leftTime is after how long a read that no page waits for gives way to others.
	leftTime = 15 * time.Second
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
	used   time.Time
	hurry  chan struct{} // closed to take the read out of the queue; nil if it is not there
	cancel context.CancelCauseFunc
}

// wish is what a page needs.
type wish struct {
	key    string
	maxAge time.Duration // an older result is read again
	poll   bool          // no read begins
	queue  bool          // the read waits for its turn among those of the fleet's page
	read   func(context.Context) (any, error)
}

// get returns at once, and starts a read if one is needed.
func (rs *readings) get(w wish) result {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	now := rs.now()
	rs.tidy(now, w.key)
	r := rs.all[w.key]
	if r == nil && w.poll {
		return result{err: errNotKept}
	}
	if r == nil {
		r = &reading{}
		rs.all[w.key] = r
	}
	r.used = now
	if !w.poll && r.done == nil && (r.at.IsZero() || now.Sub(r.at) >= w.maxAge) && rs.ctx.Err() == nil {
		ctx, cancel := context.WithCancelCause(rs.ctx)
		hurry := make(chan struct{})
		r.begun, r.done, r.hurry, r.cancel = now, make(chan struct{}), hurry, cancel
		rs.running.Go(func() {
			defer cancel(nil)
			rs.run(ctx, r, w, hurry)
		})
	}
	if !w.queue && r.hurry != nil {
		close(r.hurry)
		r.hurry = nil
	}
	return r.result
}

var errNotKept = errors.New("there is no current reading: press Read again")

// tidy deletes readings that no page shows, but for one, and cancels such reads if they keep others waiting.
func (rs *readings) tidy(now time.Time, except string) {
	for key, r := range rs.all {
		switch unused := now.Sub(r.used); {
		case key == except:
		case r.done == nil && unused > keepTime:
			delete(rs.all, key)
		case r.done != nil && r.hurry == nil && unused > leftTime && len(rs.other) == direct:
			r.cancel(errNotKept)
		}
	}
}

func (rs *readings) run(ctx context.Context, r *reading, w wish, hurry <-chan struct{}) {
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
	ctx, cancel := context.WithTimeoutCause(ctx, readTime, fmt.Errorf("no answer within %s", readTime))
	defer cancel()
	value, err := any(nil), context.Cause(ctx)
	if err == nil {
		value, err = w.read(ctx)
	}
	if ctx.Err() != nil {
		value, err = nil, context.Cause(ctx) // hosts that were not waited for are not unreachable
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
