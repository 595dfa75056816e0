// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/muster-project/muster/e2e/outage"
)

// The check of scenarios for lost writes accepts a crash of etcd, and fails when its data are set back.
func TestHistoryFindsLostWrites(t *testing.T) {
	dial := func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(server.As.Server, "https://"))
	}
	for _, setBack := range []bool{false, true} {
		w, err := outage.Start(server.Kubeconfig(), "writer", dial, outage.Ordinary())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(w.Stop)
		writeAfter := func(event func() error) {
			if _, err := outage.During(t.Context(), []*outage.Writer{w}, event); err != nil {
				t.Fatal(err)
			}
		}
		writeAfter(server.CopyData)
		writeAfter(func() error { return server.Crash(setBack) })
		w.Stop()
		err = w.Lost(t.Context())
		if setBack && (err == nil || !strings.Contains(err.Error(), "not linearizable")) || !setBack && err != nil {
			t.Errorf("set back: %t, and the check returns %v", setBack, err)
		}
	}
}
