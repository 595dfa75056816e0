// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"context"
	"errors"
	"sync"
)

// once is a value that is produced once. The first caller produces it; the others wait
// and get the same value or error. Unlike with sync.OnceValues, a caller stops waiting
// when its context ends, and an attempt that its caller has canceled does not count.
type once[T any] struct {
	mu      sync.Mutex
	current *attempt[T] // nil before the first call, and after a canceled one
}

type attempt[T any] struct {
	ready    chan struct{} // closed when the other fields are set
	value    T
	err      error
	canceled bool
}

func (o *once[T]) get(ctx context.Context, produce func() (T, error)) (T, error) {
	for {
		a, first := o.begin()
		if first {
			a.value, a.err = produce()
			a.canceled = a.err != nil && errors.Is(context.Cause(ctx), context.Canceled)
			o.end(a)
		}
		select {
		case <-a.ready:
			if !a.canceled {
				return a.value, a.err
			}
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			var none T
			return none, context.Cause(ctx)
		}
	}
}

// begin returns the current attempt, and reports whether the caller has to make it.
func (o *once[T]) begin() (a *attempt[T], first bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.current == nil {
		o.current, first = &attempt[T]{ready: make(chan struct{})}, true
	}
	return o.current, first
}

func (o *once[T]) end(a *attempt[T]) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if a.canceled {
		o.current = nil
	}
	close(a.ready)
}

// state returns the current attempt, which may be nil, and reports whether it has ended.
func (o *once[T]) state() (a *attempt[T], ended bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.current == nil {
		return nil, false
	}
	select {
	case <-o.current.ready:
		return o.current, true
	default:
		return o.current, false
	}
}

// made returns the value. ok is false if it is not ready, or if there was an error.
func (o *once[T]) made() (value T, ok bool) {
	if a, ended := o.state(); ended {
		return a.value, a.err == nil
	}
	return value, false
}

// failed reports whether the value could not be produced.
func (o *once[T]) failed() bool {
	a, ended := o.state()
	return ended && a.err != nil
}

// pending reports whether the value is being produced.
func (o *once[T]) pending() bool {
	a, ended := o.state()
	return a != nil && !ended
}
