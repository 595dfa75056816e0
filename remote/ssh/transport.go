// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/cenkalti/backoff/v5"
	xssh "golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/internal/poll"
)

// transport is one SSH connection to the host. The mutex of its Conn guards the
// fields below.
type transport struct {
	client  *xssh.Client
	link    *link
	hostKey xssh.PublicKey // which was checked
	open    int            // running sessions
	limit   int            // maximum of sessions; 0 until the host has refused one
	used    bool           // the host has accepted a session
	spent   bool           // the host accepts no more sessions, for an unknown reason
}

func (t *transport) close() {
	t.link.Close() // without waiting for a host that may not answer
	t.client.Close()
}

// maxTransports limits the SSH connections to one host.
const maxTransports = 8

// session opens a session on a transport with room for one: sshd_config's
// MaxSessions, 10 by default, applies to each SSH connection.
func (c *Conn) session(ctx context.Context) (*transport, *xssh.Session, error) {
	wait := backoff.NewExponentialBackOff()
	wait.InitialInterval, wait.MaxInterval = 10*time.Millisecond, 500*time.Millisecond
	for refusals := 0; ; {
		t, err := c.claim(ctx)
		if err != nil {
			return nil, nil, err
		}
		s, err := t.client.NewSession()
		if err == nil {
			c.mu.Lock()
			t.used = true
			c.mu.Unlock()
			return t, s, nil
		}
		var refused *xssh.OpenChannelError
		if !errors.As(err, &refused) {
			c.leave(t)
			if c.drop(t) {
				continue
			}
			if f := t.link.failure(); f != nil || errors.Is(err, io.EOF) {
				err = c.lost(cmp.Or(f, err))
			}
			return nil, nil, err
		}
		if c.refused(t) {
			continue
		}
		// No session of ours runs. The host may still be closing the last one, or
		// its command continues without us.
		if refusals++; refusals >= 7 && !c.give(t) {
			return nil, nil, fmt.Errorf("%w: it allows no sessions (MaxSessions in its sshd_config)", err)
		}
		if !poll.Sleep(ctx, wait.NextBackOff()) {
			return nil, nil, context.Cause(ctx)
		}
	}
}

// refused returns the room of a session that was refused, and lowers the limit.
// It returns false if no other session runs: then the refusal does not show the
// limit.
func (c *Conn) refused(t *transport) bool {
	c.leave(t)
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.open == 0 {
		return false
	}
	t.limit = t.open
	return true
}

// drop removes a transport that has ended, unless it is the main one.
func (c *Conn) drop(t *transport) bool {
	if t == c.main {
		return false
	}
	t.close()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.transports = slices.DeleteFunc(c.transports, func(other *transport) bool { return other == t })
	return true
}

// give stops using a transport for new sessions, if it ever had one.
func (c *Conn) give(t *transport) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	t.spent = t.used
	return t.used
}

// claim reserves room for one session, and adds a transport if all are full.
func (c *Conn) claim(ctx context.Context) (*transport, error) {
	for {
		c.mu.Lock()
		for _, t := range c.transports {
			if !t.spent && (t.limit == 0 || t.open < t.limit) {
				t.open++
				c.mu.Unlock()
				return t, nil
			}
		}
		more := len(c.transports)+c.dialling < maxTransports
		if more {
			c.dialling++
		}
		freed := c.freed
		c.mu.Unlock()
		if more {
			if err := c.another(ctx); err != nil {
				return nil, err
			}
			continue
		}
		select {
		case <-freed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-c.life.Done():
			return nil, context.Cause(c.life)
		}
	}
}

// another adds a transport.
func (c *Conn) another(ctx context.Context) error {
	t, err := c.enter(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dialling--
	if err != nil {
		return fmt.Errorf("the host allows no more sessions on one connection, and another one was not made: %w", err)
	}
	if c.life.Err() != nil {
		t.close()
		return context.Cause(c.life)
	}
	c.transports = append(c.transports, t)
	return nil
}

// leave returns the room of a session.
func (c *Conn) leave(t *transport) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t.open--
	close(c.freed)
	c.freed = make(chan struct{})
}
