// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	xssh "golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/muster-project/muster/inventory"
)

// verifier checks a machine's host key.
type verifier struct {
	hop    hop
	pinned xssh.PublicKey // nil if the inventory has none
	known  []record
	logf   func(string, ...any)
	err    error          // result of check: a handshake error loses its type
	key    xssh.PublicKey // that the machine has shown, without a certificate
}

func newVerifier(h hop, logf func(string, ...any)) (*verifier, error) {
	v := &verifier{hop: h, logf: logf}
	if h.hostKey != "" {
		key, _, _, _, err := xssh.ParseAuthorizedKey([]byte(h.hostKey))
		if err != nil {
			return nil, fmt.Errorf("read the pinned host key of %s: %w", h.address(), err)
		}
		v.pinned = key
		return v, nil
	}
	var err error
	v.known, err = readKnown(h.knownHosts, v.names())
	return v, err
}

// name returns the machine's name in known_hosts: the HostKeyAlias unchanged, or
// the host, with its port unless that is 22. The library's knownhosts.Normalize
// differs from OpenSSH for IPv6 addresses with port 22.
func (v *verifier) name() string {
	host := strings.ToLower(v.hop.host)
	if v.hop.port != 22 {
		host = fmt.Sprintf("[%s]:%d", host, v.hop.port)
	}
	return cmp.Or(v.hop.keyName, host)
}

// names returns name and then, as OpenSSH does, the host without its port, which
// is used if the first is not known. Programs that use the library write [::1]
// for ::1.
func (v *verifier) names() []string {
	names := []string{v.name()}
	if v.hop.keyName != "" {
		return names
	}
	host := strings.ToLower(v.hop.host)
	if v.hop.port != 22 {
		names = append(names, host)
	}
	if strings.Contains(host, ":") {
		names = append(names, "["+host+"]")
	}
	return names
}

// records returns the records of the first name that has any.
func (v *verifier) records(marker string) []record {
	for _, name := range v.names() {
		if found := about(v.known, marker, name); len(found) > 0 {
			return found
		}
	}
	return nil
}

// algorithms returns all supported key types, those known for the machine first:
// otherwise it could send a key of another type, which would look like a changed
// one.
func (v *verifier) algorithms() []string {
	var all []string
	if v.pinned != nil {
		all = signatureTypes(v.pinned.Type())
	} else if len(v.records(authority)) > 0 {
		all = []string{
			xssh.CertAlgoED25519v01, xssh.CertAlgoECDSA256v01, xssh.CertAlgoECDSA384v01, xssh.CertAlgoECDSA521v01,
			xssh.CertAlgoRSASHA512v01, xssh.CertAlgoRSASHA256v01,
		}
	}
	for _, r := range v.records("") {
		all = append(all, signatureTypes(r.key.Type())...)
	}
	all = append(all,
		xssh.KeyAlgoED25519, xssh.KeyAlgoECDSA256, xssh.KeyAlgoECDSA384, xssh.KeyAlgoECDSA521, xssh.KeyAlgoRSASHA512, xssh.KeyAlgoRSASHA256)
	allowed := v.hop.algorithms.hostKeys
	if len(allowed) > 0 {
		all = append(all, allowed...) // those of an old machine, if the configuration allows them
	}
	var out []string
	for _, a := range all {
		if !slices.Contains(out, a) && (len(allowed) == 0 || slices.Contains(allowed, a)) {
			out = append(out, a)
		}
	}
	return out
}

// signatureTypes returns the signature algorithms of a key type: RSA has two that
// are secure.
func signatureTypes(keyType string) []string {
	if keyType == xssh.KeyAlgoRSA {
		return []string{xssh.KeyAlgoRSASHA512, xssh.KeyAlgoRSASHA256}
	}
	return []string{keyType}
}

// check is the callback of the handshake.
func (v *verifier) check(_ string, _ net.Addr, key xssh.PublicKey) error {
	v.err, v.key = v.verdict(key), key
	if cert, ok := key.(*xssh.Certificate); ok {
		v.key = cert.Key
	}
	return v.err
}

