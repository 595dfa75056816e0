// SPDX-License-Identifier: Apache-2.0

package pod_test

import (
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/diagnose/pod"
)

// Test pods have only a loopback here, so that the one that measures connects to itself.
func TestMeasure(t *testing.T) {
	w := newWorld(t)
	host := netip.MustParseAddr("127.0.0.77")
	servers, err := pod.ServeHost(t.Context(), host)
	if err != nil {
		t.Fatal(err)
	}
	toHost := connectivity.Load{Echo: netip.AddrPortFrom(host, connectivity.EchoPort), Discard: netip.AddrPortFrom(host, connectivity.DiscardPort)}
	fromPod := connectivity.Load{FromPod: true, Echo: netip.MustParseAddrPort("127.0.0.1:7"), Discard: netip.MustParseAddrPort("127.0.0.1:9")}
	got, err := pod.Measure(t.Context(), w.Host, "", []connectivity.Load{toHost, fromPod}, 100*time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range got {
		if s.Problem != "" || s.MTU < 1280 || s.BitsPerSecond < 1e6 || s.Latency <= 0 || s.Latency99 < s.Latency || s.Latency > 1 || s.RequestsPerSecond < 10 {
			t.Errorf("measured %+v", s)
		}
	}
	if w.left() != 0 {
		t.Error("the network of the test pod is left")
	}
	if err := servers.Close(); err != nil {
		t.Error(err)
	}
	if _, err := pod.Measure(t.Context(), w.Host, "", nil, time.Hour); err == nil || !strings.Contains(err.Error(), "up to 10s") {
		t.Errorf("measured for an hour: %v", err)
	}
}

func TestMeasureARoundTripThatOutlastsTheMeasurement(t *testing.T) {
	const delay = 100 * time.Millisecond
	echo := serve(t, func(conn net.Conn) {
		time.Sleep(delay)
		_, _ = io.Copy(conn, conn)
	})
	discard := serve(t, func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) })
	got, err := pod.Measure(t.Context(), nil, "", []connectivity.Load{{Echo: echo, Discard: discard}}, delay/10)
	if err != nil || got[0].Problem != "" || got[0].Latency == 0 || got[0].RequestsPerSecond == 0 {
		t.Errorf("measured %+v, %v", got, err)
	}
}

// serve returns the address of a TCP server on the loopback.
func serve(t *testing.T, handle func(net.Conn)) netip.AddrPort {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() {
				defer conn.Close()
				handle(conn)
			}()
		}
	}()
	return netip.MustParseAddrPort(l.Addr().String())
}
