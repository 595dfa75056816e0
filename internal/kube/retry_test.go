// SPDX-License-Identifier: Apache-2.0

package kube_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/muster-project/muster/internal/kube"
)

// restarting is an API server that gives some answers before it serves.
type restarting struct {
	answers []error
	calls   []time.Time
}

func (r *restarting) Call(ctx context.Context, _ kube.Credentials, _ kube.Call) ([]byte, error) {
	r.calls = append(r.calls, time.Now())
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if n := len(r.calls); n <= len(r.answers) {
		return nil, r.answers[n-1]
	}
	return []byte("served"), nil
}

func status(code int, message string, after time.Duration) error {
	return &kube.StatusError{Code: code, Message: message, RetryAfter: after}
}

// dialed is how net/http reports an error of a connection.
func dialed(err error) error {
	return &url.Error{Op: "Get", URL: "https://127.0.0.1:7443", Err: &net.OpError{Op: "dial", Net: "tcp", Err: err}}
}

// What another attempt may mend is repeated, and nothing else.
func TestRetries(t *testing.T) {
	refused := dialed(os.NewSyscallError("connect", syscall.ECONNREFUSED))
	for _, c := range []struct {
		method  string
		err     error
		repeats bool
	}{
		{http.MethodGet, refused, true},
		{http.MethodPatch, dialed(syscall.ECONNRESET), true},
		{http.MethodDelete, fmt.Errorf("read: %w", io.ErrUnexpectedEOF), true},
		{http.MethodGet, dialed(os.ErrDeadlineExceeded), true},
		{http.MethodGet, status(503, "the server is shutting down", 0), true},
		{http.MethodGet, status(504, "Timeout: request did not complete", 0), true},
		{http.MethodGet, status(429, "too many requests", time.Second), true},
		{http.MethodPatch, status(500, "rpc error: code = Unavailable desc = connection refused", 0), true},
		{http.MethodPost, refused, true}, // it has not been sent
		{http.MethodPost, dialed(syscall.ECONNRESET), false},
		{http.MethodPost, status(429, "the pod's disruption budget", time.Second), false},
		{http.MethodGet, status(429, "for good", 0), false},
		{http.MethodGet, status(500, "a webhook is broken", 0), false},
		{http.MethodGet, status(403, "forbidden", 0), false},
		{http.MethodGet, dialed(errors.New("x509: certificate signed by unknown authority")), false},
		{http.MethodGet, os.ErrNotExist, false}, // the host's own certificate
	} {
		synctest.Test(t, func(t *testing.T) {
			server := &restarting{answers: []error{c.err}}
			body, err := kube.RetryingAPI{API: server}.Call(t.Context(), kube.Credentials{}, kube.Call{Method: c.method})
			if repeated := len(server.calls) == 2 && string(body) == "served" && err == nil; repeated != c.repeats {
				t.Errorf("%s: %v: repeated %t: %v", c.method, c.err, repeated, err)
			}
			if !c.repeats && !errors.Is(err, c.err) {
				t.Errorf("%s: %v: got %v", c.method, c.err, err)
			}
		})
	}
}

// The API server has nothing of these errors but the text.
func TestRetriesDuringElections(t *testing.T) {
	for _, err := range []error{
		rpctypes.ErrLeaderChanged, rpctypes.ErrNoLeader, rpctypes.ErrStopped, rpctypes.ErrTimeout, rpctypes.ErrTimeoutDueToLeaderFail,
		rpctypes.ErrTimeoutDueToConnectionLost, rpctypes.ErrTimeoutWaitAppliedIndex, rpctypes.ErrUnhealthy, rpctypes.ErrTooManyRequests,
	} {
		synctest.Test(t, func(t *testing.T) {
			server := &restarting{answers: []error{status(500, err.Error(), 0)}}
			if _, err := (kube.RetryingAPI{API: server}).Call(t.Context(), kube.Credentials{}, kube.Call{Method: http.MethodPatch}); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &restarting{answers: []error{status(429, "too many requests", 7*time.Second)}}
		_, err := kube.RetryingAPI{API: server}.Call(t.Context(), kube.Credentials{}, kube.Call{Method: http.MethodGet})
		if err != nil || server.calls[1].Sub(server.calls[0]) != 7*time.Second {
			t.Errorf("%v: calls at %v", err, server.calls)
		}
	})
}

// The context and two minutes bound the repetition. What remains is the last answer.
func TestRetriesEnd(t *testing.T) {
	for _, within := range []time.Duration{10 * time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			server := &restarting{}
			for n := range 1000 {
				server.answers = append(server.answers, status(503, fmt.Sprintf("answer %d", n+1), 0))
			}
			ctx, cancel := context.WithTimeout(t.Context(), within)
			defer cancel()
			begun := time.Now()
			_, err := kube.RetryingAPI{API: server}.Call(ctx, kube.Credentials{}, kube.Call{Method: http.MethodGet})
			var last *kube.StatusError
			if !errors.As(err, &last) || last.Message != fmt.Sprintf("answer %d", len(server.calls)) {
				t.Errorf("after %d calls: %v", len(server.calls), err)
			}
			if took := time.Since(begun); took > min(within, 2*time.Minute) {
				t.Errorf("it took %s", took)
			}
		})
	}
}
