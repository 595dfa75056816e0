// SPDX-License-Identifier: Apache-2.0

package peer

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"time"
)

// identity is a host's key for one run. Hosts compare only the key, which they receive from
// muster: a new host has no CA yet, and its clock may be wrong.
type identity struct {
	certificate tls.Certificate
	key         []byte // see protocol.Sharing
}

// newIdentity creates a key of P-256, which all TLS libraries of curl support.
func newIdentity() (identity, error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return identity{}, fmt.Errorf("create a key: %w", err)
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "muster-node"}, NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 0, 1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		return identity{}, fmt.Errorf("create a certificate: %w", err)
	}
	public, err := x509.MarshalPKIXPublicKey(private.Public())
	key := sha256.Sum256(public)
	return identity{tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, key[:]}, err
}

// presents reports whether the other side of a connection has proved that it has a key.
func presents(state *tls.ConnectionState, key []byte) bool {
	if len(state.PeerCertificates) == 0 {
		return false
	}
	got := sha256.Sum256(state.PeerCertificates[0].RawSubjectPublicKeyInfo)
	return bytes.Equal(got[:], key)
}

func (id identity) server() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{id.certificate},
		ClientAuth: tls.RequestClientCert, SessionTicketsDisabled: true,
	}
}

func (id identity) client(source []byte) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{id.certificate},
		InsecureSkipVerify: true, // the key is compared instead of a chain
		VerifyConnection: func(state tls.ConnectionState) error {
			if !presents(&state, source) {
				return errors.New("the server has another key than the source")
			}
			return nil
		},
	}
}
