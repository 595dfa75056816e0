// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/steptest"
)

// muster is the operator's end of a session, with the bundle and CAs of a
// world.
type muster struct{ operator *steptest.Upstream }

func (m muster) Handle(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	switch r.Op {
	case protocol.OpBlob:
		blob, err := m.operator.Blob(ctx, r.Name)
		if err != nil {
			return err
		}
		defer blob.Close()
		return w.Bytes(blob)
	case protocol.OpSign:
		cert, err := m.operator.Sign(ctx, *r.Certificate, r.Data)
		return errors.Join(err, w.Value(protocol.Data{Data: cert}))
	case protocol.OpAuthority:
		cert, err := m.operator.Authority(ctx, pki.CA(r.Name))
		return errors.Join(err, w.Value(protocol.Data{Data: cert}))
	default:
		return errors.New("muster does not answer " + string(r.Op))
	}
}

// remote makes the host's operator the other end of a session; cut ends it.
func (h *testHost) remote() (cut func()) {
	h.T.Helper()
	a, b := net.Pipe()
	client, err := protocol.Client(a)
	if err != nil {
		h.T.Fatal(err)
	}
	server, err := protocol.Server(b)
	if err != nil {
		h.T.Fatal(err)
	}
	served := make(chan struct{})
	go func() { defer close(served); client.Serve(context.Background(), muster{h.Upstream}) }()
	h.T.Cleanup(func() { client.Close(); server.Close(); <-served })
	h.Host.Upstream = agent.Upstream{Session: server}
	return func() { a.Close(); b.Close() }
}

// Everything that a step asks its operator for goes over the session.
func TestUpstreamOverSession(t *testing.T) {
	h := newHost(t)
	h.remote()
	r := pki.Scheduler()
	ca := agent.PKIDir + "/ca.crt"
	h.mustApply(
		step.Install{Path: "/opt/muster/bin/app", Mode: 0o755, Blob: h.Upstream.AddBlob(strings.Repeat("program ", 100_000))},
		certstep.Trust{CA: pki.Kubernetes, Path: ca},
		certstep.Certificate{Request: r, CertPath: agent.PKIDir + "/" + r.CertFile(), KeyPath: agent.PKIDir + "/" + r.KeyFile(), CAPath: ca},
		certstep.Identity{Request: pki.Kubelet("w-1"), Server: "https://10.0.0.11:6443", CAPath: ca, Config: "/etc/kubernetes/kubelet.conf"},
	)
	if want := []string{r.Name, pki.Kubelet("w-1").Name}; !slices.Equal(h.Upstream.Signed, want) {
		t.Errorf("signed %v, want %v", h.Upstream.Signed, want)
	}
}

// A blob that breaks off at the operator's end, or whose session is gone, is
// an error that says so; the old program stays.
func TestUpstreamBreaksOff(t *testing.T) {
	h := newHost(t)
	cut := h.remote()
	h.Write("/opt/muster/bin/app", 0o755, "the old one")
	install := step.Install{Path: "/opt/muster/bin/app", Mode: 0o755, Blob: h.Upstream.AddBlob("the new one")}
	h.Upstream.CutBlob = 3
	if events, err := h.apply(install); err == nil || !strings.Contains(events[0].Cause, steptest.ErrCut.Error()) {
		t.Errorf("got %+v, %v", events, err)
	}
	cut()
	if events, err := h.apply(install); err == nil || !strings.Contains(events[0].Cause, "the connection ") {
		t.Errorf("got %+v, %v", events, err)
	}
	if got := h.Read("/opt/muster/bin/app"); got != "the old one" {
		t.Errorf("the program is %q", got)
	}
}
