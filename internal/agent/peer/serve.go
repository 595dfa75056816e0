// SPDX-License-Identifier: Apache-2.0

package peer

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
)

const (
	// attempts is how many connections one grant allows. Pods of the receiver have its address too.
	attempts = 4
	// clientTimeout is how long a receiver may send no request, or read no data.
	clientTimeout = 30 * time.Second
)

// grant is the last grant for a receiver.
type grant struct {
	protocol.Grant
	used        bool
	connections []net.Conn
}

func (s *share) grant(g protocol.Grant) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	h, has := s.blobs[g.Blob]
	if !has {
		return fmt.Errorf("the host does not have blob %.12s", g.Blob)
	}
	if g.Token == "" || len(g.Key) == 0 && !h.plain {
		return fmt.Errorf("the grant for blob %.12s lacks the token or the key of the receiver", g.Blob)
	}
	if former := s.grants[g.Receiver]; former != nil {
		for _, conn := range former.connections {
			_ = conn.Close() // each transfer takes memory, so a receiver has only one
		}
	}
	s.grants[g.Receiver] = &grant{Grant: g}
	return nil
}

func (s *share) listen(ctx context.Context, at netip.AddrPort) error {
	l, err := s.host.Net().Listen(ctx, at)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: s, ReadTimeout: clientTimeout, WriteTimeout: clientTimeout, MaxHeaderBytes: 4 << 10, ErrorLog: log.New(io.Discard, "", 0)}
	server.SetKeepAlivesEnabled(false)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop = func() {
		_ = server.Close() // receivers report the transfers that this interrupts
		_ = l.Close()      // Serve may not have begun
	}
	// If Serve fails, receivers report that.
	go func() { _ = server.Serve(tls.NewListener(granted{l, s}, s.server())) }()
	return nil
}

// granted closes the connections of addresses without a grant before it reads from them.
type granted struct {
	net.Listener
	share *share
}

func (l granted) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil || l.share.admits(conn) {
			return conn, err
		}
		_ = conn.Close() // nothing was sent
	}
}

func addressOf(remote string) netip.Addr {
	from, _ := netip.ParseAddrPort(remote) // no grant has the zero address
	return from.Addr().Unmap()
}

func (s *share) admits(conn net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.grants[addressOf(conn.RemoteAddr().String())]
	if g == nil || g.used || len(g.connections) == attempts {
		return false
	}
	g.connections = append(g.connections, conn)
	return true
}

// redeem uses up the grant of a request, and returns its blob.
func (s *share) redeem(r *http.Request) (blob string, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.grants[addressOf(r.RemoteAddr)]
	if g == nil || g.used || r.URL.Path != "/"+g.Blob || len(g.Key) > 0 && !presents(r.TLS, g.Key) ||
		subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+g.Token)) != 1 {
		return "", false
	}
	g.used = true
	return g.Blob, true
}

// ServeHTTP sends the blob of a grant.
func (s *share) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, ok := s.redeem(r)
	if !ok {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	blob, err := s.open(name)
	if err != nil {
		w.WriteHeader(http.StatusGone)
		return
	}
	defer blob.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = io.CopyBuffer(extendingWriter{w}, blob, make([]byte, 256<<10)) // the receiver reports an incomplete blob
}

// extendingWriter allows clientTimeout for each write, instead of for the whole answer.
type extendingWriter struct{ w http.ResponseWriter }

func (p extendingWriter) Write(b []byte) (int, error) {
	if err := http.NewResponseController(p.w).SetWriteDeadline(time.Now().Add(clientTimeout)); err != nil {
		return 0, err
	}
	return p.w.Write(b)
}
