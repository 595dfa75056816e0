// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/inventory"
)

// proxying are hosts whose API server gets an error from the kubelet of w-1; nil is no answer at all.
type proxying struct {
	*hosts
	err error
}

func (p proxying) Get(ctx context.Context, _ string, _ kube.Credentials, path string) ([]byte, error) {
	switch {
	case !strings.Contains(path, "/proxy/"):
		return nil, hostconn.ErrNotConnected // kubectl answers
	case !strings.HasPrefix(path, "/api/v1/nodes/w-1/"):
		return []byte("ok"), nil
	case p.err == nil:
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return nil, p.err
}

func TestStatusFindsUnreachedKubelets(t *testing.T) {
	inv, err := inventory.Parse(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	rejected, stopped := &protocol.RemoteError{Message: "no route to host"}, healthy()
	stopped.down = map[string]string{"w-1": "kubelet.service"}
	for name, c := range map[string]struct {
		hosts proxying
		want  string
		waits bool // for the timeout of the request
	}{
		"rejected":         {proxying{healthy(), rejected}, "false w-1 kubelet-unreached [from cp-1: no route to host]", false},
		"dropped":          {proxying{healthy(), nil}, "false w-1 kubelet-unreached [from cp-1: no answer within 15s]", true},
		"kubelet stopped":  {proxying{stopped, nil}, "false", false},
		"server not asked": {proxying{healthy(), hostconn.ErrNotConnected}, "true", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			st, err := health.Look(t.Context(), inv, c.hosts, health.Sources{})
			if took := time.Since(begun); (took >= 15*time.Second) != c.waits {
				t.Errorf("%s: took %s on the fake clock", name, took)
			}
			got := fmt.Sprint(st.Healthy)
			for _, h := range st.Hosts {
				for _, f := range h.Findings {
					got += fmt.Sprintf(" %s %s %v", h.Name, f.Fault, f.Evidence)
				}
			}
			if err != nil || got != c.want {
				t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
			}
		})
	}
}
