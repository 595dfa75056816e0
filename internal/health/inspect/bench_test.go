// SPDX-License-Identifier: Apache-2.0

package inspect_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/inventory"
)

// benched are hosts that measure the number of their loads.
type benched struct {
	*reaching
	ended  []string
	broken error
	asked  []string // clients and their loads
}

func (b *benched) ServeHost(_ context.Context, host string, at netip.Addr) error {
	b.asked = append(b.asked, fmt.Sprintf("%s serves at %s", host, at))
	return nil
}

func (b *benched) Measure(_ context.Context, host string, reserved connectivity.Reservation, loads []connectivity.Load, _ time.Duration) ([]connectivity.Speed, error) {
	b.used = append(b.used, reserved)
	for _, l := range loads {
		b.asked = append(b.asked, strings.TrimSpace(fmt.Sprintf("%s %t %s %s %s", host, l.FromPod, l.Echo, l.Discard, l.Name)))
	}
	return make([]connectivity.Speed, len(loads)), b.broken
}

func (b *benched) EndPod(ctx context.Context, host string) error {
	b.ended = append(b.ended, host)
	return b.reaching.EndPod(ctx, host)
}

func TestBench(t *testing.T) {
	inv, err := inventory.Parse(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	b := &benched{reaching: &reaching{pods: map[string]bool{}}}
	got, err := inspect.BenchNetwork(t.Context(), inv, b, nil, time.Second, false)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"w-2 serves at 192.0.2.3",
		"w-1 false 192.0.2.3:7 192.0.2.3:9",
		"w-1 true 10.244.0.7:7 10.244.0.7:9",
		"w-1 true 10.96.0.77:7 10.96.0.77:9",
		"w-1 true 10.244.0.7:7 10.244.0.7:9 headless.kube-system.svc.cluster.local.",
		"w-1 false 192.0.2.3:30123 192.0.2.3:30124",
		"w-2 true 10.244.0.7:7 10.244.0.7:9",
	}
	if !slices.Equal(b.asked, want) {
		t.Errorf("the hosts were asked for\n%s\nnot\n%s", strings.Join(b.asked, "\n"), strings.Join(want, "\n"))
	}
	if got.From != "w-1" || got.To != "w-2" || len(got.Paths) != 6 || !slices.Equal(b.ended, []string{"cp-1", "w-2"}) {
		t.Errorf("measured %+v, and ended what was created on %v", got, b.ended)
	}
	if got, err = inspect.BenchNetwork(t.Context(), inv, b, []string{"cp-1", "cp-1"}, time.Second, false); err != nil || len(got.Paths) != 4 {
		t.Errorf("within one node: %+v, %v", got, err)
	}
	if _, err := inspect.BenchNetwork(t.Context(), inv, b, []string{"cp-1", "w-9"}, time.Second, false); err == nil {
		t.Error("measured to an unknown node")
	}
	b.broken, b.ended = errors.New("no pod starts here"), nil
	if _, err := inspect.BenchNetwork(t.Context(), inv, b, nil, time.Second, false); err == nil || len(b.ended) != 2 {
		t.Errorf("after a failure, %v is ended, and the error is %v", b.ended, err)
	}
}

const file = `apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
api: {endpoint: "192.0.2.1:6443"}
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}
- {name: w-1, address: 192.0.2.2, roles: [worker]}
- {name: w-2, address: 192.0.2.3, roles: [worker]}
`
