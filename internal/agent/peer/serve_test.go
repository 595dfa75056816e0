// SPDX-License-Identifier: Apache-2.0

package peer

import (
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
)

func shareAt(t *testing.T, address string) *share {
	t.Helper()
	id, err := newIdentity()
	if err != nil {
		t.Fatal(err)
	}
	s := &share{identity: id, address: netip.MustParseAddr(address), blobs: map[string]held{}, grants: map[netip.Addr]*grant{}}
	t.Cleanup(s.close)
	return s
}

// source serves the blobs one and two, whose content is their name.
func source(t *testing.T) (*share, netip.AddrPort) {
	t.Helper()
	s := shareAt(t, "127.0.0.2")
	for _, blob := range []string{"one", "two"} {
		f, err := os.Create(filepath.Join(t.TempDir(), blob))
		if err == nil {
			_, err = f.WriteString(blob)
		}
		if err != nil || s.keep(blob, held{file: f, size: 3}) != nil {
			t.Fatal(err)
		}
	}
	free, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Fatal(err)
	}
	at := netip.MustParseAddrPort(free.Addr().String())
	free.Close()
	if err := s.listen(t.Context(), at); err != nil {
		t.Fatal(err)
	}
	return s, at
}

func TestGrantIsForOneBlobAndReceiverOnce(t *testing.T) {
	s, at := source(t)
	receiver := shareAt(t, "127.0.0.3")
	get := func(from *share, blob, token string) string {
		body, err := from.request(t.Context(), protocol.Fetch{Blob: blob, Source: at, Key: s.key, Token: token, Timeout: time.Minute})
		if err != nil {
			return "error: " + err.Error()
		}
		defer body.Close()
		data, _ := io.ReadAll(body)
		return string(data)
	}
	allow := func() {
		if err := s.grant(protocol.Grant{Blob: "one", Receiver: receiver.address, Key: receiver.key, Token: "secret"}); err != nil {
			t.Fatal(err)
		}
	}
	refused := func(what, got string) {
		if !strings.HasPrefix(got, "error: ") {
			t.Errorf("%s: got %q", what, got)
		}
	}
	refused("no grant", get(receiver, "one", "secret"))
	elsewhere := shareAt(t, "127.0.0.4")
	elsewhere.identity = receiver.identity
	for what, try := range map[string]func() string{
		"another blob":    func() string { return get(receiver, "two", "secret") },
		"a file":          func() string { return get(receiver, "../etc/passwd", "secret") },
		"another token":   func() string { return get(receiver, "one", "secres") },
		"another key":     func() string { return get(shareAt(t, "127.0.0.3"), "one", "secret") },
		"another address": func() string { return get(elsewhere, "one", "secret") },
	} {
		allow()
		refused(what, try())
		if got := get(receiver, "one", "secret"); got != "one" {
			t.Errorf("after %s: %s", what, got)
		}
		refused("a second time", get(receiver, "one", "secret"))
	}
	allow()
	for range attempts {
		refused("a guess", get(receiver, "one", "guess"))
	}
	refused("after many guesses", get(receiver, "one", "secret"))
	allow()
	s.close()
	refused("after the run", get(receiver, "one", "secret"))
}

func TestIncompleteGrantsAreRefused(t *testing.T) {
	s, _ := source(t)
	for what, g := range map[string]protocol.Grant{
		"no key": {Blob: "one", Token: "secret"}, "no token": {Blob: "one", Key: s.key}, "no blob": {Blob: "/etc/passwd", Key: s.key, Token: "secret"},
	} {
		if s.grant(g) == nil {
			t.Errorf("%s: accepted", what)
		}
	}
}

func TestNewGrantEndsTheFormerTransfer(t *testing.T) {
	s, at := source(t)
	zeros, err := os.Open("/dev/zero")
	if err != nil || s.keep("endless", held{file: zeros, size: 1 << 60}) != nil {
		t.Fatal(err)
	}
	receiver := shareAt(t, "127.0.0.3")
	g := protocol.Grant{Blob: "endless", Receiver: receiver.address, Key: receiver.key, Token: "secret"}
	if err := s.grant(g); err != nil {
		t.Fatal(err)
	}
	body, err := receiver.request(t.Context(), protocol.Fetch{Blob: g.Blob, Source: at, Key: s.key, Token: g.Token, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	if err := s.grant(g); err != nil {
		t.Fatal(err)
	}
	if _, err := io.CopyN(io.Discard, body, 200<<20); err == nil {
		t.Error("the transfer continues")
	}
}
