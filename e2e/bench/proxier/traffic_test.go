// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/internal/testutil/golden"
)

// withLoad runs f as the client of a site in which no proxy has written rules.
func withLoad(t *testing.T, f func(*site, *load) error) error {
	t.Helper()
	r, err := newRing()
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) {
		t.Skipf("needs io_uring: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	s, err := newSite(direct)
	if errors.Is(err, unix.EPERM) || errors.Is(err, unix.EOPNOTSUPP) {
		t.Skipf("needs root, and veth and bridge devices: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	l, err := newLoad(r, s)
	if err != nil {
		t.Fatal(err)
	}
	return inside(s.client, func() error { return f(s, l) })
}

func TestLoadReachesEndpoint(t *testing.T) {
	const rounds = 3
	var got samples
	err := withLoad(t, func(s *site, l *load) error {
		for range rounds {
			if err := errors.Join(s.nextSource(), l.connect(&got), l.connectSingly(&got), l.stream(&got)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(got.connection) != rounds || len(got.block) != rounds || len(got.single) != rounds*singles {
		t.Errorf("%d rates, %d blocks and %d single connections", len(got.connection), len(got.block), len(got.single))
	}
	if r := got.summary(); r.Connection[0] <= 0 || r.Block[0] <= 0 || r.P99 <= 0 {
		t.Errorf("%+v", r)
	}
}

func TestRefusedConnectionIsAnError(t *testing.T) {
	err := withLoad(t, func(s *site, l *load) error {
		return errors.Join(unix.Shutdown(s.listener, unix.SHUT_RD), l.connect(&samples{}))
	})
	if !errors.Is(err, unix.ECONNREFUSED) {
		t.Errorf("got %v", err)
	}
}

func TestPercentile(t *testing.T) {
	var s samples
	for i := range time.Duration(1000) {
		s.single = append(s.single, 999-i)
	}
	if got := s.summary().P99; got != 990 {
		t.Errorf("got %d, want 990", got)
	}
}

func TestTrafficSection(t *testing.T) {
	const micro = time.Microsecond
	runs := trafficRuns{}
	for _, drift := range []time.Duration{100, 110, 95} {
		for who, r := range map[contender]struct{ Connection, P99, Block time.Duration }{
			muster:   {Connection: 50 * micro, P99: 100 * micro, Block: 1000 * micro},
			kubeNFT:  {Connection: 40 * micro, P99: 200 * micro, Block: 1000 * micro},
			kubeIPVS: {Connection: 100 * micro, P99: 125 * micro, Block: 2000 * micro},
			direct:   {Connection: 25 * micro, P99: 50 * micro, Block: 500 * micro},
		} {
			runs[who] = append(runs[who], trafficRun{Connection: []time.Duration{r.Connection * drift / 100}, Block: []time.Duration{r.Block}, P99: r.P99})
		}
	}
	out, err := runs.render(document.Place{Cores: 2, Model: "Example CPU", Kernel: "6.12.0", Load: "0.10, 0.20, 0.30", Commit: "0123456789ab"})
	if err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "traffic.golden", out)
	var peers []string
	for _, h := range runs.headlines() {
		peers = append(peers, h.Peer)
	}
	if want := []string{"kube-proxy, nftables", "kube-proxy, ipvs", "kube-proxy, nftables"}; !slices.Equal(peers, want) {
		t.Errorf("headlines are beside %q, want %q", peers, want)
	}
}
