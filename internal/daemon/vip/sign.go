// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/muster-project/muster/internal/pki"
)

// maxPacket is more than a packet takes, and less than what networks cut up.
const maxPacket = 1400

// purpose is signed too, so that no signature made for something else, such as
// a TLS handshake, is one of an advert.
const purpose = "muster vip advert\n"

// maxSkew is how far clocks of hosts may be apart.
const maxSkew = 10 * time.Second

// packet is an advert on its way.
type packet struct {
	Body        []byte // JSON of body
	Signature   []byte // ASN.1 ECDSA over the SHA-256 of purpose and Body
	Certificate []byte // DER
}

type body struct {
	// Time in ns since 1970, greater than in each earlier packet of the host: a
	// recorded packet is of no use. WireGuard's handshake does the same.
	Time int64
	Advert
}

// Identity signs the adverts of this host and verifies those of others.
type Identity struct {
	Certificate tls.Certificate // of pki.VIP
	// Renewed returns the certificate that has replaced Certificate, or nil if none has. It
	// is called before each advert. Nil means that none ever will.
	Renewed func() (*tls.Certificate, error)
	Roots   *x509.CertPool
	// Trusted returns the CAs that have replaced Roots, or nil if none have. It is called
	// before each advert. Nil means that none ever will.
	Trusted func() (*x509.CertPool, error)

	sent int64
	last map[string]int64 // time of the last packet, by host
}

// Reload returns a function that loads a certificate and its key when they were not
// loaded yet or have changed since, and otherwise returns nil.
func Reload(certFile, keyFile string) func() (*tls.Certificate, error) {
	var loaded time.Time
	return func() (*tls.Certificate, error) {
		info, err := os.Stat(certFile)
		if err != nil || info.ModTime().Equal(loaded) {
			return nil, err
		}
		pair, err := tls.LoadX509KeyPair(certFile, keyFile)
		if err != nil {
			return nil, err
		}
		loaded = info.ModTime()
		return &pair, nil
	}
}

// ReloadRoots returns a function that loads CA certificates when they were not loaded yet or
// their file was replaced since, and otherwise returns nil.
func ReloadRoots(file string) func() (*x509.CertPool, error) {
	var loaded []byte
	return func() (*x509.CertPool, error) {
		data, err := os.ReadFile(file)
		if err != nil || bytes.Equal(data, loaded) {
			return nil, err
		}
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(data) {
			return nil, fmt.Errorf("%s holds no certificate", file)
		}
		loaded = data
		return roots, nil
	}
}

// renew takes a renewed certificate. Without one the old certificate is good until it
// expires.
func (id *Identity) renew(now time.Time) error {
	if id.Trusted != nil {
		if roots, err := id.Trusted(); err == nil && roots != nil {
			id.Roots = roots
		}
	}
	if id.Renewed == nil {
		return nil
	}
	pair, err := id.Renewed()
	if pair != nil {
		id.Certificate = *pair
	}
	if leaf := id.Certificate.Leaf; err != nil && leaf != nil && now.Before(leaf.NotAfter) {
		return nil
	}
	return err
}

// sign makes a packet of an advert.
func (id *Identity) sign(a Advert, now time.Time) ([]byte, error) {
	if err := id.renew(now); err != nil {
		return nil, fmt.Errorf("load the certificate: %w", err)
	}
	id.sent = max(id.sent+1, now.UnixNano())
	data, err := json.Marshal(body{id.sent, a})
	if err != nil {
		return nil, fmt.Errorf("encode an advert: %w", err)
	}
	key, ok := id.Certificate.PrivateKey.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("sign an advert: %T cannot sign", id.Certificate.PrivateKey)
	}
	digest := sha256.Sum256(append([]byte(purpose), data...))
	signature, err := key.Sign(rand.Reader, digest[:], crypto.SHA256)
	if err != nil {
		return nil, fmt.Errorf("sign an advert: %w", err)
	}
	return json.Marshal(packet{data, signature, id.Certificate.Certificate[0]})
}

// verify returns the advert of a packet if the named host has made it, and later
// than every other one that was verified.
func (id *Identity) verify(data []byte, host string, now time.Time) (Advert, error) {
	var p packet
	if err := json.Unmarshal(data, &p); err != nil {
		return Advert{}, fmt.Errorf("decode: %w", err)
	}
	cert, err := x509.ParseCertificate(p.Certificate)
	if err != nil {
		return Advert{}, err
	}
	if want := pki.VIP(host).CommonName; cert.Subject.CommonName != want {
		return Advert{}, fmt.Errorf("the certificate is of %q, not of %q", cert.Subject.CommonName, want)
	}
	usages := []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if _, err := cert.Verify(x509.VerifyOptions{Roots: id.Roots, CurrentTime: now, KeyUsages: usages}); err != nil {
		return Advert{}, err
	}
	if err := cert.CheckSignature(x509.ECDSAWithSHA256, append([]byte(purpose), p.Body...), p.Signature); err != nil {
		return Advert{}, err
	}
	var b body
	if err := json.Unmarshal(p.Body, &b); err != nil {
		return Advert{}, fmt.Errorf("decode: %w", err)
	}
	// A last packet from the future was made before that host's clock was corrected.
	if last := id.last[host]; b.Time <= last && last <= now.Add(maxSkew).UnixNano() {
		return Advert{}, errors.New("it is not newer than the last one: it was recorded, or that host's clock was set back")
	}
	if id.last == nil {
		id.last = map[string]int64{}
	}
	id.last[host] = b.Time
	return b.Advert, nil
}
