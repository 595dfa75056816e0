// SPDX-License-Identifier: Apache-2.0

package service_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/step/steptest"
)

// dns answers queries for web.shop. with an address, and knows no other name.
func dns(t *testing.T) netip.AddrPort {
	t.Helper()
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort("127.0.0.1:0")))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	go func() {
		packet := make([]byte, 1500)
		for {
			n, from, err := conn.ReadFromUDPAddrPort(packet)
			if err != nil {
				return
			}
			var m dnsmessage.Message
			if m.Unpack(packet[:n]) != nil || len(m.Questions) != 1 {
				continue
			}
			q := m.Questions[0]
			m.Response, m.Additionals = true, nil
			if q.Name.String() != "web.shop." {
				m.RCode = dnsmessage.RCodeNameError
			} else if q.Type == dnsmessage.TypeA {
				m.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class}, Body: &dnsmessage.AResource{A: [4]byte{10, 96, 12, 7}}}}
			}
			if reply, err := m.Pack(); err == nil {
				_, _ = conn.WriteToUDPAddrPort(reply, from)
			}
		}
	}()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort()
}

// A host looks up the name, connects, and distinguishes a refusal from silence.
func TestProbe(t *testing.T) {
	w := steptest.New(t)
	server := dns(t) // also a port that receives datagrams
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	open := l.Addr().(*net.TCPAddr).AddrPort()
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := closed.Addr().(*net.TCPAddr).AddrPort()
	closed.Close()
	aims := service.Aims{DNS: server, Name: "web.shop.", Targets: []service.Target{
		{Network: "tcp", At: open}, {Network: "tcp", At: at}, {Network: "udp", At: server}, {Network: "udp", At: at},
	}}
	dial := (&net.Dialer{}).DialContext
	seen := service.Probe(t.Context(), w.Host, aims, dial, func(context.Context, string, string) (net.Conn, error) { return nil, context.DeadlineExceeded })
	if got := seen.Host; !slices.Equal(got.Addresses, []netip.Addr{netip.MustParseAddr("10.96.12.7")}) || got.NoName || got.Silent != "" ||
		!slices.Equal(got.Targets, []string{"", refused, "", refused}) {
		t.Errorf("from the host: %+v", got)
	}
	if got := seen.Pod; got == nil || got.Silent == "" || !slices.Equal(got.Targets, []string{noAnswer, noAnswer, noAnswer, noAnswer}) {
		t.Errorf("from a pod: %+v", got)
	}
	if !seen.Proxier.Other {
		t.Errorf("a host without muster-proxier: %+v", seen.Proxier)
	}
	aims.Name = "wbe.shop."
	if got := service.Probe(t.Context(), w.Host, aims, dial).Host; !got.NoName {
		t.Errorf("a name that does not exist: %+v", got)
	}
}

// The answers of muster-proxier are those of docs/components.md.
func TestProxierAnswers(t *testing.T) {
	w := steptest.New(t)
	w.Write("/etc/systemd/system/muster-proxier.service", 0o644, "[Service]\n")
	answer := func(http.ResponseWriter) {}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("service") != "shop/web" || r.FormValue("format") != "json" {
			t.Errorf("asked for %s", r.URL)
		}
		answer(w)
	}))
	defer server.Close()
	ask := func() service.Proxier { return service.ProxierAt(t.Context(), w.Host, server.URL, "shop/web") }
	if p := ask(); p.Finding == nil || p.Finding.Fault != "unit-down" {
		t.Errorf("stopped: %+v", p)
	}
	if err := w.Units.Restart(t.Context(), "muster-proxier.service"); err != nil {
		t.Fatal(err)
	}
	answer = func(w http.ResponseWriter) { http.Error(w, "no Service of this proxier has that", http.StatusNotFound) }
	if p := ask(); p.Finding != nil || p.Other || len(p.Frontends) != 0 {
		t.Errorf("a Service that it does not know: %+v", p)
	}
	answer = func(w http.ResponseWriter) {
		fmt.Fprint(w, `{"frontends": [{"frontend": "10.96.12.7:80/tcp", "service": "shop/web", "kind": "ClusterIP", "trafficPolicy": "Cluster",
			"endpoints": [{"address": "10.244.1.7:8080", "used": true, "kernelWeight": 1}, {"address": "10.244.1.8:8080", "used": true, "kernelWeight": null}]}]}`)
	}
	if p := ask(); len(p.Frontends) != 1 || p.Frontends[0].Kind != "ClusterIP" || p.Frontends[0].Endpoints[0].KernelWeight == nil || p.Frontends[0].Endpoints[1].KernelWeight != nil {
		t.Errorf("the explanation: %+v", p)
	}
	answer = func(w http.ResponseWriter) {
		http.Error(w, "read IPVS: operation not permitted", http.StatusServiceUnavailable)
	}
	if p := ask(); p.Finding == nil || p.Finding.Says != "muster-proxier cannot explain the Service: read IPVS: operation not permitted" {
		t.Errorf("an error: %+v", p.Finding)
	}
	server.Close()
	if p := ask(); p.Finding == nil || p.Finding.Says != "muster-proxier runs and does not answer: connection refused" {
		t.Errorf("no answer: %+v", p.Finding)
	}
}

// The ports that are open in a pod are those of any of its processes.
func TestOpenPorts(t *testing.T) {
	w := steptest.New(t)
	const uid = "0cd1a2b3-1111-2222-3333-444455556666"
	w.Write("/proc/7/cgroup", 0o444, "0::/system.slice/kubelet.service\n")
	w.Write("/proc/812/cgroup", 0o444, "0::/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod"+strings.ReplaceAll(uid, "-", "_")+".slice/cri-containerd-ab.scope\n")
	const head, tail = "  sl  local_address rem_address   st tx_queue rx_queue\n   0: ", " 00000000:00000000 00:00000000 00000000     0        0 1 1\n"
	w.Write("/proc/812/net/tcp", 0o444, head+"0100007F:1F90 00000000:0000 0A"+tail+"   1: 0100007F:1F91 0100007F:1F90 01"+tail)
	w.Write("/proc/812/net/tcp6", 0o444, head+"00000000000000000000000001000000:2382 00000000000000000000000000000000:0000 0A"+tail)
	w.Write("/proc/812/net/udp", 0o444, head+"00000000:0035 00000000:0000 07"+tail)
	got := service.Open(w.Host, []string{uid, "another"})
	want := []service.Socket{
		{Network: "udp", At: netip.MustParseAddrPort("0.0.0.0:53")}, {Network: "tcp", At: netip.MustParseAddrPort("127.0.0.1:8080")},
		{Network: "tcp", At: netip.MustParseAddrPort("[::1]:9090")},
	}
	if len(got) != 1 || !slices.Equal(got[uid], want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
