// SPDX-License-Identifier: Apache-2.0

// Package catest creates the CAs of a company for tests.
package catest

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"testing"
	"time"
)

// CA is a certificate with its key.
type CA struct {
	Cert, Key string // PEM
	template  x509.Certificate
	key       crypto.Signer
}

// New returns a CA that is valid for two years and that parent has signed, or a root if that is nil.
func New(t testing.TB, name string, parent *CA) CA {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return CA{key: key}.Reissued(t, parent, func(c *x509.Certificate) {
		c.Subject.CommonName, c.NotBefore, c.NotAfter = name, time.Now().AddDate(0, 0, -1), time.Now().AddDate(2, 0, 0)
		c.IsCA, c.BasicConstraintsValid, c.KeyUsage = true, true, x509.KeyUsageCertSign
	})
}

// Reissued returns the CA with the same key and a changed certificate.
func (c CA) Reissued(t testing.TB, parent *CA, change func(*x509.Certificate)) CA {
	t.Helper()
	change(&c.template)
	parent = cmp.Or(parent, &c)
	cert, err := x509.CreateCertificate(rand.Reader, &c.template, &parent.template, c.key.Public(), parent.key)
	key, errKey := x509.MarshalPKCS8PrivateKey(c.key)
	if err := errors.Join(err, errKey); err != nil {
		t.Fatal(err)
	}
	c.Cert = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))
	c.Key = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	return c
}
