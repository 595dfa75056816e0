// SPDX-License-Identifier: Apache-2.0

package hostconn_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/templates"
)

// badSource makes cp-1 claim all offers, and answer requests for them with serve.
func (s *swarm) badSource(t *testing.T, serve http.HandlerFunc) {
	t.Helper()
	l, err := net.Listen("tcp", netip.AddrPortFrom(s.Inventory.Hosts[0].Address, templates.SharePort).String())
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: serve, ErrorLog: log.New(io.Discard, "", 0)}}
	server.StartTLS()
	t.Cleanup(server.Close)
	key := sha256.Sum256(server.Certificate().RawSubjectPublicKeyInfo)
	if serve == nil {
		key[0]++ // another machine has its address
	}
	s.intercept("cp-1", func(ctx context.Context, r protocol.Request, w *protocol.Writer, agent protocol.Handler) error {
		if r.Op == protocol.OpGrant {
			return w.Value(protocol.Ack{})
		}
		if r.Op != protocol.OpShare {
			return agent.Handle(ctx, r, w)
		}
		state := protocol.Sharing{Key: key[:]}
		for _, o := range r.Offers {
			state.Has = append(state.Has, o.Blob)
		}
		return w.Event(state)
	})
}

// join runs the plan on the workers while cp-1 is connected, and checks that a fault has all texts.
func (s *swarm) join(t *testing.T, fault ...string) {
	t.Helper()
	if err := s.Reach(t.Context(), s.names); err != nil {
		t.Fatal(err)
	}
	s.run(t, s.names[1:])
	s.reported(t, fault...)
}

func (s *swarm) reported(t *testing.T, texts ...string) {
	t.Helper()
	faults := s.Transfers().Faults
	if !slices.ContainsFunc(faults, func(f string) bool {
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(f, text) })
	}) || s.logged.Load() == 0 {
		t.Errorf("no fault with %q, or none logged: %q", texts, faults)
	}
}

func drip(w http.ResponseWriter, r *http.Request) {
	for r.Context().Err() == nil {
		_, _ = w.Write([]byte("x"))
		_ = http.NewResponseController(w).Flush()
		time.Sleep(20 * time.Millisecond)
	}
}

func TestBadSource(t *testing.T) {
	for name, c := range map[string]struct {
		serve      http.HandlerFunc
		timeout    time.Duration
		blob, node string // the faults, for runc and for muster-node
	}{
		"lies": {func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "#!/bin/sh") }, time.Minute, "differs from its SHA-256", "differs from its SHA-256"},
		"sends other content": {func(w http.ResponseWriter, _ *http.Request) {
			blob, _ := protocol.Compressed(strings.NewReader(strings.Repeat("x", 50_000)))
			_, _ = io.Copy(w, blob)
		}, time.Minute, "differs from its SHA-256", ""},
		"never ends": {func(w http.ResponseWriter, _ *http.Request) {
			for err := error(nil); err == nil; {
				_, err = w.Write(make([]byte, 32<<10))
			}
		}, time.Minute, "more than the size", "did not get"},
		"stalls":  {func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, time.Second, "has sent nothing", "did not get"},
		"is slow": {drip, time.Second, "less than 1.0 MiB/s", "did not get"},
		"dies": {func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(make([]byte, 10_000))
			panic(http.ErrAbortHandler)
		}, time.Minute, "EOF", "curl"},
		"redirects":   {http.RedirectHandler("https://127.0.0.1:1/", http.StatusFound).ServeHTTP, time.Minute, "status 302", ""},
		"is replaced": {nil, time.Minute, "another key", "pinned public key"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSwarm(t, 4)
			s.PeerTimeout = c.timeout
			s.badSource(t, c.serve)
			if c.node != "" {
				s.bare(t, s.names[1:])
				defer s.reported(t, "muster-node from cp-1", c.node)
			}
			s.join(t, "runc from cp-1", c.blob)
			// With a short timeout, good hosts of a busy computer fail too.
			if got := s.Transfers(); c.timeout == time.Minute && got.Sent-got.Node > 2*(s.file(t, "runc").BlobSize+s.file(t, "pause").BlobSize) {
				t.Errorf("%+v: more than two copies", got)
			}
		})
	}
}

func TestHostFailsACall(t *testing.T) {
	hang := func(ctx context.Context, _ *protocol.Writer) error { <-ctx.Done(); return nil }
	for name, c := range map[string]struct {
		host   string
		op     protocol.Op
		answer func(context.Context, *protocol.Writer) error
		fault  string
	}{
		"the source hangs":    {"cp-1", protocol.OpGrant, hang, "runc from cp-1, and uses another source: no answer"},
		"the source has died": {"cp-1", protocol.OpGrant, func(context.Context, *protocol.Writer) error { return errors.New("a\nb") }, "source: a b"},
		"a host refuses":      {"w-1", protocol.OpShare, func(context.Context, *protocol.Writer) error { return errors.New("no") }, "w-1 cannot serve"},
		"a receiver accuses": {"w-1", protocol.OpFetch, func(_ context.Context, w *protocol.Writer) error {
			return w.Value(protocol.Fetched{Bytes: 1 << 60, Cause: strings.Repeat("a lie ", 10_000)})
		}, "a lie"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSwarm(t, 4)
			s.PeerTimeout = 2 * time.Second
			s.machines["cp-1"].put(t, runcPath, s.content["runc"])
			s.intercept(c.host, func(ctx context.Context, r protocol.Request, w *protocol.Writer, agent protocol.Handler) error {
				if r.Op == c.op {
					return c.answer(ctx, w)
				}
				return agent.Handle(ctx, r, w)
			})
			s.join(t, c.fault)
			if got := s.Transfers(); got.Shared > 2<<20 || len(strings.Join(got.Faults, "")) > 300*len(got.Faults) {
				t.Errorf("what a host reports is not limited: %.1000v", got)
			}
		})
	}
}

