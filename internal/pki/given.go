// SPDX-License-Identifier: Apache-2.0

package pki

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// CheckCA returns why a CA that muster has not created cannot sign for a cluster, whose API servers need a certificate.
// Its certificate, the chain above it, which may be empty, and its key are PEM.
func CheckCA(cert, chain, key []byte, apiServer Request, now time.Time) error {
	if bytes.Contains(key, []byte("ENCRYPTED")) {
		return errors.New("the key has a passphrase, which `openssl pkey` removes")
	}
	if err := MatchesCA(cert, key, Kubernetes, now); err != nil {
		return errors.Unwrap(err)
	}
	ca, _, signer, err := authority(cert, key, now)
	if err != nil {
		return err
	}
	if ca.NotAfter.Before(now.AddDate(0, 0, 30)) {
		return fmt.Errorf("it expires on %s, in less than 30 days, and the cluster would then stop working", ca.NotAfter.Format(time.DateOnly))
	}
	file := slices.Concat(cert, chain)
	all, err := parseCerts(file)
	if err != nil {
		return err
	}
	roots, between := x509.NewCertPool(), x509.NewCertPool()
	roots.AddCert(all[len(all)-1])
	between.AppendCertsFromPEM(file)
	// Its constraints on names and usages only show when a certificate is verified.
	for _, r := range []Request{apiServer, SuperAdmin()} {
		leaf, err := trial(ca, signer, r, now)
		if err == nil {
			_, err = leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, CurrentTime: now, KeyUsages: leaf.ExtKeyUsage})
		}
		if err != nil {
			return fmt.Errorf("its certificate for %s would be invalid: %w", r.Name, err)
		}
	}
	return nil
}

// trial returns a certificate that is not used.
func trial(ca *x509.Certificate, key crypto.Signer, r Request, now time.Time) (*x509.Certificate, error) {
	leaf, err := leafTemplate(r, now)
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, leaf, ca, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// CompareCAs reports whether two certificates, PEM, have the same subject and key, so that each verifies what the other
// has signed, and whether next also expires later.
func CompareCAs(present, next []byte) (same, renewed bool) {
	a, errA := parseCert(present)
	b, errB := parseCert(next)
	same = errA == nil && errB == nil && b.IsCA && bytes.Equal(a.RawSubject, b.RawSubject) && samePublic(a.PublicKey, b.PublicKey)
	return same, same && b.NotAfter.After(a.NotAfter)
}
