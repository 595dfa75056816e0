// SPDX-License-Identifier: Apache-2.0

package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"time"
)

// Algorithm is that of the key of a CA, or of service accounts. Empty is ECDSAP256. The keys
// of hosts are always of that kind, as the kubelet creates no others.
type Algorithm string

// The algorithms. They are a part of those that kubeadm offers
// (k8s.io/kubernetes/cmd/kubeadm/app/apis/kubeadm, EncryptionAlgorithmType). Ed25519 is not
// among these: API servers cannot sign tokens with it (pkg/serviceaccount/jwt.go). With
// longer RSA keys the adverts of muster-vip would not fit into one packet.
const (
	ECDSAP256 Algorithm = "ecdsa-p256"
	ECDSAP384 Algorithm = "ecdsa-p384"
	RSA3072   Algorithm = "rsa-3072"
)

const rsaBits = 3072

// Algorithms returns all algorithms.
func Algorithms() []Algorithm { return []Algorithm{ECDSAP256, ECDSAP384, RSA3072} }

// NewKey creates a key.
func (a Algorithm) NewKey() (crypto.Signer, error) {
	switch a {
	case "", ECDSAP256:
		return NewKey()
	case ECDSAP384:
		return newECDSAKey(elliptic.P384())
	case RSA3072:
		key, err := rsa.GenerateKey(rand.Reader, rsaBits)
		if err != nil {
			return nil, fmt.Errorf("create RSA key: %w", err)
		}
		return key, nil
	}
	return nil, fmt.Errorf("create a key: no algorithm has the name %q", string(a))
}

// algorithmOf returns the algorithm of a public key; empty if it is none of these.
func algorithmOf(key crypto.PublicKey) Algorithm {
	switch key := key.(type) {
	case *ecdsa.PublicKey:
		switch key.Curve {
		case elliptic.P256():
			return ECDSAP256
		case elliptic.P384():
			return ECDSAP384
		}
	case *rsa.PublicKey:
		if key.N.BitLen() == rsaBits {
			return RSA3072
		}
	}
	return ""
}

func newECDSAKey(curve elliptic.Curve) (crypto.Signer, error) {
	key, err := ecdsa.GenerateKey(curve, rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("create ECDSA key: %w", err)
	}
	return key, nil
}

// NewServiceAccountKey creates the pair that signs and verifies service account tokens.
// kube-apiserver signs ES256, ES384 or RS256 tokens with it
// (k8s.io/kubernetes/pkg/serviceaccount/jwt.go).
func (a Algorithm) NewServiceAccountKey() (pubPEM, keyPEM []byte, err error) {
	key, err := a.NewKey()
	if err != nil {
		return nil, nil, err
	}
	if keyPEM, err = EncodeKey(key); err != nil {
		return nil, nil, err
	}
	if pubPEM, err = EncodePublicKey(key); err != nil {
		return nil, nil, err
	}
	return pubPEM, keyPEM, nil
}

// NewCA creates an authority: a self-signed certificate and its key.
func (a Algorithm) NewCA(commonName string, now time.Time, validity time.Duration) (certPEM, keyPEM []byte, err error) {
	key, err := a.NewKey()
	if err != nil {
		return nil, nil, err
	}
	template, err := template(now, validity)
	if err != nil {
		return nil, nil, err
	}
	template.Subject = pkix.Name{CommonName: commonName}
	template.KeyUsage = x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	template.BasicConstraintsValid = true
	template.IsCA = true
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, nil, fmt.Errorf("make authority %s: %w", commonName, err)
	}
	if keyPEM, err = EncodeKey(key); err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: certBlock, Bytes: der}), keyPEM, nil
}
