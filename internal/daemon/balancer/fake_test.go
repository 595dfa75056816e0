// SPDX-License-Identifier: Apache-2.0

package balancer_test

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/pki"
)

// apiPort is that of all API servers: an EndpointSlice has one port.
const apiPort = 16443

// cluster has API servers on loopback addresses, and what they share.
type cluster struct {
	*testing.T
	dir  string // with ca.crt, balancer.crt, balancer.key
	cert tls.Certificate

	mu       sync.Mutex
	members  []string // of the EndpointSlice
	version  int
	changed  chan struct{}
	requests []string // for the EndpointSlice
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{T: t, dir: t.TempDir(), changed: make(chan struct{})}
	now := time.Now()
	ca, caKey, err := pki.NewCA("kubernetes", now, time.Hour)
	c.must(err)
	c.write("ca.crt", ca)
	var ips []netip.Addr
	for i := range 9 {
		ips = append(ips, netip.AddrFrom4([4]byte{127, 0, 0, byte(i + 1)}), netip.AddrFrom4([4]byte{10, 99, 0, byte(i + 1)}))
	}
	sign := func(r pki.Request) (cert, key []byte) {
		signer, err := pki.NewKey()
		c.must(err)
		csr, err := pki.CSR(signer, r)
		c.must(err)
		cert, err = pki.Sign(ca, caKey, csr, r, now)
		c.must(err)
		key, err = pki.EncodeKey(signer)
		c.must(err)
		return cert, key
	}
	c.cert, err = tls.X509KeyPair(sign(pki.APIServer(nil, ips)))
	c.must(err)
	cert, key := sign(pki.Balancer("w-1"))
	c.write("balancer.crt", cert)
	c.write("balancer.key", key)
	return c
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

func (c *cluster) write(name string, data []byte) {
	c.Helper()
	c.must(os.WriteFile(c.path(name), data, 0o600))
}

// list changes the EndpointSlice.
func (c *cluster) list(members ...*apiServer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = nil
	for _, m := range members {
		c.members = append(c.members, m.addr.Addr().String())
	}
	c.version++
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *cluster) slice() (object map[string]any, version int, changed chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var endpoints []any
	for _, m := range c.members {
		endpoints = append(endpoints, map[string]any{"addresses": []string{m}, "conditions": map[string]any{"ready": true}})
	}
	return map[string]any{
		"metadata":  map[string]any{"name": "kubernetes", "resourceVersion": fmt.Sprint(c.version)},
		"endpoints": endpoints, "ports": []any{map[string]any{"name": "https", "port": apiPort}},
	}, c.version, c.changed
}

// serveSlice answers lists and watches of the EndpointSlice.
func (c *cluster) serveSlice(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	c.requests = append(c.requests, r.URL.String()+" as "+r.TLS.PeerCertificates[0].Subject.String())
	c.mu.Unlock()
	object, version, changed := c.slice()
	encode := json.NewEncoder(w)
	if r.URL.Query().Get("watch") == "" {
		_ = encode.Encode(map[string]any{"metadata": map[string]any{"resourceVersion": fmt.Sprint(version)}, "items": []any{object}})
		return
	}
	if r.URL.Query().Get("resourceVersion") != fmt.Sprint(version) {
		_ = encode.Encode(map[string]any{"type": "ERROR", "object": map[string]any{"code": 410}})
		return
	}
	for {
		w.(http.Flusher).Flush()
		select {
		case <-r.Context().Done():
			return
		case <-changed:
		}
		object, _, changed = c.slice()
		_ = encode.Encode(map[string]any{"type": "MODIFIED", "object": object})
	}
}

// apiServer is one API server; it can die and return.
type apiServer struct {
	c    *cluster
	addr netip.AddrPort

	mu      sync.Mutex
	server  *http.Server
	failing []string // checks of /readyz
}

// start begins an API server on an address that has none.
func (c *cluster) start(ip string) *apiServer {
	c.Helper()
	s := &apiServer{c: c, addr: netip.AddrPortFrom(netip.MustParseAddr(ip), apiPort)}
	s.start()
	c.Cleanup(s.kill)
	return s
}

func (s *apiServer) start() {
	s.c.Helper()
	s.serve(s.listen())
}

// listen opens the port. Connections get no answer before serve.
func (s *apiServer) listen() net.Listener {
	s.c.Helper()
	l, err := net.Listen("tcp", s.addr.String())
	s.c.must(err)
	return l
}

func (s *apiServer) serve(l net.Listener) {
	mux := http.NewServeMux()
	mux.HandleFunc("/readyz", s.readyz)
	mux.HandleFunc("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", s.c.serveSlice)
	mux.HandleFunc("/who", s.who)
	server := &http.Server{Handler: mux, ErrorLog: log.New(io.Discard, "", 0)}
	s.mu.Lock()
	s.server = server
	s.mu.Unlock()
	go server.Serve(tls.NewListener(l, &tls.Config{ //nolint:errcheck // the test closes it
		Certificates: []tls.Certificate{s.c.cert}, ClientAuth: tls.RequestClientCert, NextProtos: []string{"h2", "http/1.1"},
	}))
}

// who answers with the server's address.
func (s *apiServer) who(w http.ResponseWriter, _ *http.Request) {
	if s.forbids(w) {
		return
	}
	fmt.Fprint(w, s.addr.Addr())
}

// forbids answers every request until the server has read who may do what.
func (s *apiServer) forbids(w http.ResponseWriter) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.failing, "informer-sync") {
		return false
	}
	http.Error(w, "forbidden", http.StatusForbidden)
	return true
}

// kill closes the listener and all connections, as a kernel does for a process.
func (s *apiServer) kill() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.server.Close()
}

// fail makes /readyz fail by these checks; none makes it ready.
func (s *apiServer) fail(checks ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failing = checks
}

func (s *apiServer) readyz(w http.ResponseWriter, _ *http.Request) {
	if s.forbids(w) {
		return
	}
	s.mu.Lock()
	failing := slices.Clone(s.failing)
	s.mu.Unlock()
	if len(failing) == 0 {
		fmt.Fprint(w, "ok")
		return
	}
	text := "[+]ping ok\n"
	for _, check := range failing {
		text += fmt.Sprintf("[-]%s failed: reason withheld\n", check)
	}
	http.Error(w, text+"readyz check failed", http.StatusInternalServerError)
}
