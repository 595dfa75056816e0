// SPDX-License-Identifier: Apache-2.0

package pki

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Login describes the certificate of a person.
type Login struct {
	// Fingerprint is the SHA-256 of the certificate, as the API server has it in a user's credential-id.
	Fingerprint string   `json:"fingerprint"`
	User        string   `json:"user"`
	Groups      []string `json:"groups,omitempty"`
	// Issued and Until are zero if only the use of the certificate is known.
	Issued time.Time `json:"issued,omitzero"`
	Until  time.Time `json:"until,omitzero"`
}

// ParseLogin describes a certificate in PEM.
func ParseLogin(certPEM []byte) (Login, error) {
	cert, err := parseCert(certPEM)
	if err != nil {
		return Login{}, err
	}
	return Login{
		Fingerprint: fmt.Sprintf("%x", sha256.Sum256(cert.Raw)),
		User:        cert.Subject.CommonName,
		Groups:      cert.Subject.Organization,
		Issued:      cert.NotBefore.Add(Backdate),
		Until:       cert.NotAfter,
	}, nil
}

// ID returns the beginning of the fingerprint, by which people name the certificate.
func (l Login) ID() string { return l.Fingerprint[:min(len(l.Fingerprint), 12)] }

// IsPerson reports whether a user is not one of the cluster's programs.
func IsPerson(user string) bool {
	reserved := func(prefix string) bool { return strings.HasPrefix(user, prefix) }
	return user != "" && !slices.Contains(ReservedUsers(), user) && !slices.ContainsFunc(ReservedPrefixes(), reserved)
}

// RevokeLogin refuses one certificate of a person.
func RevokeLogin(l Login, now time.Time) Revocation {
	return Revocation{Node: "login_" + l.ID(), User: l.User, Until: now.Add(LeafValidity), Certificates: []string{l.Fingerprint}}
}

// RevokeUser refuses all certificates that a person has by now, also those of which the cluster has no record.
func RevokeUser(user string, now time.Time) Revocation {
	return Revocation{Node: "user_" + digest(user), User: user, Until: now.Add(LeafValidity)}
}

// RevokedUser is a person whose certificates are refused, unless they have the group Later.
type RevokedUser struct{ Name, Later string }

// laterGroup returns the group of the certificates that are issued after the revocation of a user. An authorizer
// sees the groups of a certificate, but not its dates.
func (r Revocation) laterGroup() string {
	return "muster:reissued:" + digest(fmt.Sprintf("%s %d", r.User, r.Until.UnixNano()))
}

func digest(text string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) }

// Reissue returns the request of a person with the group that a revoked user needs to be accepted again.
func (r Revoked) Reissue(request Request) Request {
	for _, u := range r.Users {
		if u.Name == request.CommonName {
			request.Organization = append(slices.Clip(request.Organization), u.Later)
		}
	}
	return request
}

// Refuses reports whether the API servers refuse a person's certificate.
func (r Revoked) Refuses(l Login) bool {
	earlier := func(u RevokedUser) bool { return u.Name == l.User && !slices.Contains(l.Groups, u.Later) }
	return slices.Contains(r.Logins, l.Fingerprint) || slices.ContainsFunc(r.Users, earlier)
}
