// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v5"
	xssh "golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/inventory"
)

// Dial connects to a host through its bastions and logs in. Its errors have types
// of this package and name the machine that was not reached. Connections through
// the same bastions share one connection to them. A member of a pool never gets
// Options.Sudo: no operator has chosen its machine.
func Dial(ctx context.Context, host inventory.Host, o Options) (*Conn, error) {
	o = o.withDefaults()
	if IsLocal(host) {
		return dialLocal(ctx, o)
	}
	hops, err := route(ctx, host, o)
	if err != nil {
		return nil, err
	}
	if err := refuseNamesake(host, hops); err != nil {
		return nil, err
	}
	if o.member = host.Pool != ""; o.member {
		o.Sudo = nil
	}
	if debug := o.Debug; debug != nil {
		o.Debug = func(line string) { debug(host.Name + ": " + line) }
		o.Debug("connecting")
	}
	return connect(ctx, hops, o)
}

// connect logs in to the last of the hops. If the shared connection to the hops
// before it ends meanwhile, it opens another.
func connect(ctx context.Context, hops []hop, o Options) (c *Conn, err error) {
	last := len(hops) - 1
	for range 3 {
		c = &Conn{target: hops[last], options: o, freed: make(chan struct{})}
		c.options.Timeout = max(o.Timeout, c.target.timeout)
		if last > 0 {
			if c.via, err = bastions.get(ctx, hops[:last], o); err != nil {
				return nil, err
			}
		}
		c.life, c.end = context.WithCancelCause(context.Background())
		var t *transport
		if t, err = c.enter(ctx); err == nil {
			c.main, c.transports = t, []*transport{t}
			go c.watch()
			c.keepAwake(new(atomic.Bool))
			return c, nil
		}
		lost := c.via != nil && c.via.conn.life.Err() != nil && ctx.Err() == nil
		c.end(err)
		c.closeAll()
		if !lost {
			return nil, err
		}
	}
	return nil, err
}

// enter makes one SSH connection to the machine. If a key needs a passphrase, the
// login is ended before the operator is asked, who may need longer than a login
// may take.
func (c *Conn) enter(ctx context.Context) (*transport, error) {
	for {
		t, locked, err := c.tryAgain(ctx)
		if locked == "" {
			return t, err
		}
		if err := unlocked.unlock(ctx, locked, c.options.Ask); err != nil {
			return nil, err
		}
	}
}

// silentTries is how often a machine may close the connection without sending
// anything. A machine with too many logins in progress does so at random
// (MaxStartups), but so does a forwarder without a machine behind it.
const silentTries = 7

// tryAgain logs in, and repeats it while the machine refuses logins for a reason
// that passes.
func (c *Conn) tryAgain(ctx context.Context) (t *transport, locked string, err error) {
	limited, limit := newLoginTimer(ctx, c.options.Timeout, func() {
		if c.options.Cache.firstHint() {
			c.options.Logf("waiting for the SSH agent: does it need a PIN, a confirmation or a touch of the key?")
		}
	})
	defer limit.stop()
	wait := backoff.NewExponentialBackOff()
	wait.InitialInterval, wait.MaxInterval = 100*time.Millisecond, time.Second
	silent := 0
	t, again := backoff.Retry(limited, func() (*transport, error) {
		var t *transport
		t, locked, err = c.login(ctx, limited, limit)
		var closed *UnreachableError
		if err == nil || !errors.As(err, &closed) || !slices.Contains([]Reason{Closed, Busy, ProxyBusy}, closed.Reason) {
			return t, permanent(err)
		}
		if closed.Reason == Closed {
			silent++
		}
		if silent >= silentTries {
			return nil, permanent(err)
		}
		return nil, err
	}, backoff.WithBackOff(wait))
	if again == nil {
		return t, "", nil
	}
	if ctx.Err() != nil {
		return nil, "", fmt.Errorf("reach %s: %w", c.Address(), context.Cause(ctx))
	}
	return nil, locked, err // the last error of the machine, not that the time is over
}

func permanent(err error) error {
	if err == nil {
		return nil
	}
	return backoff.Permanent(err)
}

