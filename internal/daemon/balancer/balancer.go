// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package balancer is the local API address of a node: a TCP balancer on the
// loopback interface, over all API servers of the cluster.
//
// The configuration file names API servers, so that the balancer works before
// there is an API and after all machines lost power. Later the EndpointSlice
// default/kubernetes, which API servers keep themselves, says which ones there
// are; that is remembered on disk for the next start.
//
// A new connection goes to the ready server with the fewest connections of this
// node. A server of the same host is not preferred: that would save a tenth of a
// millisecond, and all programs of a control plane would follow its server, which
// has the controller manager's and the scheduler's requests already.
//
// A server that dies is noticed within three seconds (see checker), and its
// connections are closed, so that clients connect again instead of waiting for
// timeouts. Nothing is closed while no other server is ready: on a network or
// machine that is slow as a whole, that would only make it worse.
package balancer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/muster-project/muster/internal/kube"
)

// Balancer relays connections to API servers until its context ends.
type Balancer struct {
	ConfigPath string // a templates.Balancer as JSON
	MemoryPath string // the API's last list of its servers
	StatusPath string // a Status as JSON
	API        kube.StreamAPI
	As         kube.Credentials // may read the EndpointSlice; Server is ignored
	Log        *slog.Logger

	timing    timing
	store     fdStore
	config    configFile
	servers   *servers
	listeners listeners
	allowed   allowlist
	clients   sync.WaitGroup // one for each connection
	refused   atomic.Bool    // the last client found no server
	self      atomic.Value   // netip.AddrPort by which this process asks the API

	statusError string // of the last time that the status file was written
}

// timing has periods and limits; the zero value of each has a default.
type timing struct {
	check      time.Duration // between two requests for /readyz, jittered by a fifth
	recheck    time.Duration // after the first answer that a server is not ready
	connect    time.Duration // limit for the connection of a check
	answer     time.Duration // limit for the answer to /readyz
	tick       time.Duration // between two looks at the configuration file
	status     time.Duration // greatest age of the status file
	retryWatch time.Duration // first pause after the API could not be asked
}

func (t *timing) setDefaults() {
	for _, d := range []struct {
		field *time.Duration
		value time.Duration
	}{
		{&t.check, 2 * time.Second},
		{&t.recheck, 500 * time.Millisecond},
		// A kernel answers at once, however busy its programs are.
		{&t.connect, 500 * time.Millisecond},
		// A busy API server takes a second or more, and is better than none. Whether
		// its machine is alive is known without an answer.
		{&t.answer, 10 * time.Second},
		{&t.tick, 2 * time.Second},
		{&t.status, 10 * time.Second},
		{&t.retryWatch, time.Second},
	} {
		if *d.field == 0 {
			*d.field = d.value
		}
	}
}

// Run returns an error if it cannot begin. When ctx ends, systemd holds the open
// connections for the next process.
func (b *Balancer) Run(ctx context.Context) error {
	b.timing.setDefaults()
	b.store.setDefaults()
	b.config.path, b.listeners.log = b.ConfigPath, b.Log
	if _, err := b.config.read(); err != nil {
		return err
	}
	// Checks go on until the last connection is handed over.
	checking, stopChecks := context.WithCancel(context.WithoutCancel(ctx))
	defer stopChecks()
	b.servers = newServers(b.Log, func(addr netip.AddrPort, observe func(State, string)) checks {
		ctx, stop := context.WithCancel(checking)
		c := newChecker(addr, b.As.CA, b.timing)
		go c.run(ctx, observe)
		return checks{stop: stop, now: c.hurry}
	})
	b.servers.list(fromConfiguration, b.config.valid.Servers)
	b.servers.list(fromAPI, b.remembered())
	b.allowed.set(b.config.valid.Clients)
	before, err := b.store.restore()
	if err != nil {
		b.Log.Warn("take over the connections of the process before", "error", err)
	}
	if err := b.listeners.set(b.config.valid.Listen, before.listeners, b.accepted(ctx)); err != nil {
		b.listeners.close()
		return err
	}
	b.self.Store(b.listeners.first(b.config.valid.Listen))
	b.resume(ctx, before.relays)
	if _, err := daemon.SdNotify(false, daemon.SdNotifyReady); err != nil {
		b.Log.Warn("report readiness to systemd", "error", err)
	}
	var follower sync.WaitGroup
	follower.Go(func() { b.followAPI(ctx) })
	defer follower.Wait() // it writes a file
	b.maintain(ctx)
	b.end()
	return nil
}

// maintain follows the configuration file and writes the status file until ctx ends.
func (b *Balancer) maintain(ctx context.Context) {
	tick := time.NewTicker(b.timing.tick)
	defer tick.Stop()
	b.writeStatus(time.Now())
	written := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-b.servers.changed:
		case <-tick.C:
			b.reload(ctx)
			b.servers.forget()
			if time.Since(written) < b.timing.status {
				continue
			}
		}
		written = time.Now()
		b.writeStatus(written)
	}
}

