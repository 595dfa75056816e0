// SPDX-License-Identifier: Apache-2.0

package renewal

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/backupcopy/replica"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/templates"
)

// Signer renews certificates for hosts without CA keys. It signs only what
// templates.SignerHost lists for a host, and only for a client that presents the
// certificate to be replaced.
type Signer struct {
	Host *host.Host // has the CA keys, and a file for each host that may ask
	Logf func(format string, args ...any)
	// RevocationsOf returns the machines with a name that have left the cluster, and may return others too. This
	// control plane may have been off when they left. Nil is none.
	RevocationsOf func(ctx context.Context, node string) ([]pki.Revocation, error)

	mu      sync.Mutex
	serving map[pki.CA]tls.Certificate
}

// order is the body of a request.
type order struct {
	Host string // name
	Name string // of the certificate within its CA; see pki.Request
	// Validity is what the host expects. It may have been off when the inventory's changed.
	Validity time.Duration
	CSR      []byte // PEM
}

// The limits of a request: a CSR has less than 2 KiB.
const (
	maxOrder    = 64 << 10
	orderPath   = "/renew"
	orderWithin = 10 * time.Second
)

// servingValidity is the validity of the signer's own certificates, which are in memory
// only.
const servingValidity = 24 * time.Hour

// ServerName is the name of a signer's certificate that the CA has signed. By it a client
// selects the CA that it trusts: a host with only etcd has no other.
func ServerName(ca pki.CA) string { return string(ca) + ".signer.muster" }

// refusal is an error that no other signer would answer differently.
type refusal struct{ error }

func refuse(format string, args ...any) error { return refusal{fmt.Errorf(format, args...)} }

// statusOf returns the HTTP status for an error.
func statusOf(err error) int {
	if errors.As(err, new(refusal)) {
		return http.StatusForbidden
	}
	return http.StatusInternalServerError
}

// Serve answers requests until ctx ends.
func (s *Signer) Serve(ctx context.Context, l net.Listener) error {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+orderPath, s.answer)
	mux.HandleFunc("GET "+replica.Path, s.sendBackups)
	server := &http.Server{
		Handler: mux, ReadTimeout: orderWithin, WriteTimeout: orderWithin, IdleTimeout: orderWithin, MaxHeaderBytes: 8 << 10,
		ErrorLog: log.New(logWriter(s.Logf), "", 0), // handshakes that were refused
	}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	err := server.Serve(tls.NewListener(l, &tls.Config{MinVersion: tls.VersionTLS13, GetConfigForClient: s.config}))
	if ctx.Err() != nil && errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

type logWriter func(format string, args ...any)

func (l logWriter) Write(line []byte) (int, error) {
	l("%s", strings.TrimSpace(string(line)))
	return len(line), nil
}

// config returns the configuration for the CA that a client has selected. It refuses
// clients without a valid certificate of the same CA.
func (s *Signer) config(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	ca := caOf(hello.ServerName)
	if ca == "" {
		return nil, fmt.Errorf("%s requests the name %q, which is not that of a signer", hello.Conn.RemoteAddr(), hello.ServerName)
	}
	cert, err := s.certificate(hello.Context(), ca)
	if err != nil {
		return nil, err
	}
	clients, err := roots(s.Host, ca)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Time: s.Host.Now, Certificates: []tls.Certificate{cert},
		ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clients, SessionTicketsDisabled: true,
	}, nil
}

func caOf(server string) pki.CA {
	i := slices.IndexFunc(pki.CAs(), func(ca pki.CA) bool { return ServerName(ca) == server })
	if i < 0 {
		return ""
	}
	return pki.CAs()[i]
}

// roots returns the certificate of a CA of this host as the only one to trust.
func roots(h *host.Host, ca pki.CA) (*x509.CertPool, error) {
	text, err := os.ReadFile(h.Path(inPKI(ca.CertFile())))
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s has no certificate", inPKI(ca.CertFile()))
	}
	return pool, nil
}

