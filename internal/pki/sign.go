// SPDX-License-Identifier: Apache-2.0

package pki

import (
	"bytes"
	"crypto"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// PEM block types.
const (
	certBlock = "CERTIFICATE"
	csrBlock  = "CERTIFICATE REQUEST"
	keyBlock  = "PRIVATE KEY" // PKCS#8
	pubBlock  = "PUBLIC KEY"  // PKIX
)

// NewKey makes a key. P-256 is what every TLS peer in a cluster supports, and
// it takes microseconds where RSA takes a good part of a second on a small
// machine.
func NewKey() (crypto.Signer, error) { return newECDSAKey(elliptic.P256()) }

// EncodeKey gives the key as PKCS#8 PEM. Whoever writes it uses mode 0600.
func EncodeKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode private key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: keyBlock, Bytes: der}), nil
}

// EncodePublicKey gives the public half as PKIX PEM, the form that
// kube-apiserver's --service-account-key-file takes.
func EncodePublicKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, fmt.Errorf("encode public key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: pubBlock, Bytes: der}), nil
}

// ParseKey reads what EncodeKey wrote, and the older formats in which kubeadm writes keys
// (k8s.io/client-go/util/keyutil, MarshalPrivateKeyToPEM).
func ParseKey(keyPEM []byte) (crypto.Signer, error) {
	var parsed any
	der, err := block(keyPEM, keyBlock)
	if err == nil {
		parsed, err = x509.ParsePKCS8PrivateKey(der)
	} else if der, other := block(keyPEM, "RSA "+keyBlock); other == nil {
		parsed, err = x509.ParsePKCS1PrivateKey(der)
	} else if der, other := block(keyPEM, "EC "+keyBlock); other == nil {
		parsed, err = x509.ParseECPrivateKey(der)
	}
	if err != nil {
		return nil, fmt.Errorf("parse private key: %w", err)
	}
	key, ok := parsed.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("parse private key: %T cannot sign", parsed)
	}
	return key, nil
}

// NewServiceAccountKey is Algorithm.NewServiceAccountKey with ECDSAP256.
func NewServiceAccountKey() (pubPEM, keyPEM []byte, err error) {
	return ECDSAP256.NewServiceAccountKey()
}

// NewCA is Algorithm.NewCA with ECDSAP256.
func NewCA(commonName string, now time.Time, validity time.Duration) (certPEM, keyPEM []byte, err error) {
	return ECDSAP256.NewCA(commonName, now, validity)
}

// CSR asks for the certificate of the request, with the key that stays here.
func CSR(key crypto.Signer, r Request) ([]byte, error) {
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
		Subject:     subject(r),
		DNSNames:    r.DNSNames,
		IPAddresses: netIPs(r.IPs),
	}, key)
	if err != nil {
		return nil, fmt.Errorf("ask for certificate %s: %w", r.Name, err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: csrBlock, Bytes: der}), nil
}

// Sign answers a CSR. Names, usages and lifetime come from allowed, never from
// the CSR; a CSR that asks for more is refused rather than trimmed, because
// its sender would not work with less.
//
// Of several CAs the one that has the key signs. If one of the others has certified the same
// key (CA.Bridge), the result has that certificate too.
func Sign(caCertPEM, caKeyPEM, csrPEM []byte, allowed Request, now time.Time) ([]byte, error) {
	ca, chain, caKey, err := authority(caCertPEM, caKeyPEM, now)
	if err != nil {
		return nil, fmt.Errorf("sign certificate %s: authority %s: %w", allowed.Name, allowed.CA, err)
	}
	csr, err := parseCSR(csrPEM)
	if err == nil {
		err = within(csr, allowed)
	}
	if err != nil {
		return nil, fmt.Errorf("sign certificate %s: %w", allowed.Name, err)
	}
	leaf, err := leafTemplate(allowed, now)
	if err != nil {
		return nil, err
	}
	if leaf.NotAfter.After(ca.NotAfter) {
		// A leaf that outlives its authority fails without a warning.
		leaf.NotAfter = ca.NotAfter
	}
	der, err := x509.CreateCertificate(rand.Reader, leaf, ca, csr.PublicKey, caKey)
	if err != nil {
		return nil, fmt.Errorf("sign certificate %s by %s: %w", allowed.Name, allowed.CA, err)
	}
	if allowed.Name == APIServer(nil, nil).Name && !bytes.Equal(ca.RawIssuer, ca.RawSubject) {
		chain = append(chain, ca) // for clients that only have the root above it
	}
	signed := pem.EncodeToMemory(&pem.Block{Type: certBlock, Bytes: der})
	for _, other := range chain {
		signed = append(signed, pem.EncodeToMemory(&pem.Block{Type: certBlock, Bytes: other.Raw})...)
	}
	return signed, nil
}

