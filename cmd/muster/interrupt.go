// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/errtree"
)

// againKey is the key of the context that ends with the second interruption.
type againKey struct{}

// interruptible returns a context that ends with the first Ctrl-C or SIGTERM.
// Hosts then end the step that they are in, and the command waits for them. The
// second one ends the wait; the channel is closed a moment later, for a command
// that does not heed it.
func interruptible(parent context.Context) (ctx context.Context, late <-chan struct{}) {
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

// secondInterrupt returns the context that ends with the second interruption, or nil.
func secondInterrupt(ctx context.Context) context.Context {
	again, _ := ctx.Value(againKey{}).(context.Context)
	return again
}

// hurryTimeout is how long a command may take to end after the second
// interruption.
const hurryTimeout = time.Second

// finishing names hosts that are in the middle of a step.
func finishing(hosts []string) string {
	const most = 3
	switch n := len(hosts); {
	case n == 1:
		return hosts[0] + " is finishing one step"
	case n <= most:
		return strings.Join(hosts[:n-1], ", ") + " and " + hosts[n-1] + " are finishing one step each"
	default:
		return fmt.Sprintf("%s and %d more are finishing one step each", strings.Join(hosts[:most], ", "), n-most)
	}
}

// printInterrupted prints what an interrupted command has left.
func printInterrupted(s streams, err error) {
	for _, e := range errtree.Flatten(err) {
		if stepFailed(e) { // before the interruption
			printError(s, e)
		}
	}
	s.notef("muster: interrupted; %s", lastWord(err))
}

// interruptedError has where a command has stopped, and how to continue. It is also printed after an interruption.
type interruptedError struct{ text string }

func (e *interruptedError) Error() string { return e.text }

func lastWord(err error) string {
	var busy *cluster.BusyError
	var interrupted *interruptedError
	switch {
	case errors.As(err, &interrupted):
		return interrupted.text
	case errors.As(err, &busy):
		return finishing(busy.Hosts) + "; run the same command again"
	case errors.Is(err, cluster.ErrNothingChanged):
		return cluster.ErrNothingChanged.Error()
	}
	return "what was done stays; the same command goes on from there"
}

// printStuck is the last line of a command that did not end by itself.
func printStuck(out io.Writer) {
	fmt.Fprintln(out, "\nmuster: interrupted; hosts may be finishing one step; run the same command again")
}
