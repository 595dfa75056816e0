// SPDX-License-Identifier: Apache-2.0

package pki_test

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/pki"
)

// rotated is a CA with both generations.
type rotated struct {
	former, next authority
	bridge       []byte
}

func rotate(t *testing.T, from, to pki.Algorithm) rotated {
	t.Helper()
	var r rotated
	var err1, err2, err3 error
	r.former.cert, r.former.key, err1 = from.NewCA(pki.Kubernetes.CommonName(), now, pki.CAValidity)
	r.next.cert, r.next.key, err2 = to.NewCA(pki.Kubernetes.CommonName(), now, pki.CAValidity)
	r.bridge, err3 = pki.NewBridge(r.former.cert, r.former.key, r.next.cert, now)
	if err1 != nil || err2 != nil || err3 != nil {
		t.Fatal(err1, err2, err3)
	}
	return r
}

func (r rotated) bundle() []byte { return slices.Concat(r.former.cert, r.next.cert, r.bridge) }

// accepts reports whether a peer that has loaded some CAs accepts what another one presents.
func accepts(t *testing.T, trusted, presented []byte) bool {
	t.Helper()
	roots, others := x509.NewCertPool(), x509.NewCertPool()
	roots.AppendCertsFromPEM(trusted)
	block, rest := pem.Decode(presented)
	others.AppendCertsFromPEM(rest)
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	_, err = cert.Verify(x509.VerifyOptions{Roots: roots, Intermediates: others, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	return err == nil
}

// While there are two CAs, everyone accepts everyone, also those who have only loaded the
// former CA. Afterwards certificates of the former CA are refused.
func TestBothCAsAreAccepted(t *testing.T) {
	for _, from := range pki.Algorithms() {
		for _, to := range pki.Algorithms() {
			r := rotate(t, from, to)
			key, keyPEM := newKey(t)
			request := pki.Scheduler()
			old := authority{r.bundle(), r.former.key}.issue(t, key, request)
			renewed := authority{r.bundle(), r.next.key}.issue(t, key, request)
			for _, test := range []struct {
				name               string
				trusted, presented []byte
				want               bool
			}{
				{"former, by former", r.former.cert, old, true}, {"both, by former", r.bundle(), old, true}, {"new, by former", r.next.cert, old, false},
				{"former, by new", r.former.cert, renewed, true}, {"both, by new", r.bundle(), renewed, true}, {"new, by new", r.next.cert, renewed, true},
			} {
				if got := accepts(t, test.trusted, test.presented); got != test.want {
					t.Errorf("from %s to %s: %s: %t", from, to, test.name, got)
				}
			}
			for _, cert := range [][]byte{old, renewed} {
				if err := pki.Matches(cert, keyPEM, r.bundle(), request, now); err != nil {
					t.Errorf("from %s to %s: %v", from, to, err)
				}
			}
			if err := pki.Matches(old, keyPEM, r.next.cert, request, now); err == nil {
				t.Errorf("from %s to %s: a certificate of the previous CA is right after the rotation", from, to)
			}
			if !pki.SignedBy(renewed, r.bundle(), pki.ID(r.next.cert)) || pki.SignedBy(old, r.bundle(), pki.ID(r.next.cert)) {
				t.Errorf("from %s to %s: it is not known which CA has signed", from, to)
			}
			// A certificate that is renewed after the rotation has no trace of the former CA.
			if after := (authority{r.next.cert, r.next.key}).issue(t, key, request); accepts(t, r.former.cert, after) {
				t.Errorf("from %s to %s: the previous CA still counts", from, to)
			}
		}
	}
}

func TestReadReplacement(t *testing.T) {
	r := rotate(t, pki.ECDSAP256, pki.ECDSAP384)
	ca := pki.Kubernetes
	files := map[string][]byte{
		ca.CertFile(): r.former.cert, ca.KeyFile(): r.former.key,
		ca.Of(pki.Former).CertFile(): r.former.cert, ca.Of(pki.Former).KeyFile(): r.former.key,
		ca.Of(pki.New).CertFile(): r.next.cert, ca.Of(pki.New).KeyFile(): r.next.key,
	}
	read := func(file string) []byte { return files[file] }
	if _, ok := pki.ReadReplacement(ca, read); ok {
		t.Error("without a bridge the new CA cannot sign, and the host has both")
	}
	files[ca.Bridge().CertFile()] = r.bridge
	for _, test := range []struct {
		trusted, key []byte
		want         []pki.Generation
		signs        pki.Generation
	}{
		{r.former.cert, r.former.key, []pki.Generation{pki.Former}, pki.Former},
		{r.bundle(), r.former.key, pki.Generations(), pki.Former},
		{r.bundle(), r.next.key, pki.Generations(), pki.New},
		{r.next.cert, r.next.key, []pki.Generation{pki.New}, pki.New},
		{nil, nil, nil, ""},
	} {
		files[ca.CertFile()], files[ca.KeyFile()] = test.trusted, test.key
		got, ok := pki.ReadReplacement(ca, read)
		if !ok || !slices.Equal(got.Trusted, test.want) || got.Signs != test.signs || got.Algorithm != pki.ECDSAP384 || got.IDs[pki.New] != pki.ID(r.next.cert) {
			t.Errorf("got %+v, %t, want %v, %s", got, ok, test.want, test.signs)
		}
	}
	delete(files, ca.Of(pki.New).KeyFile())
	if _, ok := pki.ReadReplacement(ca, read); ok {
		t.Error("the host has both CAs without a key")
	}
}

// Control planes copy these keys from each other, and no other file.
func TestIsShared(t *testing.T) {
	for _, ca := range pki.Shared() {
		for _, name := range []pki.CA{ca, ca.Of(pki.Former), ca.Of(pki.New), ca.Bridge()} {
			if !pki.IsShared(name) || name.Base() != ca {
				t.Errorf("%s is not shared", name)
			}
		}
	}
	for _, name := range []pki.CA{"", "admin", "kubernetes.", "kubernetes.old", "kubernetes.new.crt", "kubernetes.new/../admin", "kubernetes/../x.new"} {
		if pki.IsShared(name) {
			t.Errorf("%q is shared", name)
		}
	}
}

func TestServiceAccountKeysOfAllAlgorithms(t *testing.T) {
	for _, a := range pki.Algorithms() {
		public, private, err := a.NewServiceAccountKey()
		if err != nil {
			t.Fatal(err)
		}
		key, err := pki.ParseKey(private)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := pki.EncodePublicKey(key); err != nil || !bytes.Equal(again, public) {
			t.Errorf("%s: %s, %v", a, again, err)
		}
	}
	if _, err := pki.Algorithm("ed25519").NewKey(); err == nil {
		t.Error("API servers cannot sign tokens with Ed25519")
	}
}
