// SPDX-License-Identifier: Apache-2.0

package certstep

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/muster-project/muster/internal/agent/host"
	hidden "github.com/muster-project/muster/internal/credentials/secret"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
)

// Authority creates a certificate authority, with its key, on this host. It never
// replaces an existing one, which has signed all other certificates.
type Authority struct {
	CA                pki.CA
	CertPath, KeyPath string
	Owner             string        // of the key
	Algorithm         pki.Algorithm `json:",omitempty"` // of a new one
	// Cert and Key are those of the inventory, in PEM, which are used instead of new ones. Key is only set
	// if the host lacks it.
	Cert string      `json:",omitempty"`
	Key  hidden.Text `json:",omitempty"`
}

var _ = step.Declare[Authority]("authority", step.ReasonKeys)

func (a Authority) Reviewed() step.Step {
	a.Key = ""
	return a
}

// wanted returns the certificate for a host that has one: a renewal replaces it.
func (a Authority) wanted(h *host.Host, cert, key []byte) ([]byte, error) {
	if _, renewed := pki.CompareCAs(cert, []byte(a.Cert)); renewed {
		return []byte(a.Cert), pki.MatchesCA([]byte(a.Cert), key, a.CA, h.Now())
	}
	return cert, nil
}

func (Authority) ReadsClock() {}

func (a Authority) String() string { return fmt.Sprintf("certificate authority %s", a.CA) }

// Touches returns both files.
func (a Authority) Touches() []step.Touch { return step.TouchPaths(a.CertPath, a.KeyPath) }

// Done reports whether the certificate and the key exist and match.
func (a Authority) Done(_ context.Context, h *host.Host) (bool, error) {
	right, err := pairRight(h, a.CertPath, a.KeyPath, a.Owner)
	if err != nil || !right {
		return false, err
	}
	pair, err := readAll(h, a.CertPath, a.KeyPath)
	if err != nil || pair == nil {
		return false, err
	}
	if cert, err := a.wanted(h, pair[0], pair[1]); !bytes.Equal(cert, pair[0]) {
		return false, err
	}
	if err := pki.MatchesCA(pair[0], pair[1], a.CA, h.Now()); err != nil {
		return false, fmt.Errorf("%s: %w; muster never replaces a CA by itself", a.CertPath, err)
	}
	return true, nil
}

// Do creates the CA. It writes the key first: after an interruption a key without a
// certificate has signed nothing and can be replaced. If both files exist, Do corrects
// their modes and owners.
func (a Authority) Do(_ context.Context, h *host.Host) error {
	pair, err := readAll(h, a.CertPath, a.KeyPath)
	if err != nil {
		return err
	}
	var cert, key []byte
	if pair != nil {
		key = pair[1]
		cert, err = a.wanted(h, pair[0], key)
	} else {
		cert, key, err = a.create(h)
	}
	if err != nil {
		return err
	}
	if err := h.WriteFile(a.KeyPath, 0o600, a.Owner, bytes.NewReader(key)); err != nil {
		return err
	}
	return h.WriteFile(a.CertPath, 0o644, "", bytes.NewReader(cert))
}

