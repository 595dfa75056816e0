// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/apiuse"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/templates"
)

// sessions are both ends of a connection.
func (h *testHost) sessions() (muster, node *protocol.Session) {
	h.T.Helper()
	a, b := net.Pipe()
	node, err := protocol.Server(b)
	if err != nil {
		h.T.Fatal(err)
	}
	muster, err = protocol.Client(a)
	if err != nil {
		h.T.Fatal(err)
	}
	return muster, node
}

// dial drives the host's agent over a session, as muster does.
func (h *testHost) dial() *protocol.Session {
	h.T.Helper()
	muster, node := h.sessions()
	served := make(chan struct{})
	go func() {
		defer close(served)
		if err := h.agent.ServeFor(context.Background(), node, 5*time.Minute); err != nil {
			h.T.Error(err)
		}
	}()
	h.T.Cleanup(func() { muster.Close(); <-served })
	return muster
}

func TestCalls(t *testing.T) {
	h := newHost(t)
	s := h.dial()
	hello, err := protocol.Call[protocol.Hello](t.Context(), s, protocol.Request{Op: protocol.OpHello})
	if err != nil || hello != (protocol.Hello{Protocol: protocol.Version, Version: "v0", Root: os.Geteuid() == 0}) {
		t.Errorf("hello: %+v, %v", hello, err)
	}
	h.Write("/proc/sys/kernel/hostname", 0o644, "w-1\n")
	found, err := protocol.Call[facts.Facts](t.Context(), s, protocol.Request{Op: protocol.OpFacts})
	if err != nil || found.Hostname != "w-1" {
		t.Errorf("facts: %+v, %v", found, err)
	}
	var events []step.Event
	each := func(e step.Event) { events = append(events, e) }
	if err := protocol.Stream(t.Context(), s, protocol.Request{Op: protocol.OpApply, Steps: step.List{wrong}}, each); err != nil || len(events) != 2 {
		t.Errorf("apply: %+v, %v", events, err)
	}
	lines, err := protocol.Call[[]string](t.Context(), s, protocol.Request{Op: protocol.OpSnapshot})
	if err != nil || !strings.Contains(strings.Join(lines, "\n"), "file /etc/wrong -rw-r--r--") {
		t.Errorf("snapshot: %q, %v", lines, err)
	}
	if err := protocol.Stream(t.Context(), s, protocol.Request{Op: protocol.OpApply, Steps: leave.Steps()}, each); err != nil || h.Exists(wrong.Path) {
		t.Errorf("reset: %v", err)
	}
	if _, err := protocol.Call[protocol.Ack](t.Context(), s, protocol.Request{Op: "dance"}); err == nil || err.Error() != `no such call "dance"` {
		t.Errorf("unknown call: %v", err)
	}
}

