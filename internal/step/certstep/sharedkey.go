// SPDX-License-Identifier: Apache-2.0

package certstep

import (
	"bytes"
	"context"
	"encoding/pem"
	"fmt"
	"os"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
)

// SharedKey copies the key of a CA, or the one that signs service account tokens, to a
// further control plane. The key passes through the memory of the operator's computer,
// and is never on its disk.
type SharedKey struct {
	CA                pki.CA // see pki.IsShared
	CertPath, KeyPath string
	Owner             string // of the key
	Current           string `json:",omitempty"` // see CACopy
}

var _ = step.Declare[SharedKey]("shared-key", step.ReasonKeys)

func (s SharedKey) Requests() step.Requests { return step.Requests{Keys: []pki.CA{s.CA}} }

// Copies implements CACopy.
func (s SharedKey) Copies() pki.CA { return s.CA }

// With implements CACopy.
func (s SharedKey) With(cert []byte) step.Step {
	s.Current = string(cert)
	return s
}

func (SharedKey) ReadsClock() {}

func (s SharedKey) String() string {
	return fmt.Sprintf("key of %s, from another control plane", s.CA)
}

// Touches returns both files.
func (s SharedKey) Touches() []step.Touch { return step.TouchPaths(s.CertPath, s.KeyPath) }

// Done reports whether the certificate is the cluster's and the key matches it.
func (s SharedKey) Done(ctx context.Context, h *host.Host) (bool, error) {
	right, err := pairRight(h, s.CertPath, s.KeyPath, s.Owner)
	if err != nil || !right {
		return false, err
	}
	pair, err := readAll(h, s.CertPath, s.KeyPath)
	if err != nil || pair == nil {
		return false, err
	}
	want, err := currentCA(ctx, h, s.CA, s.Current)
	return err == nil && bytes.Equal(pair[0], want) && s.belongs(pair[0], pair[1], h), err
}

func (s SharedKey) belongs(cert, key []byte, h *host.Host) bool {
	if s.CA.Base() != pki.ServiceAccounts {
		return pki.MatchesCA(cert, key, s.CA, h.Now()) == nil
	}
	private, err := pki.ParseKey(key)
	if err != nil {
		return false
	}
	public, err := pki.EncodePublicKey(private)
	return err == nil && bytes.Equal(public, cert)
}

// Do fetches both files. It does not replace an existing key of another CA, which may
// be the only copy of another cluster's.
func (s SharedKey) Do(ctx context.Context, h *host.Host) error {
	cert, err := currentCA(ctx, h, s.CA, s.Current)
	if err != nil {
		return err
	}
	own, _ := os.ReadFile(h.Path(s.KeyPath)) // a missing key belongs to no certificate
	have, err := os.ReadFile(h.Path(s.CertPath))
	block, _ := pem.Decode(have)
	damaged := block == nil && s.belongs(cert, own, h)
	if _, renewed := pki.CompareCAs(have, cert); err == nil && !damaged && !renewed && !bytes.Equal(have, cert) {
		return fmt.Errorf("%s belongs to another cluster than the other control planes' %s: muster never replaces a CA by itself; `muster reset` this host first",
			s.CertPath, s.CA.CertFile())
	}
	key, err := h.Upstream.SharedKey(ctx, s.CA)
	if err != nil {
		return fmt.Errorf("fetch the key of %s from another control plane: %w", s.CA, err)
	}
	if err := h.WriteFile(s.KeyPath, 0o600, s.Owner, bytes.NewReader(key)); err != nil {
		return err
	}
	return h.WriteFile(s.CertPath, 0o644, "", bytes.NewReader(cert))
}
