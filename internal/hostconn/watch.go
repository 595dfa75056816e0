// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/text/mask"
)

// Timeouts for a host that sends no data. If its disk hangs, its sshd may still answer,
// so the SSH connection does not end. The host then fails alone, and the others
// continue.
const (
	helloTimeout  = 30 * time.Second // for the start of muster-node
	answerTimeout = 2 * time.Minute  // for a call with one answer
	lockTimeout   = 5 * time.Minute  // for another operator's lock; see package agent
	stepTimeout   = 15 * time.Minute // for the longest step, which sends no event
	resetTimeout  = time.Hour        // for a step that deletes a disk full of images
)

// SilentError reports that a host has sent no data for too long.
type SilentError struct {
	Doing string // the call
	For   time.Duration
}

func (e *SilentError) Error() string {
	return fmt.Sprintf("no answer for %s (%s): a disk or a program there may hang; check `dmesg` and `journalctl` on the host, and run the same command again",
		e.For, e.Doing)
}

// timeout returns limit, or SilenceTimeout if that is shorter.
func (p *Pool) timeout(limit time.Duration) time.Duration {
	if p.SilenceTimeout > 0 {
		return min(limit, p.SilenceTimeout)
	}
	return limit
}

// watch returns a context that ends when heard is not called for too long.
func watch(ctx context.Context, silence time.Duration, doing string) (watched context.Context, heard, stop func()) {
	watched, end := context.WithCancelCause(ctx)
	timer := time.AfterFunc(silence, func() { end(&SilentError{doing, silence}) })
	return watched, func() { timer.Reset(silence) }, func() { timer.Stop(); end(nil) }
}

// silent returns the SilentError that ended a watched call, or err if it ended for
// another reason.
func silent(watched context.Context, err error) error {
	var s *SilentError
	if err != nil && errors.As(context.Cause(watched), &s) {
		return s
	}
	return err
}

// ask makes a call that has one answer.
func ask[T any](ctx context.Context, c *Conn, limit time.Duration, r protocol.Request) (T, error) {
	watched, _, stop := watch(ctx, c.pool.timeout(limit), "call "+string(r.Op))
	defer stop()
	c.debug("call", string(r.Op))
	answer, err := protocol.Call[T](watched, c.session, r)
	return answer, c.reason(watched, err)
}

func (c *Conn) debug(kind, text string) {
	if debug := c.pool.SSH.Debug; debug != nil {
		debug(c.name + ": " + kind + ": " + mask.Text(text))
	}
}

// listen makes a call that has many answers. Requests of the host in the meantime also
// count as data.
func (c *Conn) listen(ctx context.Context, limit time.Duration, r protocol.Request, each func(step.Event)) error {
	watched, heard, stop := watch(ctx, c.pool.timeout(limit), "call "+string(r.Op))
	defer stop()
	defer c.hears(heard)()
	return c.reason(watched, protocol.Stream(watched, c.session, r, func(e step.Event) {
		heard()
		c.debug(string(e.State), e.Text)
		each(e)
	}))
}

// reason returns why a watched call has failed: err, or what has ended the session.
func (c *Conn) reason(watched context.Context, err error) error {
	var answered *protocol.RemoteError
	if err == nil || errors.As(err, &answered) {
		return err
	}
	if watched.Err() != nil {
		return silent(watched, err)
	}
	return ended(watched, c.process, err)
}

// hears registers heard, which is called whenever the host sends data, until stop is
// called.
func (c *Conn) hears(heard func()) (stop func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.listeners == nil {
		c.listeners = make(map[int]func())
	}
	c.next++
	id := c.next
	c.listeners[id] = heard
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.listeners, id)
	}
}

func (c *Conn) heard() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, heard := range c.listeners {
		heard()
	}
}

// reading calls heard for each read.
type reading struct {
	io.Reader
	heard func()
}

func (r reading) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.heard()
	return n, err
}
