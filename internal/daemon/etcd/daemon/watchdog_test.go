// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"net"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestWatchdog(t *testing.T) {
	for name, c := range map[string]struct {
		member roundTrip
		fed    bool
	}{
		"responds": {func(*http.Request) (*http.Response, error) { return &http.Response{Body: http.NoBody}, nil }, true},
		"closed":   {func(*http.Request) (*http.Response, error) { return nil, net.ErrClosed }, true},
		"hangs": {func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute+time.Second)
			defer cancel()
			var sent []string
			feedWatchdog(ctx, c.member, time.Minute, func(state string) { sent = append(sent, state) })
			if sent[0] != "WATCHDOG_USEC=60000000" || slices.Contains(sent, "WATCHDOG=1") != c.fed {
				t.Errorf("%s: got %q", name, sent)
			}
		})
	}
}
