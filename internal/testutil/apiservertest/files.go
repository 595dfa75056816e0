// SPDX-License-Identifier: Apache-2.0

//go:build linux

package apiservertest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"runtime"
	"time"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundles"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/templates"
)

func (s *Server) extractPrograms() error {
	b, err := bundles.Open("", kubernetes.Newest().Version)
	if err != nil {
		return err
	}
	for _, name := range []string{"kubernetes", "muster-etcd", "helm", "restic"} {
		a, err := b.Lookup(bundle.NameFor(name, runtime.GOARCH))
		for _, f := range a.Files {
			err = errors.Join(err, extract(b, f, s.path(f.Name)))
		}
		if err != nil {
			return err
		}
	}
	// A compiled bundle has one program with several names.
	for _, name := range []string{"kube-apiserver", "kube-controller-manager", "kubectl"} {
		if err := os.Symlink("kubernetes", s.path(name)); err != nil && !errors.Is(err, os.ErrExist) {
			return err
		}
	}
	return nil
}

func extract(b *bundle.Bundle, f bundle.File, to string) error {
	in, err := b.OpenFile(f)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY, 0o700)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}

func (s *Server) write(name string, data []byte) error {
	return os.WriteFile(s.path(name), data, 0o600)
}

// writeKeys writes one CA, a certificate for all servers, and one for all clients.
func (s *Server) writeKeys() (err error) {
	if s.ca, s.caKey, err = pki.NewCA("test", time.Now(), pki.CAValidity); err != nil {
		return err
	}
	_, server := s.Issue("server", pki.EtcdPeer("kubernetes"))
	_, admin := s.Issue("admin", pki.SuperAdmin())
	return errors.Join(server, admin, s.write("ca.crt", s.ca))
}

// Issue writes a certificate of the server's CA to files with a name.
func (s *Server) Issue(name string, request pki.Request) (kube.Credentials, error) {
	as := kube.Credentials{Server: s.As.Server, CA: s.As.CA, Cert: s.path(name + ".crt"), Key: s.path(name + ".key")}
	key, err := pki.NewKey()
	if err != nil {
		return as, err
	}
	csr, err := pki.CSR(key, request)
	if err != nil {
		return as, err
	}
	cert, err := pki.Sign(s.ca, s.caKey, csr, request, time.Now())
	if err != nil {
		return as, err
	}
	encoded, err := pki.EncodeKey(key)
	return as, errors.Join(err, s.write(name+".crt", cert), s.write(name+".key", encoded))
}

const kubeconfig = `apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: %q, certificate-authority: ca.crt}}]
users: [{name: test, user: {client-certificate: admin.crt, client-key: admin.key}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
current-context: test
`

func (s *Server) writeConfigs(clientURL, peerURL string) error {
	keys := etcd.TLS{Cert: s.path("server.crt"), Key: s.path("server.key"), CA: s.As.CA}
	member, err := etcd.Config{
		Name: "test", DataDir: s.path("data"), Peer: keys, Client: keys, Health: keys,
		ListenPeerURLs: []string{peerURL}, AdvertisePeerURLs: []string{peerURL},
		ListenClientURLs: []string{clientURL}, AdvertiseClientURLs: []string{clientURL},
		InitialCluster: []etcd.Peer{{Name: "test", URL: peerURL}}, InitialToken: "test", InitialState: etcd.New,
	}.Render()
	return errors.Join(err, s.write("etcd.yaml", member), s.write("kubeconfig", fmt.Appendf(nil, kubeconfig, s.As.Server)))
}

// freeAddresses returns different addresses on loopback that were free a moment ago.
func freeAddresses(n int) ([]netip.AddrPort, error) {
	var all []netip.AddrPort
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close()
		all = append(all, netip.MustParseAddrPort(l.Addr().String()))
	}
	return all, nil
}

// Refuse writes the authorization that hosts get. The API server reads it some time later.
func (s *Server) Refuse(revoked pki.Revoked) error {
	rules, err := templates.Authorization{Revoked: revoked}.Render()
	if err != nil {
		return err
	}
	webhook, err := templates.NoWebhook{}.Render()
	rules = bytes.ReplaceAll(rules, []byte(templates.NoWebhookPath), []byte(s.path("webhook.conf")))
	return errors.Join(err, s.write("webhook.conf", webhook), atomicfile.Write(s.path("authorization.yaml"), 0o600, rules))
}
