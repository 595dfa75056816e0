// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// Intervals, timeouts and thresholds of the checks of API servers.
const (
	pollInterval = 500 * time.Millisecond
	// pollTimeout is long, because a host that is busy for some seconds completes its
	// requests, and a move of the address would not. /readyz waits for etcd twice, for 5s each.
	pollTimeout = 10 * time.Second
	// restartTimeout is for how long an API server that has shut down is expected back.
	restartTimeout = 3 * time.Minute
	// A server that fails after a check of slowAnswer or longer is overloaded rather than down,
	// and is expected back for overloadTimeout.
	slowAnswer      = 4 * time.Second
	overloadTimeout = 15 * time.Second
	// askTimeout is short, because a check of an address that no host has lasts
	// this long and delays the takeover.
	askTimeout = 500 * time.Millisecond
	// fall and rise are how many answers in a row change the state: a busy server
	// may miss one, and a server that has just started may fail under its first
	// requests.
	fall = 2
	rise = 6
	// A server that returns after at most brief answers was slow, and not down. Then
	// twice as many bad ones change its state the next time, and at most mostFall: while
	// all servers are overloaded, the address would otherwise never stay, and each move
	// of it costs them more. After settled answers without a change, fall is valid again.
	brief    = 20
	mostFall = 16
	settled  = 600
)

// ErrShutsDown is the answer of an API server that completes its requests, and then ends.
var ErrShutsDown = errors.New("it shuts down")

// shutdownCheck is the line of /readyz for that (k8s.io/apiserver/pkg/server/healthz).
const shutdownCheck = "[-]shutdown failed"

// Servers checks whether API servers accept requests.
type Servers struct {
	Port   uint16
	client *http.Client
}

// NewServers returns Servers that trusts the cluster's authority alone.
func NewServers(port uint16, roots *x509.CertPool) *Servers {
	return &Servers{Port: port, client: &http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots},
		// An open connection shows neither that the address has moved, nor that the
		// server accepts no new ones.
		DisableKeepAlives: true,
	}}}
}

// Ready returns an error unless the API server at the address is ready: see
// https://kubernetes.io/docs/reference/using-api/health-checks/.
func (s *Servers) Ready(ctx context.Context, at netip.Addr) error {
	url := "https://" + netip.AddrPortFrom(at, s.Port).String() + kubernetes.ServingPath
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		text, err := io.ReadAll(io.LimitReader(resp.Body, 16<<10))
		if bytes.Contains(text, []byte(shutdownCheck)) {
			err = ErrShutsDown
		}
		return errors.Join(fmt.Errorf("GET %s: HTTP %s: %q", url, strconv.Itoa(resp.StatusCode), text), err)
	}
	return nil
}

// condition is the state of a host's own API server.
type condition int

const (
	fails condition = iota
	serves
	pauses // it has shut down in good order or is overloaded, and is expected back
)

// observer derives the condition of a server from its answers.
type observer struct {
	health
	slow     bool      // one of the bad answers since the last good one was
	expected time.Time // until when a server that is not ready is expected back
}

// add receives the result of a check that has begun at the given time.
func (o *observer) add(err error, begun time.Time) condition {
	now, was := time.Now(), o.ready
	// After a slow answer, /readyz repeats its result at once for some seconds.
	o.slow = err != nil && (o.slow || now.Sub(begun) >= slowAnswer)
	if errors.Is(err, ErrShutsDown) {
		o.health, o.expected, was = health{known: true}, now.Add(restartTimeout), false
	}
	if o.health.add(err == nil) {
		o.expected = time.Time{}
		return serves
	}
	if was && o.slow {
		o.expected = now.Add(overloadTimeout)
	}
	if now.Before(o.expected) {
		return pauses
	}
	return fails
}

// health derives the state of a server from its answers. The first good answer is
// enough, because otherwise no host would have the address for some seconds after
// the start of a cluster.
type health struct {
	ready    bool
	row      int // answers in a row that contradict ready
	known    bool
	since    int // answers since the state changed
	patience int // how many bad answers in a row change the state; 0 is fall
}

func (h *health) add(ok bool) (ready bool) {
	h.since++
	switch {
	case ok == h.ready:
		h.row = 0
	case !h.known && ok:
		h.ready, h.known = true, true
	default:
		h.row++
		if h.ready && h.row >= max(fall, h.patience) || !h.ready && h.row >= rise {
			h.change(ok)
		}
	}
	if h.ready && h.since >= settled {
		h.patience = fall
	}
	return h.ready
}

func (h *health) change(ready bool) {
	switch {
	case ready && h.since <= brief:
		h.patience = min(2*max(fall, h.patience), mostFall)
	case ready:
		h.patience = fall
	}
	h.ready, h.row, h.since = ready, 0, 0
}
