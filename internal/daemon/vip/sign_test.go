// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/pki"
)

// authority is a CA of a test.
type authority struct {
	cert, key []byte
	roots     *x509.CertPool
}

func newAuthority(t testing.TB) authority {
	t.Helper()
	cert, key, err := pki.NewCA("kubernetes", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	a := authority{cert, key, x509.NewCertPool()}
	a.roots.AppendCertsFromPEM(cert)
	return a
}

func (a authority) issue(t testing.TB, r pki.Request) tls.Certificate {
	t.Helper()
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	csr, err := pki.CSR(key, r)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := pki.Sign(a.cert, a.key, csr, r, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := pki.EncodeKey(key)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(cert, encoded)
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

func (a authority) identity(t testing.TB, r pki.Request) *Identity {
	return &Identity{Certificate: a.issue(t, r), Roots: a.roots}
}

func TestAdvertSignature(t *testing.T) {
	ours, theirs, now := newAuthority(t), newAuthority(t), time.Now()
	advert := Advert{Ready: true, Active: true, claim: claim{Term: 7, Minority: true}}
	packet := func(from *Identity) []byte {
		data, err := from.sign(advert, now)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	honest := ours.identity(t, pki.VIP("cp-1"))
	good := packet(honest)
	if len(good) > maxPacket {
		t.Errorf("a packet has %d bytes", len(good))
	}
	receiver := ours.identity(t, pki.VIP("cp-2"))
	for name, test := range map[string]struct {
		data []byte
		want string
	}{
		"another control plane": {packet(ours.identity(t, pki.VIP("cp-3"))), "vip:cp-3"},
		"a worker":              {packet(ours.identity(t, pki.Kubelet("cp-1"))), "system:node:cp-1"},
		"another cluster":       {packet(theirs.identity(t, pki.VIP("cp-1"))), "unknown authority"},
		"changed on the way":    {[]byte(strings.Replace(string(good), `"Body":"`, `"Body":"AAAA`, 1)), "verif"},
		"no packet":             {[]byte("hello"), "decode"},
		"no certificate":        {[]byte("{}"), "x509"},
	} {
		if got, err := receiver.verify(test.data, "cp-1", now); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %+v, %v, want an error with %q", name, got, err, test.want)
		}
	}
	if got, err := receiver.verify(good, "cp-1", now); err != nil || got != advert {
		t.Errorf("got %+v, %v, want %+v", got, err, advert)
	}
	if _, err := receiver.verify(good, "cp-1", now); err == nil || !strings.Contains(err.Error(), "recorded") {
		t.Errorf("the same packet again: %v", err)
	}
	if _, err := receiver.verify(packet(honest), "cp-1", now); err != nil { // within the same instant
		t.Errorf("the next packet: %v", err)
	}
	for _, clock := range []time.Duration{time.Minute, 0} { // ahead, and then corrected while it restarts
		data, err := ours.identity(t, pki.VIP("cp-1")).sign(advert, now.Add(clock+time.Second))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := receiver.verify(data, "cp-1", now); err != nil {
			t.Errorf("clock ahead by %s: %v", clock, err)
		}
	}
}

func FuzzVerify(f *testing.F) {
	a := newAuthority(f)
	id := a.identity(f, pki.VIP("cp-1"))
	good, err := id.sign(Advert{Ready: true}, time.Now())
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add([]byte(`{"Certificate":"MAA="}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if got, err := (&Identity{Roots: a.roots}).verify(data, "cp-1", time.Now()); err == nil && got != (Advert{Ready: true}) {
			t.Errorf("%q is accepted as %+v", data, got)
		}
	})
}

// The service goes on through a renewal of its certificate, and through a moment at which
// the files cannot be read. Only once the old one has expired is that an error.
func TestRenewedCertificate(t *testing.T) {
	ours, now := newAuthority(t), time.Now()
	id, other := ours.identity(t, pki.VIP("cp-1")), ours.identity(t, pki.VIP("cp-2"))
	renewed := ours.issue(t, pki.VIP("cp-1"))
	var next *tls.Certificate
	var fault error
	id.Renewed = func() (*tls.Certificate, error) { return next, fault }
	for _, step := range []struct {
		next  *tls.Certificate
		fault error
		after time.Duration
		want  []byte // nil is an error
	}{
		{want: id.Certificate.Certificate[0]},
		{fault: os.ErrNotExist, want: id.Certificate.Certificate[0]},
		{next: &renewed, want: renewed.Certificate[0]},
		{want: renewed.Certificate[0]},
		{fault: os.ErrNotExist, after: 2 * pki.LeafValidity},
	} {
		next, fault = step.next, step.fault
		data, err := id.sign(Advert{}, now.Add(step.after))
		if step.want == nil {
			if err == nil {
				t.Error("an expired certificate that cannot be replaced is no error")
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		var p packet
		if err := json.Unmarshal(data, &p); err != nil || !bytes.Equal(p.Certificate, step.want) {
			t.Errorf("%+v: signed with another certificate (%v)", step, err)
		}
		if _, err := other.verify(data, "cp-1", now); err != nil {
			t.Error(err)
		}
	}
}

func TestReload(t *testing.T) {
	ours, dir := newAuthority(t), t.TempDir()
	write := func(at time.Time) []byte {
		t.Helper()
		pair := ours.issue(t, pki.VIP("cp-1"))
		key, err := pki.EncodeKey(pair.PrivateKey.(crypto.Signer))
		if err != nil {
			t.Fatal(err)
		}
		for name, data := range map[string][]byte{"crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}), "key": key} {
			if err := errors.Join(os.WriteFile(filepath.Join(dir, name), data, 0o600), os.Chtimes(filepath.Join(dir, name), at, at)); err != nil {
				t.Fatal(err)
			}
		}
		return pair.Certificate[0]
	}
	reload := Reload(filepath.Join(dir, "crt"), filepath.Join(dir, "key"))
	if _, err := reload(); err == nil {
		t.Error("no file is no error")
	}
	for i := range 3 {
		want := write(time.Now().Add(time.Duration(i) * time.Minute))
		if got, err := reload(); err != nil || got == nil || !bytes.Equal(got.Certificate[0], want) {
			t.Fatalf("%d: not loaded: %v", i, err)
		}
		if got, err := reload(); err != nil || got != nil {
			t.Errorf("%d: loaded again, %v", i, err)
		}
	}
}