// The answer joins the API server's metrics with its audit log.
func TestAPIUse(t *testing.T) {
	h := newHost(t)
	s := h.dial()
	ask := func() (apiuse.Report, error) {
		return protocol.Call[apiuse.Report](t.Context(), s, protocol.Request{Op: protocol.OpAPIUse, As: kube.Credentials{Server: "https://127.0.0.1:6443"}})
	}
	if _, err := ask(); err == nil || !strings.Contains(err.Error(), "read the API server's metrics: ") {
		t.Errorf("without an API server: %v", err)
	}
	h.API.Put("/metrics", `apiserver_requested_deprecated_apis{group="",removed_release="",resource="endpoints",subresource="",version="v1"} 1`)
	h.Write(templates.AuditLogPath, 0o600, `{"user":{"username":"alice"},"userAgent":"kubectl/v1.36.3 (linux)","objectRef":{"resource":"endpoints","apiVersion":"v1"},`+
		`"requestReceivedTimestamp":"2026-03-01T12:00:00.000000Z","annotations":{"k8s.io/deprecated":"true"}}`+"\n")
	got, err := ask()
	if err != nil || len(got.Uses) != 1 || len(got.Uses[0].Clients) != 1 || got.Uses[0].Clients[0].Program != "kubectl/v1.36.3" || !got.Since.Equal(h.Clock) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestLockNamesItsHolder(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run/lock")
	at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	first, err := agent.Acquire(path, "anna@desk", at)
	if err != nil {
		t.Fatal(err)
	}
	var held *agent.HeldError
	if _, err := agent.Acquire(path, "bert@train", at); !errors.As(err, &held) || !strings.HasPrefix(held.Holder, "anna@desk since 2026-03-01T12:00:00Z (muster-node, pid ") {
		t.Errorf("got %v", err)
	}
	if err := first.Release(); err != nil {
		t.Fatal(err)
	}
	second, err := agent.Acquire(path, "b", at)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := agent.Acquire(path, "c", at); !errors.As(err, &held) || !strings.HasPrefix(held.Holder, "b since ") || strings.Contains(held.Holder, "anna") {
		t.Errorf("got %v", err)
	}
	if err := second.Release(); err != nil {
		t.Fatal(err)
	}
}

func TestLockCall(t *testing.T) {
	h := newHost(t)
	s := h.dial()
	for range 2 { // the same session asks again
		if _, err := protocol.Call[protocol.Ack](t.Context(), s, protocol.Request{Op: protocol.OpLock, Operator: "anna"}); err != nil {
			t.Fatal(err)
		}
	}
	other := &testHost{World: h.World, kernel: h.kernel}
	other.open()
	again := other.dial()
	// A moment later the first session ends: the second has waited for it.
	time.AfterFunc(200*time.Millisecond, func() { s.Close() })
	if _, err := protocol.Call[protocol.Ack](t.Context(), again, protocol.Request{Op: protocol.OpLock, Operator: "bert"}); err != nil {
		t.Error(err)
	}
	if !strings.HasPrefix(h.Read("/run/muster/lock"), "bert since ") {
		t.Error(h.Read("/run/muster/lock"))
	}
}

func TestSign(t *testing.T) {
	h := newHost(t)
	ca := certstep.Authority{CA: pki.Kubernetes, CertPath: agent.PKIDir + "/ca.crt", KeyPath: agent.PKIDir + "/ca.key"}
	h.mustApply(ca)
	s := h.dial()
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	r := pki.Scheduler()
	csr, err := pki.CSR(key, r)
	if err != nil {
		t.Fatal(err)
	}
	sign := func(r *pki.Request, csr []byte) ([]byte, error) {
		got, err := protocol.Call[protocol.Data](t.Context(), s, protocol.Request{Op: protocol.OpSign, Certificate: r, Data: csr})
		return got.Data, err
	}
	cert, err := sign(&r, csr)
	if err != nil {
		t.Fatal(err)
	}
	text, err := pki.EncodeKey(key)
	if err != nil {
		t.Fatal(err)
	}
	authority, err := protocol.Call[protocol.Data](t.Context(), s, protocol.Request{Op: protocol.OpAuthority, Name: "kubernetes"})
	if err != nil {
		t.Fatal(err)
	}
	if err := pki.Matches(cert, text, authority.Data, r, h.Clock); err != nil {
		t.Error(err)
	}
	stranger, other, more := r, r, pki.ControllerManager()
	stranger.CA, other.CA = "../../shadow", pki.Etcd
	for _, c := range []struct {
		request *pki.Request
		csr     []byte
		want    string
	}{
		{nil, csr, "sign: no request"},
		{&stranger, csr, `no CA has the name "../../shadow"`},
		{&other, csr, "read the etcd CA: "},
		{&more, csr, `asks for common name "system:kube-scheduler"`},
		{&r, []byte("x"), "no PEM block"},
	} {
		if cert, err := sign(c.request, c.csr); err == nil || !strings.Contains(err.Error(), c.want) || cert != nil {
			t.Errorf("got %s, %v; want %q", cert, err, c.want)
		}
	}
}