// The others have their blobs while a host that got its turn first never fetches them.
func TestStuckReceiverDelaysNoOther(t *testing.T) {
	s := newSwarm(t, 6)
	stuck, release := make(chan bool, 10), make(chan bool)
	s.intercept("cp-1", func(ctx context.Context, r protocol.Request, w *protocol.Writer, agent protocol.Handler) error {
		if r.Op == protocol.OpFetch {
			stuck <- true
			<-release
		}
		return agent.Handle(ctx, r, w)
	})
	defer s.Share(t.Context(), s.plan(t, s.names))()
	install := s.plan(t, s.names).Tasks[0].Steps[0]
	done := make(chan bool)
	go func() {
		defer close(done)
		s.apply(t, "cp-1", install)
	}()
	<-stuck
	for _, name := range s.names[1:] {
		s.apply(t, name, install)
	}
	if got := s.Transfers(); got.Sent != s.file(t, "runc").BlobSize || got.Faults != nil {
		t.Errorf("%+v, want one copy", got)
	}
	close(release)
	<-done
}

func TestFullDiskKeepsNoBlobs(t *testing.T) {
	s := newSwarm(t, 4)
	s.machines["w-1"].full = true
	s.join(t, "w-1 gets", "/opt has too little space")
	if got, one := s.Transfers(), s.file(t, "runc").BlobSize+s.file(t, "pause").BlobSize; got.Sent > 3*one || len(got.Faults) != 1 {
		t.Errorf("%+v: a copy has %d bytes", got, one)
	}
}

func TestHostsWithoutCurlShareTheRest(t *testing.T) {
	s := newSwarm(t, 3)
	s.bare(t, s.names[1:])
	for _, m := range s.machines {
		m.noCurl = true
	}
	s.join(t, "muster-node from this computer", "curl is not installed")
	if got := s.Transfers(); got.Node != 3*s.file(t, "muster-node").Size || got.Shared == 0 {
		t.Errorf("%+v", got)
	}
}

func TestPortIsTaken(t *testing.T) {
	s := newSwarm(t, 3)
	l, err := net.Listen("tcp", netip.AddrPortFrom(s.Inventory.Hosts[1].Address, templates.SharePort).String())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s.join(t, "w-1 cannot serve", "address already in use")
}

func TestFirewallBetweenAllHosts(t *testing.T) {
	s := newSwarm(t, 24)
	for _, name := range s.names {
		s.intercept(name, func(ctx context.Context, r protocol.Request, w *protocol.Writer, agent protocol.Handler) error {
			if r.Op == protocol.OpShare {
				r.Ports[0].At = netip.AddrPortFrom(r.Ports[0].At.Addr(), 0)
			}
			return agent.Handle(ctx, r, w)
		})
	}
	s.join(t, "connection refused")
	// Five faults, that there are more, and what to do.
	if got := s.Transfers(); got.Shared != 0 || s.logged.Load() > 7 || len(got.Faults) >= 2*24 {
		t.Errorf("%d lines logged of %+v", s.logged.Load(), got)
	}
}

// On a slow link a grant reaches a seed only after the data of its next blob.
func TestSeedOnASlowLinkStaysASource(t *testing.T) {
	s := newSwarm(t, 1)
	s.PeerTimeout = time.Second
	seeding, granted := make(chan bool), make(chan bool)
	s.intercept("cp-1", func(ctx context.Context, r protocol.Request, w *protocol.Writer, agent protocol.Handler) error {
		if r.Op == protocol.OpFetch && r.Fetch.Content == "" {
			close(seeding)
			<-granted
		}
		if r.Op == protocol.OpGrant {
			time.Sleep(2 * s.PeerTimeout)
			close(granted)
		}
		return agent.Handle(ctx, r, w)
	})
	p := s.plan(t, s.names)
	defer s.Share(t.Context(), p)()
	s.apply(t, "cp-1", p.Tasks[0].Steps[0])
	var second sync.WaitGroup
	defer second.Wait()
	second.Go(func() { s.apply(t, "cp-1", p.Tasks[1].Steps[0]) })
	<-seeding
	s.apply(t, "w-1", p.Tasks[0].Steps[0])
	if faults := s.Transfers().Faults; strings.Contains(strings.Join(faults, ""), "call grant") {
		t.Error(faults)
	}
}
