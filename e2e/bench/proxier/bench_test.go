// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mdlayher/netlink"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/internal/testutil/golden"
)

func TestParseArguments(t *testing.T) {
	o, err := parse([]string{"-sizes", "2,10000", "-bound", "1m"}, io.Discard)
	if err != nil || !slices.Equal(o.sizes, []int{2, 10000}) || o.bound != time.Minute || o.runs != 3 {
		t.Errorf("%+v, %v", o, err)
	}
	for _, args := range [][]string{{"-sizes", "1"}, {"-sizes", ""}, {"-sizes", "10,many"}, {"-sizes", "90000"}, {"-only", "all"}, {"more"}, {"-unknown"}} {
		if _, err := parse(args, io.Discard); err == nil {
			t.Errorf("%q is accepted", args)
		}
	}
}

func TestAwait(t *testing.T) {
	const look = 250 * time.Microsecond
	asked := 0
	took, err := await(t.Context(), time.Now(), func() (bool, error) { time.Sleep(look); asked++; return asked == 5, nil })
	if err != nil || asked != 5 || took < 5*look {
		t.Errorf("asked %d times in %s, %v", asked, took, err)
	}
	broken := errors.New("broken")
	if _, err := await(t.Context(), time.Now(), func() (bool, error) { return false, broken }); !errors.Is(err, broken) {
		t.Errorf("got %v", err)
	}
	begun := time.Now()
	ctx, cancel := context.WithTimeoutCause(t.Context(), 5*time.Millisecond, errOver)
	defer cancel()
	if took, err := await(ctx, begun, func() (bool, error) { return false, nil }); !errors.Is(err, errOver) || took < 5*time.Millisecond {
		t.Errorf("%s, %v", took, err)
	}
}

func TestDecodeDest(t *testing.T) {
	e := netlink.NewAttributeEncoder()
	e.Nested(attrDest, func(e *netlink.AttributeEncoder) error {
		e.Bytes(destAddr, append([]byte{10, 128, 0, 7}, make([]byte, 12)...))
		e.Bytes(destPort, []byte{0x1f, 0x90})
		e.Uint32(destWeight, 1)
		return nil
	})
	data, err := e.Encode()
	if err != nil {
		t.Fatal(err)
	}
	addr, weight, err := decodeDest(data)
	if want := netip.MustParseAddrPort("10.128.0.7:8080"); addr != want || weight != 1 || err != nil {
		t.Errorf("%s weight %d, %v, want %s", addr, weight, err, want)
	}
}

func TestTailKeepsTheEnd(t *testing.T) {
	var all tail
	for i := range 10_000 {
		fmt.Fprintln(&all, i)
	}
	if got := all.String(); len(got) > tailSize || !strings.HasSuffix(got, "\n9998\n9999") {
		t.Errorf("%q", got)
	}
}

func TestSection(t *testing.T) {
	where := document.Place{Cores: 2, Model: "Example CPU", Kernel: "6.12.0", Load: "0.10, 0.20, 0.30", Commit: "0123456789ab"}
	run := func(who contender, services int, n time.Duration) result {
		return result{
			Contender: who, Services: services, Cold: n * time.Second, Changes: []time.Duration{n * 3e6, n * 2e6, n * 9e6}, RollingCPU: n * 10e6,
			RestCPU: n * 10e6, PeakRSS: uint64(n) * 30e6, PeakMemory: uint64(n) * 12e6,
		}
	}
	out, err := render(where, options{sizes: []int{100, 10_000}, runs: 3}, []result{
		run(muster, 100, 9), run(muster, 100, 1), run(muster, 100, 2), run(kubeNFT, 100, 5), run(muster, 10_000, 4),
	})
	if err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "section.golden", out)
}
