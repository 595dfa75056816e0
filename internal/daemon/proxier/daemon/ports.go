// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/poll"
)

// Intervals of attempts to listen on a port in use, and of log messages about it.
const (
	portRetry  = 500 * time.Millisecond
	portRemind = time.Minute
)

// ports are the listeners of this program. kube-proxy uses the same ports, so
// they also lock out a second proxy: nothing in the kernel is changed before they
// are open.
type ports struct{ health, metrics net.Listener }

func (s *service) claim(ctx context.Context) (p ports, err error) {
	c := claimer{log: s.log, hardFail: s.config.hardFail}
	if p.health, err = c.claim(ctx, "health", s.config.healthz); err != nil {
		return p, err
	}
	if p.metrics, err = c.claim(ctx, "metrics", s.config.metrics); err != nil {
		return p, errors.Join(err, p.health.Close())
	}
	return p, nil
}

// claimer listens on ports, and waits while another process uses them.
type claimer struct {
	log      *slog.Logger
	hardFail bool // a port in use is an error (bindAddressHardFail)
}

func (c claimer) claim(ctx context.Context, what, addr string) (net.Listener, error) {
	var said time.Time
	for {
		listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", addr)
		if c.hardFail || !errors.Is(err, unix.EADDRINUSE) {
			if err != nil {
				return nil, fmt.Errorf("listen for %s requests: %w", what, err)
			}
			return listener, nil
		}
		if time.Since(said) > portRemind {
			said = time.Now()
			c.log.Warn("waiting: another service proxy runs on this node. If it is kube-proxy, stop it (`kubectl -n kube-system delete daemonset kube-proxy`); "+
				"its rules keep working until this program has taken over. If it is muster-proxier, stop one of the two", "taken", addr, "for", what)
		}
		if !poll.Sleep(ctx, portRetry) {
			return nil, context.Cause(ctx)
		}
	}
}
