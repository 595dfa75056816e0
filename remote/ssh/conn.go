// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/remote"
)

// Conn is a connection to one host, as root. It is safe for concurrent use by
// sessions, uploads and streams.
type Conn struct {
	target  hop
	options Options
	via     *shared    // the connection to the bastion before the host, if any
	main    *transport // when it ends, the connection has ended

	// A host may limit the sessions of one SSH connection. Then there are more.
	mu         sync.Mutex
	transports []*transport  // main is the first
	dialling   int           // number of transports being connected
	freed      chan struct{} // closed, and replaced, when a session has ended

	// life ends with the connection, and has the reason as its cause. It is no
	// caller's context, because the connection outlives the call that opened it.
	life context.Context
	end  context.CancelCauseFunc

	closing  sync.Once
	rootMu   sync.Mutex
	isRoot   bool       // sudo was checked and works
	wanted   *SudoError // sudo was checked and wants a password
	password *string    // which sudo has accepted; nil if it needs none
}

// ErrClosed is returned by calls on a closed connection or session.
var ErrClosed = errors.New("closed")

// Address returns the host:port of the machine.
func (c *Conn) Address() string { return c.target.address() }

// Close ends the connection and everything that uses it.
func (c *Conn) Close() error {
	c.end(fmt.Errorf("connection to %s: %w", c.Address(), ErrClosed))
	c.closeAll()
	return nil
}

// closeAll must be called after life has ended, so that no transport is added.
func (c *Conn) closeAll() {
	c.closing.Do(func() {
		c.mu.Lock()
		all := c.transports
		c.mu.Unlock()
		for _, t := range all {
			t.close()
		}
		if c.via != nil {
			bastions.release(c.via)
		}
	})
}

// watch ends the connection when the machine or the network has ended it.
func (c *Conn) watch() {
	err := c.main.client.Wait()
	if f := c.main.link.failure(); f != nil {
		err = f
	}
	c.lose(err)
}

func (c *Conn) lose(err error) {
	c.end(&LostError{Address: c.Address(), Err: err})
	c.closeAll()
}

// keepAwake sends keepalives on an idle connection. Any data from the machine
// counts as an answer, so that a slow link with much traffic is not considered
// dead. Between two of them it has no goroutine, whose stack each host would cost.
func (c *Conn) keepAwake(asking *atomic.Bool) {
	time.AfterFunc(c.options.KeepAlive, func() {
		if c.life.Err() != nil {
			return
		}
		if silence := c.main.link.silence(); silence > 2*c.options.KeepAlive {
			c.lose(fmt.Errorf("nothing received for %s", silence.Round(time.Millisecond)))
			return
		}
		c.keepAwake(asking)
		if asking.CompareAndSwap(false, true) {
			defer asking.Store(false)
			// A refusal is an answer too: OpenSSH does not know this request.
			_, _, _ = c.main.client.SendRequest("keepalive@openssh.com", true, nil)
		}
	})
}

// DialContext opens a stream from the host to an address: network is "tcp" with
// host:port, or "unix" with a path. The host's login user opens it, without sudo.
func (c *Conn) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if c.target.local {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	conn, err := await(ctx, c.life, func() (net.Conn, error) { return c.main.client.Dial(network, address) }, func(n net.Conn) { n.Close() })
	if err != nil {
		return nil, fmt.Errorf("open %s %s from %s: %w", network, address, c.Address(), err)
	}
	return conn, nil
}

// await runs f, and returns early when a context ends, because the library's
// calls wait for the machine and take no context. A result that comes later is
// given to discard.
func await[T any](ctx, life context.Context, f func() (T, error), discard func(T)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		v, err := f()
		done <- result{v, err}
	}()
	leave := func(ended context.Context) (T, error) {
		go func() {
			if r := <-done; r.err == nil {
				discard(r.value)
			}
		}()
		var none T
		return none, context.Cause(ended)
	}
	select {
	case r := <-done:
		if r.err != nil && life.Err() != nil {
			return r.value, context.Cause(life)
		}
		return r.value, r.err
	case <-ctx.Done():
		return leave(ctx)
	case <-life.Done():
		return leave(life)
	}
}

// maxOutput is how much output Run collects, in bytes. Use a Session for more.
const maxOutput = 16 << 20

// ErrTooLong is the error of Run for a command that prints too much.
var ErrTooLong = fmt.Errorf("more than %d MiB of output", maxOutput>>20)

// Run runs a command as root and waits for it. If its exit code is not 0, the
// error is a *remote.ExitError, and the result still has its output.
func (c *Conn) Run(ctx context.Context, cmd remote.Cmd) (remote.Result, error) {
	s, err := c.Start(ctx, cmd)
	if err != nil {
		return remote.Result{}, err
	}
	return s.collect(cmd, bytes.NewReader(cmd.Stdin))
}

// collect writes the command's input, collects its output and waits for its end.
// When it returns, nothing reads from in.
func (s *Session) collect(cmd remote.Cmd, in io.Reader) (remote.Result, error) {
	fed := make(chan struct{})
	defer func() {
		_ = s.Close() // ends a pending write
		<-fed
	}()
	go func() {
		defer close(fed)
		// A command may end without reading its input: only its exit code
		// matters.
		_, _ = io.Copy(s, in)
		_ = s.CloseWrite()
	}()
	var out bytes.Buffer
	n, err := io.Copy(&out, io.LimitReader(s, maxOutput+1))
	if n > maxOutput {
		return remote.Result{}, fmt.Errorf("run %s on %s: %w", cmd, s.conn.Address(), ErrTooLong)
	}
	if wait := s.Wait(); wait != nil {
		err = wait
	}
	return remote.Result{Stdout: out.Bytes(), Stderr: s.stderr.bytes()}, err
}
