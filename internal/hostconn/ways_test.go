// SPDX-License-Identifier: Apache-2.0

package hostconn_test

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/hostconn"
)

// nearby gives the hosts addresses of this machine that no other test uses.
func (f *fleet) nearby() {
	for i := range f.Inventory.Hosts {
		f.Inventory.Hosts[i].Address = netip.AddrFrom4([4]byte{127, 90, byte(os.Getpid()), byte(i + 1)})
	}
}

// Below the ports that the kernel gives to others.
const tcpPort, udpPort, otherPort = 21250, 21472, 21251

func TestBlocked(t *testing.T) {
	f := newFleet(t)
	f.nearby()
	way := func(from, to, network string, port int) facts.Way {
		return facts.Way{From: from, To: to, Network: network, Port: port, For: "x"}
	}
	// w-2 belongs to a cluster: a program of its own listens, and one does not.
	own, err := net.Listen("tcp", netip.AddrPortFrom(f.Inventory.Hosts[2].Address, tcpPort).String())
	if err != nil {
		t.Fatal(err)
	}
	defer own.Close()
	ways := []facts.Way{
		way("cp-1", "w-1", "tcp", tcpPort), way("cp-1", "w-1", "udp", udpPort), way("w-1", "cp-1", "tcp", tcpPort), way("w-2", "cp-1", "udp", udpPort),
		way("cp-1", "w-2", "tcp", tcpPort), way("cp-1", "w-2", "tcp", otherPort), way("cp-1", "w-2", "udp", udpPort),
	}
	blocked, err := f.Blocked(t.Context(), ways, func(host string) bool { return host == "w-2" })
	if err != nil || len(blocked) > 0 {
		t.Errorf("blocked %+v, %v", blocked, err)
	}
	// The hosts stop listening.
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		conn, err := net.Dial("tcp", netip.AddrPortFrom(f.Inventory.Hosts[1].Address, tcpPort).String())
		if err != nil {
			break
		}
		conn.Close()
		if time.Now().After(deadline) {
			t.Fatal("w-1 still listens")
		}
	}
	f.machines["w-1"].Server.Close()
	if _, err := f.another(t, f.Inventory, f.Bundle).Blocked(t.Context(), ways, func(string) bool { return false }); err == nil || !strings.Contains(err.Error(), "w-1: ") {
		t.Errorf("a host that is gone: %v", err)
	}
}

// A host that needs other programs than the bundle has is refused before an upload.
func TestOtherArchitecture(t *testing.T) {
	f := newFleet(t)
	f.machines["w-1"].nodeSum, f.machines["w-1"].processor = "", "riscv64"
	f.machines["w-2"].processor = "riscv64" // has this muster-node, so it can run it
	err := f.Reach(t.Context(), []string{"cp-1", "w-1", "w-2"})
	if err == nil || !strings.HasPrefix(err.Error(), "w-1: its processor is riscv64") || strings.Contains(err.Error(), "w-2") {
		t.Errorf("%v", err)
	}
	for _, line := range f.machines["w-1"].Commands() {
		if line != "uname -m" && !strings.Contains(line, " muster-sum ") {
			t.Errorf("w-1 was asked for %q", line)
		}
	}
}

func TestArchitectures(t *testing.T) {
	f := newFleet(t)
	f.Bundle = nil
	f.machines["cp-1"].processor, f.machines["w-1"].processor, f.machines["w-2"].processor = "aarch64", "aarch64", "riscv64"
	got, err := f.Architectures(t.Context())
	if !slices.Equal(got, []string{"arm64"}) || err == nil || !strings.Contains(err.Error(), "w-2") {
		t.Errorf("%q, %v", got, err)
	}
}

// A host gets the muster-node for its own architecture. These machines take no files, so what
// was sent shows which one it is.
func TestNodeOfTheArchitecture(t *testing.T) {
	f := newFleet(t)
	for host, c := range map[string]struct{ machine, artifact string }{"w-1": {"aarch64", "muster-node-arm64"}, "w-2": {"x86_64", "muster-node"}} {
		f.machines[host].nodeSum, f.machines[host].processor = "", c.machine
		a, err := f.Bundle.Lookup(c.artifact)
		if err != nil {
			t.Fatal(err)
		}
		before := f.Sent()
		if _, err := f.Host(t.Context(), host); err == nil || !strings.Contains(err.Error(), "install muster-node: ") {
			t.Errorf("%s: %v", host, err)
		}
		if sent := f.Sent() - before; sent != a.Files[0].Size {
			t.Errorf("%s: %d bytes, want the %d of %s", host, sent, a.Files[0].Size, c.artifact)
		}
	}
}

func TestAhead(t *testing.T) {
	asked := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	answered := asked.Add(10 * time.Second) // a busy host
	for host, want := range map[time.Duration]time.Duration{
		0: 0, 10 * time.Second: 0, 5 * time.Second: 0, -time.Minute: -time.Minute, time.Minute: 50 * time.Second,
	} {
		if got := hostconn.Ahead(asked.Add(host), asked, answered); got != want {
			t.Errorf("%s: got %s, want %s", host, got, want)
		}
	}
}