func (v *verifier) verdict(key xssh.PublicKey) error {
	if v.pinned != nil {
		if (record{key: v.pinned}).holds(key) {
			return nil
		}
		return &HostKeyChangedError{Address: v.hop.address(), Where: "the inventory", Known: fingerprint(v.pinned), Got: fingerprint(key),
			remedies: "if the machine was reinstalled, correct its hostKey; otherwise stop, because someone may be intercepting the connection"}
	}
	if cert, ok := key.(*xssh.Certificate); ok {
		if done, err := v.certificate(cert); done {
			return err
		}
		key = cert.Key // no trusted authority: use it as a plain key
	}
	if err := v.find(key); !errors.Is(err, errNotKnown) {
		return err
	}
	if v.hop.firstContact == inventory.AcceptNew {
		return v.accept(key)
	}
	unknown := &HostKeyUnknownError{Address: v.hop.address(), Fingerprint: fingerprint(key), Line: v.line(key), File: v.hop.ownHosts}
	unknown.accept = func() error { return v.accept(key) }
	return unknown
}

var errNotKnown = errors.New("no key is known")

// find searches the known keys for the key.
func (v *verifier) find(key xssh.PublicKey) error {
	for _, name := range v.names() {
		for _, r := range about(v.known, revoked, name) {
			if r.holds(key) {
				return &HostKeyChangedError{Address: v.hop.address(), Where: r.place(), Got: fingerprint(key), Revoked: true}
			}
		}
	}
	known := v.records("")
	if len(known) == 0 {
		return errNotKnown
	}
	// A key of a type that is not recorded counts as changed too: if it were a
	// first contact, an attacker could choose another type.
	old := known[0]
	for _, r := range known {
		if r.holds(key) {
			return nil
		}
		if r.key.Type() == key.Type() && old.key.Type() != key.Type() {
			old = r
		}
	}
	if v.hop.port != 22 && about(known, "", v.name()) == nil {
		return errNotKnown // the key of another port: it can confirm a machine, but not contradict it
	}
	return &HostKeyChangedError{Address: v.hop.address(), Where: old.place(), Known: fingerprint(old.key), Got: fingerprint(key),
		remedies: fmt.Sprintf("if the machine was reinstalled, run `ssh-keygen -R '%s' -f %s`; otherwise stop, because someone may be intercepting the connection",
			v.name(), old.file)}
}

// certificate checks a host certificate. done is false if known_hosts has no
// authority for the machine.
func (v *verifier) certificate(cert *xssh.Certificate) (done bool, err error) {
	if !slices.ContainsFunc(v.records(authority), func(r record) bool { return r.holds(cert.SignatureKey) }) {
		return false, nil
	}
	for _, key := range []xssh.PublicKey{cert.SignatureKey, cert.Key} {
		var changed *HostKeyChangedError
		if errors.As(v.find(key), &changed) && changed.Revoked {
			return true, changed
		}
	}
	if cert.CertType != xssh.HostCert {
		return true, fmt.Errorf("check the host certificate of %s: it is a user certificate", v.hop.address())
	}
	if err := new(xssh.CertChecker).CheckCert(cmp.Or(v.hop.keyName, v.hop.host), cert); err != nil {
		return true, fmt.Errorf("check the host certificate of %s: %w; have the authority sign the host's key again", v.hop.address(), err)
	}
	return true, nil
}

// line returns the known_hosts line for the key.
func (v *verifier) line(key xssh.PublicKey) string {
	name := v.name()
	if v.hop.hashNames {
		name = knownhosts.HashHostname(name)
	}
	return name + " " + strings.TrimSpace(string(xssh.MarshalAuthorizedKey(key)))
}

// accept writes the key of a first contact. It reads known_hosts again, because
// another connection may have added the machine.
func (v *verifier) accept(key xssh.PublicKey) error {
	file := v.hop.ownHosts
	if file == "" {
		return fmt.Errorf("accept the host key of %s: no known_hosts file to write it to; write ssh.knownHosts", v.hop.address())
	}
	var known error
	err := change(file, func(f *os.File) error {
		again := &verifier{hop: v.hop}
		var err error
		if again.known, err = readKnown(v.hop.knownHosts, v.names()); err != nil {
			return err
		}
		if known = again.find(key); !errors.Is(known, errNotKnown) {
			return nil
		}
		known = nil
		if err := appendLine(f, v.line(key)); err != nil {
			return err
		}
		v.logf("first contact with %s: %s is now in %s", v.hop.address(), fingerprint(key), file)
		return nil
	})
	if err != nil {
		return fmt.Errorf("accept the host key of %s: %w", v.hop.address(), err)
	}
	return known
}

func fingerprint(key xssh.PublicKey) string { return key.Type() + " " + xssh.FingerprintSHA256(key) }