// certificate returns the signer's own certificate of a CA.
func (s *Signer) certificate(ctx context.Context, ca pki.CA) (tls.Certificate, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if have, ok := s.serving[ca]; ok && have.Leaf.NotAfter.Sub(s.Host.Now()) > servingValidity/2 {
		return have, nil
	}
	name := ServerName(ca)
	cert, key, err := pki.Issue(ctx, local{s.Host}, pki.Request{
		Name: "signer", CA: ca, CommonName: name, DNSNames: []string{name}, Usages: []pki.Usage{pki.ServerAuth}, Validity: servingValidity,
	})
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return tls.Certificate{}, err
	}
	if s.serving == nil {
		s.serving = make(map[pki.CA]tls.Certificate)
	}
	s.serving[ca] = pair
	return pair, nil
}

// local signs with the CA keys of a host.
type local struct{ host *host.Host }

func (l local) Sign(_ context.Context, r pki.Request, csr []byte) ([]byte, error) {
	return Sign(l.host, r, csr)
}

func (s *Signer) answer(w http.ResponseWriter, r *http.Request) {
	var o order
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxOrder)).Decode(&o); err != nil {
		http.Error(w, "decode the request: "+err.Error(), http.StatusBadRequest)
		return
	}
	cert, err := s.renew(r.Context(), caOf(r.TLS.ServerName), r.TLS.PeerCertificates[0], o)
	what := fmt.Sprintf("certificate %q of host %q, from %s", o.Name, o.Host, r.RemoteAddr)
	if err != nil {
		s.Logf("%s: not renewed: %v", what, err)
		http.Error(w, err.Error(), statusOf(err))
		return
	}
	s.Logf("%s: renewed", what)
	_, _ = w.Write(cert) // the client asks again if it does not arrive
}

// renew signs the certificate that replaces the one that a client has presented.
func (s *Signer) renew(ctx context.Context, ca pki.CA, presented *x509.Certificate, o order) ([]byte, error) {
	member, err := s.member(o.Host)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(member.Certificates, func(r pki.Request) bool { return r.CA == ca && r.Name == o.Name })
	if i < 0 {
		return nil, refuse("host %s has no certificate %q of the %s CA that it may renew", o.Host, o.Name, ca)
	}
	r := member.Certificates[i]
	if err := pki.Describes(r, presented); err != nil {
		return nil, refuse("the presented certificate is another one than %s of host %s: %w", o.Name, o.Host, err)
	}
	if slices.Contains(r.Organization, pki.GroupMasters) || slices.Contains(r.Organization, pki.GroupAdmins) {
		return nil, refuse("certificates of administrators are not renewed")
	}
	now := s.Host.Now()
	if !now.Before(presented.NotAfter) { // since the handshake
		return nil, refuse("the presented certificate has expired")
	}
	left, err := s.left(ctx, o.Host)
	if err != nil {
		return nil, err // another signer may know it
	}
	if left.After(member.Since) {
		member.Since = left
	}
	if issuedBefore(presented, member.Since) {
		return nil, refuse("the presented certificate is that of a machine that has left: another one has the name %s since %s",
			o.Host, member.Since.Format(time.RFC3339))
	}
	r.Validity = min(r.Validity, o.Validity, pki.LeafValidity)
	cert, err := Sign(s.Host, r, o.CSR)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err != nil {
		return nil, refusal{err}
	}
	return cert, nil
}

// clockSkew is the largest difference between clocks that preflight accepts, twice.
const clockSkew = 10 * time.Second

// issuedBefore reports whether a certificate was signed before a time of another clock.
func issuedBefore(cert *x509.Certificate, t time.Time) bool {
	return cert.NotBefore.Add(pki.Backdate).Before(t.Add(-clockSkew))
}

// member returns what a host may renew.
func (s *Signer) member(name string) (templates.SignerHost, error) {
	var member templates.SignerHost
	foreign := func(c rune) bool { return !strings.ContainsRune("abcdefghijklmnopqrstuvwxyz0123456789.-", c) }
	if !filepath.IsLocal(name) || name == "." || strings.ContainsFunc(name, foreign) {
		return member, refuse("%q is not the name of a host", name)
	}
	file := templates.SignerHostPath(name)
	data, err := os.ReadFile(s.Host.Path(file))
	if errors.Is(err, fs.ErrNotExist) {
		return member, refuse("host %s is not part of the cluster", name)
	}
	if err != nil {
		return member, err
	}
	if err := json.Unmarshal(data, &member); err != nil {
		return member, fmt.Errorf("%s: %w", file, err)
	}
	return member, nil
}