// authority returns the CA that has a key, and what else certifies that key.
func authority(certPEM, keyPEM []byte, now time.Time) (ca *x509.Certificate, chain []*x509.Certificate, key crypto.Signer, err error) {
	all, err := parseCerts(certPEM)
	if err != nil {
		return nil, nil, nil, err
	}
	if key, err = ParseKey(keyPEM); err != nil {
		return nil, nil, nil, err
	}
	if ca, chain = signerOf(all, key.Public()); ca == nil {
		return nil, nil, nil, errors.New("the key belongs to another certificate")
	}
	return ca, chain, key, validNow(ca, now) // a host that starts with a wrong clock must not replace what works
}

// CheckCSR returns the error for which Sign would refuse a CSR.
func CheckCSR(csrPEM []byte, allowed Request) error {
	csr, err := parseCSR(csrPEM)
	if err != nil {
		return err
	}
	return within(csr, allowed)
}

func leafTemplate(r Request, now time.Time) (*x509.Certificate, error) {
	usages, err := r.extKeyUsages()
	if err != nil {
		return nil, err
	}
	leaf, err := template(now, r.Validity)
	if err != nil {
		return nil, err
	}
	leaf.Subject = subject(r)
	leaf.DNSNames = r.DNSNames
	leaf.IPAddresses = netIPs(r.IPs)
	leaf.KeyUsage = x509.KeyUsageDigitalSignature
	leaf.ExtKeyUsage = usages
	leaf.BasicConstraintsValid = true
	return leaf, nil
}

func template(now time.Time, validity time.Duration) (*x509.Certificate, error) {
	if validity <= 0 {
		return nil, fmt.Errorf("make certificate: validity is %v, want more than nothing", validity)
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 128))
	if err != nil {
		return nil, fmt.Errorf("make serial number: %w", err)
	}
	return &x509.Certificate{
		SerialNumber: serial.Add(serial, big.NewInt(1)), // RFC 5280 wants it positive
		NotBefore:    now.Add(-Backdate).UTC(),
		NotAfter:     now.Add(validity).UTC(),
	}, nil
}

func parseCSR(csrPEM []byte) (*x509.CertificateRequest, error) {
	der, err := block(csrPEM, csrBlock)
	if err != nil {
		return nil, err
	}
	csr, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return nil, fmt.Errorf("parse certificate request: %w", err)
	}
	if err := csr.CheckSignature(); err != nil {
		return nil, fmt.Errorf("certificate request is not signed by its own key: %w", err)
	}
	return csr, nil
}

// within says what the CSR asks for that the request does not allow.
func within(csr *x509.CertificateRequest, allowed Request) error {
	var errs []error
	if csr.Subject.CommonName != allowed.CommonName {
		errs = append(errs, fmt.Errorf("asks for common name %q, allowed is %q", csr.Subject.CommonName, allowed.CommonName))
	}
	errs = append(errs,
		extra("organizations", csr.Subject.Organization, allowed.Organization),
		extra("DNS names", csr.DNSNames, allowed.DNSNames),
		extra("addresses", addrStrings(csr.IPAddresses), ipStrings(allowed.IPs)))
	if len(csr.EmailAddresses) > 0 || len(csr.URIs) > 0 {
		errs = append(errs, errors.New("asks for mail addresses or URIs, none are ever allowed"))
	}
	return errors.Join(errs...)
}

func extra(what string, have, allowed []string) error {
	var more []string
	for _, s := range have {
		if !slices.Contains(allowed, s) {
			more = append(more, s)
		}
	}
	if len(more) == 0 {
		return nil
	}
	return fmt.Errorf("asks for %s %s beyond the allowed %s", what, strings.Join(more, ", "), strings.Join(allowed, ", "))
}

func subject(r Request) pkix.Name {
	return pkix.Name{CommonName: r.CommonName, Organization: r.Organization}
}

func netIPs(addrs []netip.Addr) []net.IP {
	out := make([]net.IP, len(addrs))
	for i, a := range addrs {
		out[i] = net.IP(a.AsSlice())
	}
	return out
}

func ipStrings(addrs []netip.Addr) []string {
	out := make([]string, len(addrs))
	for i, a := range addrs {
		out[i] = a.Unmap().String()
	}
	return out
}

func addrStrings(ips []net.IP) []string {
	out := make([]string, len(ips))
	for i, ip := range ips {
		out[i] = ip.String()
	}
	return out
}

func block(data []byte, want string) ([]byte, error) {
	b, _ := pem.Decode(data)
	if b == nil {
		return nil, fmt.Errorf("no PEM block found, want %q", want)
	}
	if b.Type != want {
		return nil, fmt.Errorf("PEM block is %q, want %q", b.Type, want)
	}
	return b.Bytes, nil
}
