// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/diagnose/pod"
	"github.com/muster-project/muster/internal/kube"
)

// countingAPI counts the calls of each second.
type countingAPI struct {
	mu    sync.Mutex
	calls map[int64]int
}

func (a *countingAPI) Call(context.Context, kube.Credentials, kube.Call) ([]byte, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.calls[time.Now().Unix()]++
	return nil, nil
}

func TestPodsOfAThousandNodesEndAtALimitedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := &countingAPI{calls: map[int64]int{}}
		var session try
		for range 1000 {
			session.objects = append(session.objects, pod.NewObject(&host.Host{API: api}, kube.Credentials{}))
		}
		if err := session.end(t.Context()); err != nil {
			t.Fatal(err)
		}
		total := 0
		for _, n := range api.calls {
			total += n
			if n > 100 {
				t.Errorf("%d deletions in one second", n)
			}
		}
		if total != 1000 {
			t.Errorf("%d pods were deleted", total)
		}
	})
}
