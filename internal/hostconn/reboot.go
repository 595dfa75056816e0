// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/remote/ssh"
)

const (
	// shutdownTimeout is how long a host may take to stop its services.
	shutdownTimeout = 10 * time.Minute
	// bootTimeout is how long it may take from then until its muster-node answers. The firmware of
	// large servers needs minutes.
	bootTimeout = 20 * time.Minute
)

// applyRebooting executes a step.Reboot: it repeats the step, each time over a new connection, until
// the host was started again. A host that is still shutting down may accept one more connection.
func (c *Conn) applyRebooting(ctx context.Context, r protocol.Request, each func(step.Event)) error {
	rebooting := false
	for conn := c; ; {
		begun, failed := false, false
		err := conn.apply(ctx, r, func(e step.Event) {
			begun, failed = begun || e.State == step.Started, failed || e.State == step.Failed
			if begun && e.State == step.Changed {
				return // it is only shutting down
			}
			if rebooting && e.State == step.Unchanged {
				e.State = step.Changed
			}
			each(e)
		})
		done := err == nil && !begun
		rebooting = rebooting || begun
		if done || failed || !rebooting || ctx.Err() != nil {
			return err
		}
		c.pool.rebooted.Store(true)
		waiting := func(waitsFor string) {
			each(step.Event{Text: r.Steps[0].String(), State: step.Waiting, Cause: waitsFor})
		}
		waiting("it is shutting down")
		if conn, err = conn.returned(ctx, waiting); err != nil {
			return err
		}
	}
}

// returned waits until the host has shut down and answers again, and returns the new connection.
func (c *Conn) returned(ctx context.Context, report func(waitsFor string)) (next *Conn, err error) {
	timer := time.NewTimer(shutdownTimeout)
	defer timer.Stop()
	select {
	case <-c.session.Done():
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-timer.C:
		return nil, fmt.Errorf("it has not shut down within %s: `systemctl list-jobs` on the host lists what it waits for", shutdownTimeout)
	}
	var failed error
	err = poll.Within(ctx, bootTimeout, func(string) { report(whileBooting(failed)) }, func(ctx context.Context) (string, error) {
		c.pool.forgetLost(c.name)
		next, failed = c.pool.Host(ctx, c.name)
		var other *ssh.HostKeyChangedError
		var sudo *ssh.SudoError // a password that was refused is not sent again
		if failed == nil || errors.As(failed, &other) || errors.As(failed, &sudo) && sudo.Refusal == ssh.WrongPassword {
			return "", failed
		}
		return failed.Error(), nil
	})
	if err != nil {
		return nil, fmt.Errorf("it has not returned from its reboot: %w", err)
	}
	return next, nil
}

// whileBooting describes a failed connection to a host that reboots. That it does not answer yet is expected, so
// the error's advice about sshd and firewalls is left for the timeout.
func whileBooting(err error) string {
	e, is := errors.AsType[*ssh.UnreachableError](err)
	if is && !e.Hop && slices.Contains([]ssh.Reason{ssh.Refused, ssh.Timeout, ssh.NoRoute, ssh.Closed}, e.Reason) {
		return fmt.Sprintf("SSH at %s is not up: %s", e.Address, e.Reason)
	}
	return err.Error()
}

// forgetLost closes the connections to a host if muster-node's was lost or could not be opened, so
// that the next call opens new ones.
func (p *Pool) forgetLost(name string) {
	h := p.host(name)
	c, ok := h.agent.made()
	if !ok && !h.agent.failed() {
		return // it is being opened
	}
	if ok && !c.ended() {
		return
	}
	p.mu.Lock()
	if p.hosts[name] == h {
		delete(p.hosts, name)
	}
	p.mu.Unlock()
	if ok {
		_ = c.session.Close() // it has ended
	}
	if link, ok := h.link.made(); ok {
		_ = link.Close()
	}
}