// login connects to the machine and logs in once. locked is a key file that the
// machine would accept if its passphrase were known. limited is ctx until
// limit ends it.
func (c *Conn) login(ctx, limited context.Context, limit *loginTimer) (t *transport, locked string, err error) {
	h := c.target
	fail := func(reason Reason, err error) error {
		if ctx.Err() != nil {
			return fmt.Errorf("reach %s: %w", h.address(), context.Cause(ctx))
		}
		if limited.Err() != nil {
			reason, err = limit.expired()
		}
		if reason == SlowAgent {
			c.options.Cache.noteSilent(h.agent)
		}
		return &UnreachableError{Address: h.address(), Bastion: c.through(), Hop: h.bastion, Reason: reason, Err: err}
	}
	check, err := newVerifier(h, c.options.Logf)
	if err != nil {
		return nil, "", err
	}
	raw, err := c.stream(limited)
	if err != nil {
		return nil, "", fail(reasonOf(err), err)
	}
	l := newLink(raw)
	entry, agentConn := prepare(limited, h, c.options, limit.excluding)
	defer agentConn.Close()
	client, err := handshake(limited, l, h, check, entry)
	if err == nil {
		return &transport{client: client, link: l, hostKey: check.key}, "", nil
	}
	l.Close()
	proxy, _ := raw.(*proxied)
	switch {
	case ctx.Err() == nil && check.err != nil:
		return nil, "", check.err
	case limited.Err() != nil:
		return nil, "", fail(Timeout, err)
	case entry.wants() != "":
		return nil, entry.wants(), err
	case entry.refused() && !errors.Is(err, io.EOF):
		refused := entry.error(h, err)
		refused.fips = check.key != nil && !isEd25519(check.key) && entry.onlyEd25519()
		return nil, "", refused
	case l.throttled():
		return nil, "", fail(Busy, errors.New(l.greeting()))
	case proxy != nil && l.greeting() == "":
		return nil, "", fail(proxy.reason(), l.explain(err))
	case errors.Is(err, io.EOF) || l.failure() != nil:
		return nil, "", fail(Closed, l.explain(err))
	}
	return nil, "", fail(reasonOf(err), err)
}

// through returns the address of the bastion before the machine, if any.
func (c *Conn) through() string {
	if c.via == nil {
		return ""
	}
	return c.via.conn.Address()
}

// stream opens a byte stream to the machine.
func (c *Conn) stream(ctx context.Context) (net.Conn, error) {
	switch {
	case c.via != nil:
		return c.via.conn.DialContext(ctx, "tcp", c.Address())
	case c.target.proxy != "":
		return startProxy(c.target.proxy)
	case c.options.Dial != nil:
		return c.options.Dial(ctx, c.target.network, c.Address())
	}
	dialer := net.Dialer{Timeout: c.options.Timeout} // which divides that among the addresses of a name
	return dialer.DialContext(ctx, c.target.network, c.Address())
}

// handshake logs in. It takes no context: closing the stream ends it.
func handshake(ctx context.Context, l *link, h hop, check *verifier, entry *login) (*xssh.Client, error) {
	stop := context.AfterFunc(ctx, func() { l.Close() })
	defer stop()
	config := xssh.Config{Ciphers: ciphers(), KeyExchanges: h.algorithms.exchanges, MACs: h.algorithms.macs}
	if len(h.algorithms.ciphers) > 0 {
		config.Ciphers = h.algorithms.ciphers
	}
	conn, channels, requests, err := xssh.NewClientConn(l, h.address(), &xssh.ClientConfig{
		Config:            config,
		User:              h.user,
		Auth:              entry.methods(),
		AuthCallback:      entry.choose,
		HostKeyCallback:   check.check,
		HostKeyAlgorithms: check.algorithms(),
		ClientVersion:     "SSH-2.0-muster",
	})
	if err != nil {
		return nil, err
	}
	if !stop() { // the context has just ended, and closes the stream
		conn.Close()
		return nil, context.Cause(ctx)
	}
	return xssh.NewClient(conn, channels, requests), nil
}
