// SPDX-License-Identifier: Apache-2.0

package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/distribution/distribution/v3/registry/storage/driver"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"
)

// authority is a CA, and what it has signed.
type authority struct {
	dir  string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newAuthority(t *testing.T) *authority {
	a := &authority{dir: t.TempDir()}
	a.sign(t, "ca", &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign})
	return a
}

// sign writes NAME.crt and NAME.key.
func (a *authority) sign(t *testing.T, name string, c *x509.Certificate) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c.SerialNumber, c.NotBefore, c.NotAfter = big.NewInt(time.Now().UnixNano()), time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	c.Subject.CommonName = name
	if a.cert == nil {
		a.cert, a.key = c, key
	}
	der, err := x509.CreateCertificate(rand.Reader, c, a.cert, &key.PublicKey, a.key)
	if err != nil {
		t.Fatal(err)
	}
	if c == a.cert {
		a.cert, _ = x509.ParseCertificate(der)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	for file, block := range map[string]*pem.Block{".crt": {Type: "CERTIFICATE", Bytes: der}, ".key": {Type: "PRIVATE KEY", Bytes: private}} {
		if err := os.WriteFile(filepath.Join(a.dir, name+file), pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

func (a *authority) server(t *testing.T) {
	a.sign(t, "server", &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}})
}

// client returns the option for a client with a certificate of some groups; without groups it has none.
func (a *authority) client(t *testing.T, groups ...string) remote.Option {
	roots := x509.NewCertPool()
	roots.AddCert(a.cert)
	c := &tls.Config{RootCAs: roots}
	if len(groups) > 0 {
		c.Certificates = []tls.Certificate{a.sign(t, "ci", &x509.Certificate{Subject: pkix.Name{Organization: groups}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})}
	}
	return remote.WithTransport(&http.Transport{TLSClientConfig: c})
}

// run starts the registry.
func run(t *testing.T) (s *store, a *authority, address string) {
	a = newAuthority(t)
	a.server(t)
	s = newStore(t.TempDir(), []string{"publishers"}, newAPI(t).record)
	server := httptest.NewUnstartedServer(s)
	// httptest would add a certificate of its own to the configuration of StartTLS.
	server.Listener = tls.NewListener(server.Listener, certificates{
		filepath.Join(a.dir, "server.crt"), filepath.Join(a.dir, "server.key"), filepath.Join(a.dir, "ca.crt"),
	}.server())
	server.Start()
	t.Cleanup(server.Close)
	return s, a, server.Listener.Addr().String()
}

func tag(t *testing.T, text string) name.Tag {
	t.Helper()
	ref, err := name.NewTag(text)
	if err != nil {
		t.Fatal(err)
	}
	return ref
}

func image(t *testing.T) v1.Image {
	t.Helper()
	i, err := random.Image(10_000, 2)
	if err != nil {
		t.Fatal(err)
	}
	return i
}

func TestOnlyPublishersChangeImages(t *testing.T) {
	_, a, address := run(t)
	web, one := tag(t, address+"/shop/web:1"), image(t)
	for want, client := range map[string]remote.Option{
		"403 Forbidden":               a.client(t),
		"of a group among publishers": a.client(t, "people"),
		"status code 403":             a.client(t, "publishers", revoked),
	} {
		if err := remote.Write(web, one, client); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if err := remote.Write(web, one, a.client(t, "people", "publishers")); err != nil {
		t.Fatal(err)
	}
	for groups, may := range map[string]bool{"": false, "people": true, "system:nodes": true, revoked: false} {
		if _, err := remote.Get(web, a.client(t, strings.Fields(groups)...)); (err == nil) != may {
			t.Errorf("pull with the groups %q: %v", groups, err)
		}
	}
	if err := remote.Delete(web, a.client(t)); err == nil {
		t.Error("a client without a certificate can delete an image")
	}
}

func TestFullVolume(t *testing.T) {
	s, a, address := run(t)
	s.free = func() (uint64, error) { return 3 << 20, nil }
	if err := remote.Write(tag(t, address+"/shop/web:1"), image(t), a.client(t, "publishers")); err == nil || !strings.Contains(err.Error(), "full: 3 MiB are free") {
		t.Error(err)
	}
}

func TestRenewedCertificate(t *testing.T) {
	_, a, address := run(t)
	presented := func() string {
		c, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		return c.ConnectionState().PeerCertificates[0].SerialNumber.String()
	}
	before := presented()
	a.server(t)
	if presented() == before {
		t.Error("the registry presents its previous certificate")
	}
}

// What a tag refers to stays, with all that belongs to it, and nothing else does.
func TestCollect(t *testing.T) {
	s, a, address := run(t)
	client := a.client(t, "publishers")
	web, all, former := tag(t, address+"/shop/web:1"), tag(t, address+"/shop/all:1"), image(t)
	index, err := random.Index(10_000, 2, 3)
	if err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{remote.Write(web, former, client), remote.WriteIndex(all, index, client), remote.Write(web, image(t), client)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	before := size(t, s)
	if err := s.collect(t.Context(), time.Now().Add(-time.Minute)); err != nil || size(t, s) != before {
		t.Errorf("right after a change: %v, %d bytes, %d before", err, size(t, s), before)
	}
	if err := s.collect(t.Context(), time.Now()); err != nil {
		t.Fatal(err)
	}
	if freed := before - size(t, s); freed < 20_000 || freed > 30_000 {
		t.Errorf("%d bytes were deleted, not those of one image", freed)
	}
	for _, ref := range []name.Tag{web, all} {
		if err := pulled(ref, client); err != nil {
			t.Errorf("%s: %v", ref, err)
		}
	}
	if err := remote.Write(web, former, client); err != nil {
		t.Errorf("push a deleted image again: %v", err)
	}
	if err := pulled(web, client); err != nil {
		t.Errorf("pull a deleted image that was pushed again: %v", err)
	}
}

// pulled reads all layers of an image, or of all images of an index.
func pulled(ref name.Reference, client remote.Option) error {
	d, err := remote.Get(ref, client)
	if err != nil {
		return err
	}
	if d.MediaType.IsIndex() {
		index, err := d.ImageIndex()
		if err != nil {
			return err
		}
		return validate.Index(index)
	}
	i, err := d.Image()
	if err != nil {
		return err
	}
	return validate.Image(i)
}

func size(t *testing.T, s *store) (bytes int64) {
	t.Helper()
	err := s.driver.Walk(t.Context(), "/docker/registry/v2/blobs", func(f driver.FileInfo) error {
		if !f.IsDir() {
			bytes += f.Size()
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return bytes
}