func (a Authority) create(h *host.Host) (cert, key []byte, err error) {
	_, err = os.Lstat(h.Path(a.CertPath))
	if err == nil {
		return nil, nil, fmt.Errorf("%s exists, but its key %s does not: muster never replaces a CA by itself; restore the key from a backup or another control-plane host",
			a.CertPath, a.KeyPath)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	if a.Cert != "" {
		return []byte(a.Cert), []byte(a.Key), pki.MatchesCA([]byte(a.Cert), []byte(a.Key), a.CA, h.Now())
	}
	return a.Algorithm.NewCA(a.CA.CommonName(), h.Now(), pki.CAValidity)
}

// pairRight reports whether a certificate and its key have the right modes and owners. The
// certificate is readable by all users.
func pairRight(h *host.Host, certPath, keyPath, owner string) (bool, error) {
	right, err := h.HasAttributes(keyPath, 0o600, owner)
	if err != nil || !right {
		return false, err
	}
	return h.HasAttributes(certPath, 0o644, "")
}

// SigningKey is the key pair that signs service account tokens. The public file may have
// other keys, whose tokens are valid too.
type SigningKey struct {
	PrivatePath, PublicPath, Owner string
	Algorithm                      pki.Algorithm `json:",omitempty"` // of a new one
}

var _ = step.Declare[SigningKey]("signing-key", step.ReasonKeys)

func (s SigningKey) String() string        { return "service account key" }
func (s SigningKey) Touches() []step.Touch { return step.TouchPaths(s.PrivatePath, s.PublicPath) }

// Done reports whether both files have the right modes and belong to one key.
func (s SigningKey) Done(_ context.Context, h *host.Host) (bool, error) {
	right, err := pairRight(h, s.PublicPath, s.PrivatePath, s.Owner)
	if err != nil || !right {
		return false, err
	}
	pair, err := readAll(h, s.PrivatePath, s.PublicPath)
	if err != nil || pair == nil {
		return false, err
	}
	key, err := pki.ParseKey(pair[0])
	if err != nil {
		return false, nil // Do returns the error
	}
	public, err := pki.EncodePublicKey(key)
	return err == nil && bytes.Contains(pair[1], public), err
}

// Do creates the pair, or corrects the owner and mode of an existing one. It does not
// replace a key, as that would make the tokens in use invalid.
func (s SigningKey) Do(_ context.Context, h *host.Host) error {
	private, err := os.ReadFile(h.Path(s.PrivatePath))
	if errors.Is(err, fs.ErrNotExist) {
		_, private, err = s.Algorithm.NewServiceAccountKey()
	}
	if err != nil {
		return err
	}
	key, err := pki.ParseKey(private)
	if err != nil {
		return fmt.Errorf("%s: %w: it has signed the tokens in use, so muster does not replace it; restore it from a backup, or delete it to make all tokens invalid", s.PrivatePath, err)
	}
	public, err := pki.EncodePublicKey(key)
	if err != nil {
		return fmt.Errorf("%s: %w", s.PrivatePath, err)
	}
	if err := h.WriteFile(s.PrivatePath, 0o600, s.Owner, bytes.NewReader(private)); err != nil {
		return err
	}
	return h.WriteFile(s.PublicPath, 0o644, "", bytes.NewReader(public))
}

// CACopy is a step that copies the certificate of a CA from a control plane. It requests the certificate unless it was
// sent with it.
type CACopy interface {
	// Copies returns the CA.
	Copies() pki.CA
	// With returns the step with the CA's current certificate, in PEM.
	With(cert []byte) step.Step
}

// currentCA returns sent, or requests the certificate of a CA if that is empty.
func currentCA(ctx context.Context, h *host.Host, ca pki.CA, sent string) ([]byte, error) {
	if sent != "" {
		return []byte(sent), nil
	}
	return h.Upstream.Authority(ctx, ca)
}

// Trust copies the certificate of a CA whose key is on another host.
type Trust struct {
	CA      pki.CA
	Path    string
	Current string `json:",omitempty"` // see CACopy
}

var _ = step.Declare[Trust]("trust", step.ReasonKeys)

// Copies implements CACopy.
func (t Trust) Copies() pki.CA { return t.CA }

// With implements CACopy.
func (t Trust) With(cert []byte) step.Step {
	t.Current = string(cert)
	return t
}

func (t Trust) String() string        { return fmt.Sprintf("trust %s CA in %s", t.CA, t.Path) }
func (t Trust) Touches() []step.Touch { return step.TouchPaths(t.Path) }

// Done reports whether the file is the CA's current certificate.
func (t Trust) Done(ctx context.Context, h *host.Host) (bool, error) {
	right, err := h.HasAttributes(t.Path, 0o644, "")
	if err != nil || !right {
		return false, err
	}
	got, err := os.ReadFile(h.Path(t.Path))
	if err != nil {
		return false, err
	}
	want, err := currentCA(ctx, h, t.CA, t.Current)
	return err == nil && bytes.Equal(got, want), err
}

// Do fetches the certificate.
func (t Trust) Do(ctx context.Context, h *host.Host) error {
	cert, err := currentCA(ctx, h, t.CA, t.Current)
	if err != nil {
		return err
	}
	return writeCAs(h, t.Path, cert)
}

// Certificate creates a leaf certificate. Its key is created on this host and never
// leaves it: a host with the CA's key signs a CSR.
type Certificate struct {
	Request                   pki.Request
	CertPath, KeyPath, CAPath string // CAPath: the CA that must have signed it
	Owner                     string
	// Issuer is the ID (see pki.ID) of the CA that must have signed it, if CAPath has several.
	Issuer string `json:",omitempty"`
}

var _ = step.Declare[Certificate]("certificate", step.ReasonKeys)

func (c Certificate) Requests() step.Requests {
	return step.Requests{Certificates: []pki.Request{c.Request}}
}

func (Certificate) ReadsClock() {}

func (c Certificate) String() string { return "certificate " + c.CertPath }

// Touches returns both files, and the directory with their content.
func (c Certificate) Touches() []step.Touch {
	return append(step.TouchPaths(c.CertPath, c.KeyPath), step.Touch{Kind: step.TouchPath, Name: c.pair().dir(), Whole: true})
}

func (c Certificate) pair() pair { return pair{c.CertPath, c.KeyPath, c.Owner} }

// Done reports whether the certificate is signed by the CA, has the wanted names and
// usages, matches the key, and is not about to expire.
func (c Certificate) Done(_ context.Context, h *host.Host) (bool, error) {
	pem, err := c.read(h)
	if err != nil || pem == nil {
		return false, err
	}
	return c.fits(pem[0], pem[1], pem[2], h) == nil, nil
}

// read returns the certificate, its key and the CA, or nil if one is missing or the pair has wrong attributes.
// It locks the pair, as a renewal between two reads would make the key look like another certificate's.
func (c Certificate) read(h *host.Host) ([][]byte, error) {
	unlock, err := lockDir(h.Path(c.pair().dir()))
	if err == nil {
		defer unlock()
	} else if !errors.Is(err, fs.ErrNotExist) { // plain files have no directory
		return nil, err
	}
	if right, err := c.pair().right(h); err != nil || !right {
		return nil, err
	}
	return readAll(h, c.CertPath, c.KeyPath, c.CAPath)
}

// RenewalDue is the Event.Difference of a certificate that is valid and right, and waits for its automatic renewal.
const RenewalDue = "(due for renewal)\n"

func (c Certificate) Describe(_ context.Context, h *host.Host) string {
	pem, _ := c.read(h) // Done reports the errors
	if pem != nil && pki.OnlyDue(pem[0], pem[1], pem[2], c.Request, h.Now()) && pki.SignedBy(pem[0], pem[2], c.Issuer) {
		return RenewalDue
	}
	return ""
}

// fits returns why a certificate has to be replaced; nil if it is right.
func (c Certificate) fits(cert, key, ca []byte, h *host.Host) error {
	if err := pki.Matches(cert, key, ca, c.Request, h.Now()); err != nil {
		return err
	}
	if !pki.SignedBy(cert, ca, c.Issuer) {
		return errors.New("it was signed by the previous CA")
	}
	return nil
}

// Do creates a new key and obtains its certificate. The old pair stays until the new one
// is complete, and was found to be right.
func (c Certificate) Do(ctx context.Context, h *host.Host) error {
	cert, private, err := pki.Issue(ctx, h.Upstream, c.Request)
	if err != nil {
		return err
	}
	ca, err := os.ReadFile(h.Path(c.CAPath))
	if err != nil {
		return err
	}
	if err := c.fits(cert, private, ca, h); err != nil {
		return fmt.Errorf("the new certificate cannot be used: %w; compare the clocks of the hosts", err)
	}
	return c.pair().replace(ctx, h, cert, private)
}

// Tidy removes what Do left of a former pair because it was interrupted. The API server
// then notices the new one.
func (c Certificate) Tidy(h *host.Host) error {
	unlock, err := lockDir(h.Path(c.pair().dir())) // another process may be about to complete it
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer unlock()
	return c.pair().removeFormer(h)
}

// readAll reads files of the host. It returns nil without an error if one is missing.
func readAll(h *host.Host, names ...string) ([][]byte, error) {
	all := make([][]byte, len(names))
	for i, name := range names {
		data, err := os.ReadFile(h.Path(name))
		if errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		all[i] = data
	}
	return all, nil
}
