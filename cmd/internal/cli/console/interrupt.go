// SPDX-License-Identifier: Apache-2.0

package console

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// againKey is the key of the context that ends with the second interruption.
type againKey struct{}

// Interruptible returns a context that ends with the first Ctrl-C or SIGTERM.
// Hosts then end the step that they are in, and the command waits for them. The
// second one ends the wait; the channel is closed a moment later, for a command
// that does not heed it.
func Interruptible(parent context.Context) (ctx context.Context, late <-chan struct{}) {
	again, hurry := context.WithCancel(context.WithoutCancel(parent))
	ctx, cancel := context.WithCancel(context.WithValue(parent, againKey{}, again))
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	stuck := make(chan struct{})
	go func() {
		<-signals
		cancel()
		<-signals
		hurry()
		<-time.After(hurryTimeout)
		close(stuck)
	}()
	return ctx, stuck
}

// SecondInterrupt returns the context that ends with the second interruption, or nil.
func SecondInterrupt(ctx context.Context) context.Context {
	again, _ := ctx.Value(againKey{}).(context.Context)
	return again
}

// hurryTimeout is how long a command may take to end after the second
// interruption.
const hurryTimeout = time.Second
