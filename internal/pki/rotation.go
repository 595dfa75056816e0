// SPDX-License-Identifier: Apache-2.0

package pki

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Generation is one of the two CAs that a cluster has while one replaces the other. It is
// also one of two keys for service accounts.
type Generation string

// The generations. Files that have both have the former one first.
const (
	Former Generation = "former"
	New    Generation = "new"
)

// Generations returns both, in the order of files.
func Generations() []Generation { return []Generation{Former, New} }

// Other returns the other generation.
func (g Generation) Other() Generation {
	if g == New {
		return Former
	}
	return New
}

// RotationDir has the files of both generations on control planes, below the PKI
// directory. It exists only while CAs are replaced.
const RotationDir = "rotation"

// Of returns the name under which control planes keep one generation of a CA.
func (c CA) Of(g Generation) CA { return c + "." + CA(g) }

// bridgePart is the last part of a Bridge.
const bridgePart = "bridge"

// Bridge returns the name of the certificate with which a client or server that only trusts
// the former CA accepts certificates of the new one: the former CA has signed the key of the
// new one. RFC 4210, section 4.4, calls it NewWithOld.
func (c CA) Bridge() CA { return c + "." + bridgePart }

// Base returns the CA of a name that Of or Bridge has returned.
func (c CA) Base() CA {
	base, _, _ := strings.Cut(string(c), ".")
	return CA(base)
}

// rotated returns the path of a CA's file without its extension, if it is in RotationDir.
func (c CA) rotated() (stem string, ok bool) {
	return RotationDir + "/" + string(c), c != c.Base()
}

// IsShared reports whether control planes copy a CA from each other: those of Shared, and
// what a rotation adds to them.
func IsShared(c CA) bool {
	base := c.Base()
	return slices.Contains(Shared(), base) && slices.Contains([]CA{base, base.Of(Former), base.Of(New), base.Bridge()}, c)
}

// NewBridge creates the certificate of CA.Bridge. All arguments and the result are PEM.
func NewBridge(formerCert, formerKey, newCert []byte, now time.Time) ([]byte, error) {
	former, err := parseCert(formerCert)
	if err != nil {
		return nil, err
	}
	key, err := ParseKey(formerKey)
	if err != nil {
		return nil, err
	}
	next, err := parseCert(newCert)
	if err != nil {
		return nil, err
	}
	if err := validNow(former, now); err != nil {
		return nil, fmt.Errorf("sign a new CA: the previous one: %w", err)
	}
	if former.MaxPathLenZero {
		return nil, errors.New("sign a new CA: the previous one has pathlen:0: renew its certificate with the same key and pathlen:1, and apply that first")
	}
	if samePublic(former.PublicKey, next.PublicKey) {
		return nil, errors.New("the new CA has the same key as the old one: set another CA in the inventory's certificates.ca, or remove that entry")
	}
	template, err := template(now, min(former.NotAfter.Sub(now), next.NotAfter.Sub(now)))
	if err != nil {
		return nil, err
	}
	template.RawSubject = next.RawSubject
	template.KeyUsage, template.BasicConstraintsValid, template.IsCA = next.KeyUsage, true, true
	// Both CAs have one name, so Go does not set these by itself.
	template.SubjectKeyId, template.AuthorityKeyId = next.SubjectKeyId, former.SubjectKeyId
	der, err := x509.CreateCertificate(rand.Reader, template, former, next.PublicKey, key)
	if err != nil {
		return nil, fmt.Errorf("sign a new CA by the previous one: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: certBlock, Bytes: der}), nil
}

// Replacement is the state of a CA on a control plane while it is replaced.
type Replacement struct {
	Trusted []Generation // in its CertFile
	Signs   Generation   // whose key is in its KeyFile; empty if it is another one
	// Since is when the control plane began to sign with KeyFile.
	Since time.Time `json:",omitzero"`
	// IDs are those of the certificates, see ID.
	IDs       map[Generation]string
	Algorithm Algorithm // of the new one
}

// ReadReplacement returns the state of a CA. read returns the content of a file below the
// PKI directory, or nil if it is missing. ok is false if the host does not have all files of
// both generations.
func ReadReplacement(ca CA, read func(file string) []byte) (r Replacement, ok bool) {
	r.IDs = make(map[Generation]string)
	trusted, signs := read(ca.CertFile()), read(ca.KeyFile())
	for _, g := range Generations() {
		cert, key := read(ca.Of(g).CertFile()), read(ca.Of(g).KeyFile())
		if len(cert) == 0 || len(key) == 0 {
			return r, false
		}
		if bytes.Contains(trusted, cert) {
			r.Trusted = append(r.Trusted, g)
		}
		if bytes.Equal(signs, key) {
			r.Signs = g
		}
		r.IDs[g] = ID(cert)
		if private, err := ParseKey(key); err == nil {
			r.Algorithm = algorithmOf(private.Public())
		}
	}
	return r, ca == ServiceAccounts || len(read(ca.Bridge().CertFile())) > 0
}

// ID identifies a certificate or a public key, PEM: it is the SHA-256 of its DER form in
// hexadecimal. It is empty for anything else.
func ID(data []byte) string {
	b, _ := pem.Decode(data)
	if b == nil {
		return ""
	}
	return id(b.Bytes)
}

func id(der []byte) string {
	sum := sha256.Sum256(der)
	return hex.EncodeToString(sum[:])
}

// Signed reports whether one of some CAs, PEM, has signed a certificate. If issuer is not
// empty, it has to be the one with this ID.
func Signed(cert *x509.Certificate, caPEM []byte, issuer string) bool {
	all, err := parseCerts(caPEM)
	return err == nil && slices.ContainsFunc(all, func(ca *x509.Certificate) bool {
		return (issuer == "" || id(ca.Raw) == issuer) && cert.CheckSignatureFrom(ca) == nil
	})
}

// SignedBy is Signed for a certificate in PEM.
func SignedBy(certPEM, caPEM []byte, issuer string) bool {
	cert, err := parseCert(certPEM)
	return err == nil && Signed(cert, caPEM, issuer)
}

// Several reports whether a file has more than one CA: one is replaced.
func Several(caPEM []byte) bool {
	all, err := parseCerts(caPEM)
	return err == nil && len(all) > 1
}

// signerOf returns the certificate of the CA that has a key, and what else certifies the
// same key. It returns nil if there is none.
func signerOf(all []*x509.Certificate, key any) (ca *x509.Certificate, chain []*x509.Certificate) {
	for _, cert := range all {
		switch {
		case !samePublic(cert.PublicKey, key):
		case ca == nil:
			ca = cert
		default:
			chain = append(chain, cert)
		}
	}
	return ca, chain
}

// parseCerts returns the certificates of a file, at least one.
func parseCerts(data []byte) ([]*x509.Certificate, error) {
	first, err := parseCert(data)
	if err != nil {
		return nil, err
	}
	all := []*x509.Certificate{first}
	_, rest := pem.Decode(data)
	for {
		var b *pem.Block
		if b, rest = pem.Decode(rest); b == nil {
			return all, nil
		}
		if b.Type != certBlock {
			continue
		}
		cert, err := x509.ParseCertificate(b.Bytes)
		if err != nil {
			return nil, fmt.Errorf("parse certificate: %w", err)
		}
		all = append(all, cert)
	}
}
