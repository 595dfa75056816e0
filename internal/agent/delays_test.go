// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"net"
	"net/netip"
	"os"
	"testing"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/agent/protocol"
)

func TestDelays(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	member, h := netip.MustParseAddrPort(l.Addr().String()), &host.Host{Root: t.TempDir()}
	measure := func(what string, at netip.AddrPort, answers bool) {
		t.Helper()
		d, err := measureDelays(t.Context(), h, []protocol.Port{{Network: "tcp", At: at}})
		if err != nil || (d.RoundTrip > 0) != answers {
			t.Errorf("%s: %+v, %v", what, d, err)
		}
	}
	conn, err := net.Dial("tcp", member.String())
	if err != nil {
		t.Fatal(err)
	}
	if trip := openRoundTrip(member); trip <= 0 {
		t.Errorf("the kernel has measured %s for an open connection", trip)
	}
	measure("a member that is connected", member, true)
	if err := conn.Close(); err != nil {
		t.Fatal(err)
	}
	measure("a member that is not connected", member, true)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	measure("a host whose member does not run yet", member, true)
	measure("a host that is down", netip.MustParseAddrPort("255.255.255.255:2380"), false) // connect(2) refuses it
	if left, err := os.ReadDir(h.Root); err != nil || len(left) > 0 {
		t.Errorf("left on the host: %v, %v", left, err)
	}
}
