// SPDX-License-Identifier: Apache-2.0

package hostconn_test

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/protocol"
)

func TestDropsPods(t *testing.T) {
	hosts, both := []bool{false}, []bool{true, false}
	for name, c := range map[string]struct {
		arrive          []bool // Arrival.Pods
		routed, refuses bool
		dropped         bool
	}{
		"both kinds arrive":    {arrive: both},
		"only the hosts' kind": {arrive: hosts, dropped: true},
		"neither":              {},
		"a router":             {arrive: hosts, routed: true},
		"no packet socket":     {refuses: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t)
			wire := make(chan protocol.Arrival, 2)
			f.machines["w-1"].intercept = func(ctx context.Context, r protocol.Request, w *protocol.Writer, agent protocol.Handler) error {
				if r.Op != protocol.OpCapture {
					return agent.Handle(ctx, r, w)
				}
				if c.refuses {
					return errors.New("address family not supported by protocol")
				}
				for a := (protocol.Arrival{}); w.Event(a) == nil; {
					select {
					case a = <-wire:
					case <-ctx.Done():
						return nil
					}
				}
				return nil
			}
			f.machines["cp-1"].intercept = func(ctx context.Context, r protocol.Request, w *protocol.Writer, agent protocol.Handler) error {
				if r.Op != protocol.OpProbe {
					return agent.Handle(ctx, r, w)
				}
				p := r.Probes[0]
				if len(r.Probes) != 1 || p.To.String() != "198.18.0.1:8472" || p.FromPod.String() != "10.244.255.253" || p.ToPod.String() != "10.244.255.254" {
					t.Errorf("probes: %+v", r.Probes)
				}
				for _, pods := range c.arrive {
					wire <- protocol.Arrival{ID: p.ID, Pods: pods}
				}
				if c.routed {
					return w.Value([]uint32{99})
				}
				return w.Value([]uint32{p.ID})
			}
			ways := []facts.Way{{From: "cp-1", To: "w-1", Port: 8472, Network: "udp"}}
			got, err := f.DropsPods(t.Context(), ways, []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00::/56")})
			if err != nil || slices.Equal(got, ways) != c.dropped || !c.dropped && len(got) > 0 {
				t.Errorf("%+v, %v", got, err)
			}
		})
	}
}
