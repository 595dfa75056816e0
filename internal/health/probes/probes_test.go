// SPDX-License-Identifier: Apache-2.0

package probes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/templates"
)

func TestEachServiceHasAProbe(t *testing.T) {
	want := slices.Sorted(slices.Values(units.Units(units.All())))
	if got := slices.Sorted(maps.Keys(jobs)); !slices.Equal(got, want) {
		t.Errorf("there are probes for\n%q, and the services are\n%q", got, want)
	}
}

func hostWith(t *testing.T, files map[string]string) *host.Host {
	h := &host.Host{Root: t.TempDir()}
	for name, text := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(h.Path(name)), 0o755), os.WriteFile(h.Path(name), []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	return h
}

func TestConntrack(t *testing.T) {
	for count, full := range map[string]bool{"899\n": false, "940\n": true} {
		h := hostWith(t, map[string]string{"/proc/sys/net/netfilter/nf_conntrack_count": count, "/proc/sys/net/netfilter/nf_conntrack_max": "1000\n"})
		if f := conntrack(h); (f != nil) != full {
			t.Errorf("%q of 1000: %v", count, f)
		}
	}
}

func TestCoreDNSWithFormerNameServers(t *testing.T) {
	for _, c := range []struct {
		server, forward string
		outdated        bool
	}{{"192.0.2.1", "/etc/resolv.conf", false}, {"192.0.2.2", "/etc/resolv.conf", true}, {"192.0.2.2", "192.0.2.9", false}} {
		h := hostWith(t, map[string]string{
			templates.KubeletConfigPath:                     "resolvConf: /etc/resolv.conf\n",
			"/etc/resolv.conf":                              "nameserver " + c.server,
			"/var/log/pods/kube-system_coredns-a_1-2/0.log": "",
			"/sys/fs/cgroup/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod1_2.slice/a.scope/cgroup.procs": "7\n",
			"/proc/7/root/etc/resolv.conf":      "nameserver 192.0.2.1\n",
			"/proc/7/root/etc/coredns/Corefile": "forward . " + c.forward,
		})
		if f := upstream(h); (f != nil) != c.outdated {
			t.Errorf("%+v: %v", c, f)
		}
	}
}

// deaf is a host on which no connection is answered, and journalctl takes a second.
type deaf struct {
	host.Network
	host.Units
}

func (deaf) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (deaf) State(context.Context, string) (host.UnitState, error) {
	return host.UnitState{Active: true}, nil
}

func (deaf) Run(context.Context, io.Reader, ...string) ([]byte, error) {
	time.Sleep(time.Second)
	return nil, nil
}

func (deaf) Call(ctx context.Context, _ kube.Credentials, _ kube.Call) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestASlowLogLeavesTimeToFindABlockedPort(t *testing.T) {
	h := hostWith(t, map[string]string{templates.UnitDir + "/" + templates.APIServerService: ""})
	h.Network, h.Units, h.Exec, h.API, h.Now = deaf{}, deaf{}, deaf{}, deaf{}, time.Now
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		if f := Run(ctx, h)[templates.APIServerService]; f == nil || f.Fault != fault.PortBlocked {
			t.Errorf("found %+v", f)
		}
	})
}

// stalling is a network before whose connections this process gets no CPU time for longer than dialTime.
type stalling struct{ host.Network }

func (s stalling) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	stop := fmt.Sprintf("kill -STOP $PPID; sleep %f; kill -CONT $PPID", dialTime.Seconds()*1.1)
	if err := exec.Command("sh", "-c", stop).Run(); err != nil {
		return nil, err
	}
	return s.Network.Dial(ctx, network, address)
}

func TestAStalledHostHasNoBlockedPort(t *testing.T) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	h := &host.Host{}
	h.Network = stalling{h.Net()}
	port := units.Port{Network: "tcp", Number: int(netip.MustParseAddrPort(listener.Addr().String()).Port())}
	if f := blocked(t.Context(), h, units.Service{Unit: "a.service", Ports: []units.Port{port}}); f != nil {
		t.Errorf("found %+v", f)
	}
}
