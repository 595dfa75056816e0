// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net"
	"net/http/httptest"
	"net/netip"
	"time"

	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/testutil/sshtest"
)

// Sign signs with the node's CA.
func (n *fakeNode) Sign(_ context.Context, r pki.Request, csr []byte) ([]byte, error) {
	return pki.Sign(n.caCert, n.caKey, csr, r, time.Now())
}

// serveImages starts the registry of a cluster, for clients with a certificate of its CA, and returns its address.
func serveImages(ts *testscript.TestScript, n *fakeNode) string {
	cert, key, err := pki.Issue(context.Background(), n, pki.PodServer("kube-system", "registry", netip.MustParseAddr("10.96.0.11")))
	ts.Check(err)
	pair, err := tls.X509KeyPair(cert, key)
	ts.Check(err)
	clients := x509.NewCertPool()
	clients.AppendCertsFromPEM(n.caCert)
	s := httptest.NewUnstartedServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientCAs: clients, ClientAuth: tls.RequireAndVerifyClientCert}
	s.StartTLS()
	ts.Defer(s.Close)
	return s.Listener.Addr().String()
}

// connect is `muster-node connect` to the Service of the registry. Without a registry nothing answers there.
func (n *fakeNode) connect(c sshtest.Call) int {
	n.mu.Lock()
	address := n.images
	n.mu.Unlock()
	if address == "" {
		_, _ = io.WriteString(c.Stderr, "muster-node: dial tcp 10.96.0.11:443: connect: connection refused\n")
		return 1
	}
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return 1
	}
	go func() {
		_, _ = io.Copy(conn, c.Stdin)
		conn.Close()
	}()
	_, _ = io.Copy(c.Stdout, conn)
	return 0
}