// reload applies a changed configuration. Connections stay open, also those to
// servers and from networks that are no longer in it.
func (b *Balancer) reload(ctx context.Context) {
	changed, err := b.config.read()
	switch {
	case changed && err != nil:
		b.Log.Error("the configuration file changed and is invalid; the previous one is still used", "error", err)
	case changed:
		b.servers.list(fromConfiguration, b.config.valid.Servers)
		b.allowed.set(b.config.valid.Clients)
		b.Log.Info("configuration changed", "listen", b.config.valid.Listen, "servers", b.config.valid.Servers)
	}
	// Also without a change: an address may have been in use.
	if err := b.listeners.set(b.config.valid.Listen, nil, b.accepted(ctx)); err != nil && changed {
		b.Log.Error("listen; trying again", "error", err)
	}
	b.self.Store(b.listeners.first(b.config.valid.Listen))
}

// accepted returns the function that serves each client's connection.
func (b *Balancer) accepted(ctx context.Context) func(*net.TCPConn) {
	return func(client *net.TCPConn) {
		b.clients.Go(func() { b.serve(ctx, client) })
	}
}

func (b *Balancer) serve(ctx context.Context, client *net.TCPConn) {
	leave, err := b.allowed.admit(client)
	if err != nil {
		b.Log.Debug("client refused", "client", client.RemoteAddr(), "reason", err)
		reset(client)
		return
	}
	defer leave()
	b.servers.awaitStart(ctx)
	// A connection accepted just before ctx ends continues in the next process.
	server, addr, err := b.connect(context.WithoutCancel(ctx))
	if errors.Is(err, syscall.ECONNREFUSED) { // the only server has ended since its last check
		b.servers.awaitStart(ctx)
		server, addr, err = b.connect(context.WithoutCancel(ctx))
	}
	if err != nil {
		if !b.refused.Swap(true) {
			b.Log.Error("clients are refused", "error", err)
		}
		reset(client)
		return
	}
	b.refused.Store(false)
	b.relay(ctx, addr, &relay{client: client, server: server})
}

// relay runs a relay to its end. A paused one stays among the server's connections.
func (b *Balancer) relay(ctx context.Context, addr netip.AddrPort, r *relay) {
	r.dropped = func() { b.servers.doubt(addr) }
	b.servers.add(addr, r)
	if ctx.Err() != nil {
		r.pause() // the others may have been paused before this one was there
	}
	if !r.run() {
		b.servers.remove(addr, r)
	}
}

// resume relays the connections of the previous process.
func (b *Balancer) resume(ctx context.Context, relays []*relay) {
	for _, r := range relays {
		b.clients.Go(func() {
			leave, err := b.allowed.admit(r.client)
			if err != nil {
				r.close()
				return
			}
			defer leave()
			b.relay(ctx, addrPort(r.server.RemoteAddr()), r)
		})
	}
	if len(relays) > 0 {
		b.Log.Info("took over the connections of the process before", "connections", len(relays))
	}
}

// How long a server may take to accept a client. The first is enough for a kernel
// that is alive; the second is for networks that lose packets, when no server
// answered in the first round.
const (
	firstConnectTimeout  = time.Second
	secondConnectTimeout = 5 * time.Second
)

// connect tries one server after the other, beginning with the best.
func (b *Balancer) connect(ctx context.Context) (*net.TCPConn, netip.AddrPort, error) {
	var errs []error
	for _, timeout := range []time.Duration{firstConnectTimeout, secondConnectTimeout} {
		errs = nil
		var tried []netip.AddrPort
		for addr, ok := b.servers.next(tried); ok; addr, ok = b.servers.next(tried) {
			conn, err := dialServer(ctx, addr, timeout)
			if err == nil {
				return conn, addr, nil
			}
			if errors.Is(err, syscall.ECONNREFUSED) {
				b.servers.refused(addr)
			}
			errs = append(errs, err)
			tried = append(tried, addr)
		}
	}
	return nil, netip.AddrPort{}, fmt.Errorf("no API server accepts connections: %w", errors.Join(errs...))
}

// pauseTimeout is how long relays may take to write what they have read.
const pauseTimeout = 3 * time.Second

// end gives the open connections to systemd for the next process. Without systemd
// they are closed.
func (b *Balancer) end() {
	defer b.listeners.close()
	if b.store.socket == "" {
		b.servers.closeAll()
		return
	}
	b.listeners.pause()
	b.servers.pauseAll()
	paused := make(chan struct{})
	go func() {
		b.clients.Wait()
		close(paused)
	}()
	select {
	case <-paused:
	case <-time.After(pauseTimeout):
	}
	saved, err := b.store.save(b.listeners.all(), b.servers.paused())
	if err != nil {
		b.Log.Warn("give the open connections to systemd; the others are closed", "connections", saved, "error", err)
		return
	}
	b.Log.Info("ended; systemd holds the open connections for the next process", "connections", saved)
}
