// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"time"
)

// tlsFiles are read for each connection, as certificates are renewed.
type tlsFiles struct{ cert, key, clientCA string }

func (f tlsFiles) config(*tls.ClientHelloInfo) (*tls.Config, error) {
	cert, err := tls.LoadX509KeyPair(f.cert, f.key)
	if err != nil {
		return nil, fmt.Errorf("read the certificate: %w", err)
	}
	ca, err := os.ReadFile(f.clientCA)
	if err != nil {
		return nil, fmt.Errorf("read the CA of clients: %w", err)
	}
	clients := x509.NewCertPool()
	if !clients.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s has no certificate", f.clientCA)
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{cert},
		// The kubelet has no certificate for its probes.
		ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: clients,
	}, nil
}

// authenticated serves pages to the client with the name, and to others only whether the server works.
func authenticated(client string, pages http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/healthz":
			fmt.Fprintln(w, "ok")
		case r.TLS == nil || len(r.TLS.VerifiedChains) == 0:
			http.Error(w, "a client certificate is required", http.StatusUnauthorized)
		case r.TLS.PeerCertificates[0].Subject.CommonName != client:
			http.Error(w, "this client may not read metrics", http.StatusForbidden)
		default:
			pages.ServeHTTP(w, r)
		}
	})
}

// relay returns a handler that responds with what another server on this host returns for one URL.
func relay(address string) (http.Handler, error) {
	to, err := url.Parse(address)
	if err != nil {
		return nil, fmt.Errorf("--relay: %w", err)
	}
	return &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL, r.Out.Host = to, to.Host
	}}, nil
}

// serve serves HTTPS until ctx ends.
func serve(ctx context.Context, address string, files tlsFiles, h http.Handler) error {
	if _, err := files.config(nil); err != nil {
		return err
	}
	server := &http.Server{
		Addr: address, Handler: h, TLSConfig: &tls.Config{MinVersion: tls.VersionTLS13, GetConfigForClient: files.config},
		ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute,
	}
	stop := context.AfterFunc(ctx, func() { server.Close() })
	defer stop()
	if err := server.ListenAndServeTLS("", ""); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve metrics: %w", err)
	}
	return nil
}
