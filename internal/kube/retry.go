// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/cenkalti/backoff/v5"
)

// unavailableTimeout is how long a call waits for an API server that is unavailable: an
// election of etcd, or the restart of a server on a slow host, is shorter.
const unavailableTimeout = 2 * time.Minute

// RetryingAPI repeats calls while the API server is unavailable, until the context ends
// and for at most two minutes. Its error is then the last answer of the server. A POST,
// which may have had its effect, is repeated only if it has not been sent.
type RetryingAPI struct{ API }

// Call sends one request, and repeats it as RetryingAPI describes; see API.
func (r RetryingAPI) Call(ctx context.Context, as Credentials, c Call) ([]byte, error) {
	begun := time.Now()
	var last error // of an unavailable server
	body, err := backoff.Retry(ctx, func() ([]byte, error) {
		body, err := r.API.Call(ctx, as, c)
		if err == nil || ctx.Err() != nil {
			return body, err
		}
		if !c.mayRepeat(err) {
			last = nil
			return nil, backoff.Permanent(err)
		}
		last = err
		var status *StatusError
		if errors.As(err, &status) && status.RetryAfter > 0 {
			return nil, &backoff.RetryAfterError{Duration: status.RetryAfter}
		}
		return nil, err
	}, backoff.WithBackOff(retryPauses()), backoff.WithMaxElapsedTime(unavailableTimeout))
	if err != nil && last != nil {
		return nil, fmt.Errorf("the API server was unavailable for %s: %w", time.Since(begun).Round(time.Second), last)
	}
	return body, err
}

func retryPauses() *backoff.ExponentialBackOff {
	return &backoff.ExponentialBackOff{
		InitialInterval: 100 * time.Millisecond, Multiplier: 2, RandomizationFactor: backoff.DefaultRandomizationFactor, MaxInterval: 5 * time.Second,
	}
}

// mayRepeat reports whether the call may succeed if it is repeated, and cannot take effect
// twice.
func (c Call) mayRepeat(err error) bool {
	if c.Method == http.MethodPost {
		return errors.Is(err, syscall.ECONNREFUSED)
	}
	return unavailable(err)
}

// unavailable reports whether an error is about the state of the server, not about the
// request. A timeout is that of one request: the caller has checked its context.
func unavailable(err error) bool {
	var status *StatusError
	if errors.As(err, &status) {
		switch status.Code {
		case http.StatusServiceUnavailable, http.StatusGatewayTimeout:
			return true
		case http.StatusTooManyRequests:
			return status.RetryAfter > 0
		case http.StatusInternalServerError:
			return slices.ContainsFunc(etcdUnavailable(), func(text string) bool { return strings.Contains(status.Message, text) })
		}
		return false
	}
	var network net.Error
	if errors.As(err, &network) && network.Timeout() {
		return true
	}
	return slices.ContainsFunc([]error{syscall.ECONNREFUSED, syscall.ECONNRESET, syscall.EPIPE, io.EOF, io.ErrUnexpectedEOF}, func(one error) bool {
		return errors.Is(err, one)
	})
}

// etcdUnavailable are the beginnings of etcd's errors that end by themselves. The API
// server passes them on as 500 with nothing but their text, which is that of
// go.etcd.io/etcd/api/v3/v3rpc/rpctypes for etcd's own, and that of gRPC if it has no
// connection to a member.
func etcdUnavailable() []string {
	return []string{
		"etcdserver: leader changed", "etcdserver: no leader", "etcdserver: request timed out", "etcdserver: server stopped",
		"etcdserver: unhealthy cluster", "etcdserver: too many requests", "rpc error: code = Unavailable",
	}
}
