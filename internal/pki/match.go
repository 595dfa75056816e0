// SPDX-License-Identifier: Apache-2.0

package pki

import (
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Matches says whether the certificate is the one the request asks for: signed
// by this authority, or one of several, with exactly these names and usages, belonging to this
// key, valid now and not due for renewal, and not valid for longer than it may
// be. nil means it is right; otherwise the error lists everything that is wrong,
// which is also why it has to be issued again.
func Matches(certPEM, keyPEM, caPEM []byte, r Request, now time.Time) error {
	cert, err := parseCert(certPEM)
	if err != nil {
		return fmt.Errorf("certificate %s: %w", r.Name, err)
	}
	key, err := ParseKey(keyPEM)
	if err != nil {
		return fmt.Errorf("certificate %s: %w", r.Name, err)
	}
	authorities, err := parseCerts(caPEM)
	if err != nil {
		return fmt.Errorf("certificate %s: authority %s: %w", r.Name, r.CA, err)
	}
	var errs []error
	if !samePublic(cert.PublicKey, key.Public()) {
		errs = append(errs, errors.New("key belongs to another certificate"))
	}
	if !Signed(cert, caPEM, "") {
		errs = append(errs, fmt.Errorf("not signed by the authority %s: %w", r.CA, cert.CheckSignatureFrom(authorities[0])))
	}
	// A shorter validity is that of a CA that ends, or of an inventory that has changed.
	if life := cert.NotAfter.Sub(cert.NotBefore) - Backdate; life > r.Validity+time.Second {
		errs = append(errs, fmt.Errorf("it is valid for %s, want %s", days(life), days(r.Validity)))
	}
	if err := errors.Join(append(errs, fresh(cert, now), Describes(r, cert))...); err != nil {
		return fmt.Errorf("certificate %s: %w", r.Name, err)
	}
	return nil
}

// OnlyDue reports whether a certificate matches its request except that it is due for renewal, and is not overdue yet.
func OnlyDue(certPEM, keyPEM, caPEM []byte, r Request, now time.Time) bool {
	cert, err := parseCert(certPEM)
	if err != nil || validNow(cert, now) != nil || Overdue(cert.NotBefore, cert.NotAfter, now) {
		return false
	}
	return fresh(cert, now) != nil && Matches(certPEM, keyPEM, caPEM, r, cert.NotBefore) == nil
}

// Overdue reports whether a host should have renewed a certificate with this period of validity by now.
func Overdue(from, until, now time.Time) bool { return until.Sub(now) < until.Sub(from)/4 }

// MatchesCA says whether the authority can go on: it is one, the key is its
// own, and it is valid now. Its age is not judged: replacing an authority is
// decided by people.
// Of several certificates it judges the one that has the key.
func MatchesCA(certPEM, keyPEM []byte, ca CA, now time.Time) error {
	all, err := parseCerts(certPEM)
	if err != nil {
		return fmt.Errorf("authority %s: %w", ca, err)
	}
	key, err := ParseKey(keyPEM)
	if err != nil {
		return fmt.Errorf("authority %s: %w", ca, err)
	}
	var errs []error
	cert, _ := signerOf(all, key.Public())
	if cert == nil {
		cert = all[0]
		errs = append(errs, errors.New("key belongs to another certificate"))
	}
	if !cert.IsCA {
		errs = append(errs, errors.New("certificate is not an authority's"))
	}
	errs = append(errs, validNow(cert, now))
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("authority %s: %w", ca, err)
	}
	return nil
}

// Fresh says whether a certificate is valid now and not due for renewal, which
// begins with the last third of its life.
func Fresh(certPEM []byte, now time.Time) error {
	cert, err := parseCert(certPEM)
	if err != nil {
		return err
	}
	return fresh(cert, now)
}

// noticed is the least time between the renewal of a certificate and the end of the
// old one. Clients of Kubernetes that keep a connection read their certificate again
// every five minutes (k8s.io/client-go/transport, CertCallbackRefreshDuration), and a
// host looks for certificates to renew every minute at most.
const noticed = 7 * time.Minute

func fresh(cert *x509.Certificate, now time.Time) error {
	if err := validNow(cert, now); err != nil {
		return err
	}
	life := cert.NotAfter.Sub(cert.NotBefore)
	if left := cert.NotAfter.Sub(now); left < max(life/3, min(noticed, life/2)) {
		return fmt.Errorf("expires %s, %s are left of %s", cert.NotAfter.Format(time.RFC3339), days(left), days(life))
	}
	return nil
}

func validNow(cert *x509.Certificate, now time.Time) error {
	if now.After(cert.NotAfter) {
		return fmt.Errorf("expired %s", cert.NotAfter.Format(time.RFC3339))
	}
	if now.Before(cert.NotBefore) {
		return fmt.Errorf("not valid before %s, this host's clock says %s", cert.NotBefore.Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	return nil
}

// Describes returns nil if a certificate has exactly the names, addresses and usages of
// a request, and otherwise an error that lists the differences.
func Describes(r Request, cert *x509.Certificate) error {
	usages, err := r.extKeyUsages()
	if err != nil {
		return err
	}
	var errs []error
	if cert.Subject.CommonName != r.CommonName {
		errs = append(errs, fmt.Errorf("common name is %q, want %q", cert.Subject.CommonName, r.CommonName))
	}
	if !slices.Equal(sorted(cert.ExtKeyUsage), sorted(usages)) {
		errs = append(errs, fmt.Errorf("usages differ, want %q", r.Usages))
	}
	return errors.Join(append(errs,
		differ("organizations", cert.Subject.Organization, r.Organization),
		differ("DNS names", cert.DNSNames, r.DNSNames),
		differ("addresses", addrStrings(cert.IPAddresses), ipStrings(r.IPs)))...)
}

func differ(what string, have, want []string) error {
	if slices.Equal(sorted(have), sorted(want)) {
		return nil
	}
	return fmt.Errorf("%s are [%s], want [%s]", what, strings.Join(have, ", "), strings.Join(want, ", "))
}

func sorted[T interface{ ~string | ~int }](in []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(in)))
}

func samePublic(a, b crypto.PublicKey) bool {
	k, ok := a.(interface{ Equal(crypto.PublicKey) bool })
	return ok && k.Equal(b)
}

func parseCert(certPEM []byte) (*x509.Certificate, error) {
	der, err := block(certPEM, certBlock)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("parse certificate: %w", err)
	}
	return cert, nil
}

func days(d time.Duration) string {
	if d < 48*time.Hour {
		return d.Round(time.Second).String()
	}
	return fmt.Sprintf("%d days", int(d.Hours()/24))
}

// NamesOf returns the DNS names and the addresses of a certificate.
func NamesOf(certPEM []byte) ([]string, error) {
	cert, err := parseCert(certPEM)
	if err != nil {
		return nil, err
	}
	return append(cert.DNSNames, addrStrings(cert.IPAddresses)...), nil
}
