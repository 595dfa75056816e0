// SPDX-License-Identifier: Apache-2.0

// Package poll has the ways to wait: Until and Within for a condition, Every for work in the background, and
// Sleep between the rounds of a loop. Pauses that grow after errors are those of github.com/cenkalti/backoff.
package poll

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// The limits of the pause between two attempts.
const (
	shortestPause = 50 * time.Millisecond
	longestPause  = 5 * time.Second
)

// pause returns the time until the next attempt. It is ten times as long as an attempt
// takes: a program that answers slowly is busy, and the questions of many hosts would
// hold it up further. It also grows with the time that was waited in vain, to which it
// adds 2 %.
func pause(took, waited time.Duration) time.Duration {
	return min(max(10*took, waited/50, shortestPause), longestPause)
}

// reportInterval is the shortest time between two reports of Within: what is waited for
// can change with each attempt.
const reportInterval = time.Second

// Until calls attempt until that is done or fails. It returns the error of attempt, or
// the cause of ctx if that ends before.
func Until(ctx context.Context, attempt func(context.Context) (done bool, err error)) error {
	start := time.Now()
	for {
		begun := time.Now()
		if done, err := attempt(ctx); done || err != nil {
			return err
		}
		if !Sleep(ctx, pause(time.Since(begun), time.Since(start))) {
			return context.Cause(ctx)
		}
	}
}

// TimeoutError reports what was still waited for when the time was over.
type TimeoutError struct {
	After    time.Duration
	WaitsFor string // empty if it is unknown
}

func (e *TimeoutError) Error() string {
	if e.WaitsFor == "" {
		return fmt.Sprintf("not within %s", e.After)
	}
	return fmt.Sprintf("not within %s: %s", e.After, e.WaitsFor)
}

// Within calls attempt until that waits for nothing any more or fails, and passes what
// it waits for to report when that changes. After the timeout, which also ends the
// context of attempt, it returns a *TimeoutError.
func Within(ctx context.Context, timeout time.Duration, report func(waitsFor string), attempt func(context.Context) (waitsFor string, err error)) error {
	late := &TimeoutError{After: timeout}
	limited, cancel := context.WithTimeoutCause(ctx, timeout, late)
	defer cancel()
	var reported string
	var at time.Time
	return Until(limited, func(ctx context.Context) (bool, error) {
		waitsFor, err := attempt(ctx)
		switch {
		case err == nil && waitsFor == "":
			return true, nil
		case ctx.Err() != nil: // the end of ctx is no answer
			if err != nil && !errors.Is(err, ctx.Err()) {
				late.WaitsFor = err.Error()
			}
			return false, nil
		case err != nil:
			return true, err
		}
		late.WaitsFor = waitsFor
		if waitsFor != reported && time.Since(at) >= reportInterval {
			report(waitsFor)
			reported, at = waitsFor, time.Now()
		}
		return false, nil
	})
}

// Every calls do at each interval. stop ends that, and waits for a running call.
func Every(interval time.Duration, do func()) (stop func()) {
	end, ended := make(chan struct{}), make(chan struct{})
	tick := time.NewTicker(interval)
	go func() {
		defer close(ended)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				do()
			case <-end:
				return
			}
		}
	}()
	return sync.OnceFunc(func() { close(end); <-ended })
}

// Sleep waits for a time, and reports whether that has passed before ctx has ended.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
