// SPDX-License-Identifier: Apache-2.0

package certstep

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
)

// BridgeCertificate creates the certificate of pki.CA.Bridge on a control plane with both
// CAs.
type BridgeCertificate struct{ CA pki.CA }

var _ = step.Declare[BridgeCertificate]("bridge", step.ReasonOther)

func (b BridgeCertificate) path() string { return step.InPKI(b.CA.Bridge().CertFile()) }

func (BridgeCertificate) ReadsClock() {}

func (b BridgeCertificate) String() string {
	return fmt.Sprintf("new %s CA, signed by the previous one", b.CA)
}

// Touches returns the certificate.
func (b BridgeCertificate) Touches() []step.Touch { return step.TouchPaths(b.path()) }

// files returns the certificate and the key of the former CA, and the certificate of the new
// one; nil if one is missing.
func (b BridgeCertificate) files(h *host.Host) ([][]byte, error) {
	former, next := b.CA.Of(pki.Former), b.CA.Of(pki.New)
	return readAll(h, step.InPKI(former.CertFile()), step.InPKI(former.KeyFile()), step.InPKI(next.CertFile()), step.InPKI(next.KeyFile()))
}

// Done reports whether there is a certificate for the key of the new CA that the former one
// has signed.
func (b BridgeCertificate) Done(_ context.Context, h *host.Host) (bool, error) {
	right, err := h.HasAttributes(b.path(), 0o644, "")
	if err != nil || !right {
		return false, err
	}
	files, err := b.files(h)
	if err != nil || files == nil {
		return false, err
	}
	cert, err := os.ReadFile(h.Path(b.path()))
	return err == nil && signedBy(cert, files[0], "") && pki.MatchesCA(cert, files[3], b.CA, h.Now()) == nil, err
}

// Do creates the certificate.
func (b BridgeCertificate) Do(_ context.Context, h *host.Host) error {
	files, err := b.files(h)
	if err != nil {
		return err
	}
	if files == nil {
		return fmt.Errorf("this control plane does not have both %s CAs", b.CA)
	}
	cert, err := pki.NewBridge(files[0], files[1], files[2], h.Now())
	if err != nil {
		return err
	}
	return h.WriteFile(b.path(), 0o644, "", bytes.NewReader(cert))
}

// CurrentCA is what a control plane trusts of a CA that is replaced, and which generation
// signs. It has the files of both generations in pki.RotationDir.
type CurrentCA struct {
	CA    pki.CA // one of pki.Shared
	Trust []pki.Generation
	Sign  pki.Generation
	Owner string // of the key
	// Restart are units that read the key only when they start.
	Restart []string `json:",omitempty"`
	// RestartToTrust are units that read the certificates only when they start, and have to know
	// a second CA before it signs.
	RestartToTrust []string `json:",omitempty"`
}

var _ = step.Declare[CurrentCA]("current-ca", step.ReasonOther)

func (c CurrentCA) String() string {
	trusted := "both are trusted"
	if len(c.Trust) == 1 {
		trusted = "no other is trusted"
	}
	return fmt.Sprintf("the %s key of %s signs, and %s", c.Sign, c.CA, trusted)
}

// Touches returns both files.
func (c CurrentCA) Touches() []step.Touch { return step.TouchPaths(c.cert(), c.key()) }

func (c CurrentCA) cert() string { return step.InPKI(c.CA.CertFile()) }
func (c CurrentCA) key() string  { return step.InPKI(c.CA.KeyFile()) }

// wanted returns the content of both files, or nil if the host does not have the
// generations.
func (c CurrentCA) wanted(h *host.Host) (cert, key []byte, err error) {
	names := []string{step.InPKI(c.CA.Of(c.Sign).KeyFile())}
	for _, g := range c.Trust {
		names = append(names, step.InPKI(c.CA.Of(g).CertFile()))
	}
	if len(c.Trust) > 1 && c.CA != pki.ServiceAccounts {
		names = append(names, step.InPKI(c.CA.Bridge().CertFile()))
	}
	files, err := readAll(h, names...)
	if err != nil || files == nil {
		return nil, nil, err
	}
	return bytes.Join(files[1:], nil), files[0], nil
}

// Done compares both files.
func (c CurrentCA) Done(_ context.Context, h *host.Host) (bool, error) {
	right, err := pairRight(h, c.cert(), c.key(), c.Owner)
	if err != nil || !right {
		return false, err
	}
	cert, key, err := c.wanted(h)
	if err != nil || cert == nil {
		return false, err
	}
	have, err := readAll(h, c.cert(), c.key())
	return err == nil && have != nil && bytes.Equal(have[0], cert) && bytes.Equal(have[1], key), err
}

// Do writes the files that differ. At any point the CA that has the key is trusted.
func (c CurrentCA) Do(_ context.Context, h *host.Host) error {
	cert, key, err := c.wanted(h)
	if err != nil {
		return err
	}
	if cert == nil {
		return fmt.Errorf("this control plane lacks a generation of %s in %s: run the same command again", c.CA, step.InPKI(pki.RotationDir))
	}
	writes := []func() error{
		func() error { return c.writeCert(h, cert) },
		func() error { return c.writeKey(h, key) },
	}
	if len(c.Trust) == 1 {
		slices.Reverse(writes)
	}
	for _, write := range writes {
		if err := write(); err != nil {
			return err
		}
	}
	return nil
}

func (c CurrentCA) writeCert(h *host.Host, cert []byte) error {
	have, err := readAll(h, c.cert())
	if err != nil {
		return err
	}
	if len(c.Trust) > 1 && (have == nil || !bytes.Equal(have[0], cert)) {
		if err := step.MustRestart(h, c.RestartToTrust...); err != nil {
			return err
		}
	}
	return writeCAs(h, c.cert(), cert)
}

func (c CurrentCA) writeKey(h *host.Host, key []byte) error {
	have, err := readAll(h, c.key())
	if err != nil {
		return err
	}
	if have != nil && bytes.Equal(have[0], key) {
		right, err := h.HasAttributes(c.key(), 0o600, c.Owner)
		if err != nil || right {
			return err
		}
	} else if err := step.MustRestart(h, c.Restart...); err != nil {
		return err
	}
	return h.WriteFile(c.key(), 0o600, c.Owner, bytes.NewReader(key))
}

// writeCAs replaces a file of trusted CAs. If the first one stays, which is the one that
// counts for services that run (see Unit), so does the file's time.
func writeCAs(h *host.Host, file string, data []byte) error {
	have, err := readAll(h, file)
	if err != nil {
		return err
	}
	if have == nil || !bytes.Equal(step.FirstCertificate(have[0]), step.FirstCertificate(data)) {
		return h.WriteFile(file, 0o644, "", bytes.NewReader(data))
	}
	if bytes.Equal(have[0], data) {
		if right, err := h.HasAttributes(file, 0o644, ""); err != nil || right {
			return err
		}
	}
	before, err := os.Stat(h.Path(file))
	if err != nil {
		return err
	}
	if err := h.WriteFile(file, 0o644, "", bytes.NewReader(data)); err != nil {
		return err
	}
	return os.Chtimes(h.Path(file), before.ModTime(), before.ModTime())
}

// CALoaded waits until API servers trust a CA that is about to sign the serving certificates
// of kubelets. From Kubernetes 1.36 on they read its file every five minutes
// (k8s.io/client-go/transport, newAtomicTransportHolder); earlier ones need CurrentCA.RestartToTrust.
// Other clients verify certificates by pki.CA.Bridge, which those of kubelets do not have.
type CALoaded struct {
	step.Waits
	CA   pki.CA
	Sign pki.Generation // that will sign; if it does already, there is nothing to wait for
}

var _ = step.Declare[CALoaded]("ca-loaded", step.Stays)

// reloadTime is after how long an API server has certainly read the file again.
const reloadTime = 5*time.Minute + 10*time.Second

func (l CALoaded) String() string      { return fmt.Sprintf("API server has read the %s CAs", l.CA) }
func (CALoaded) Within() time.Duration { return reloadTime + time.Minute }

// Done reads when the file was changed.
func (l CALoaded) Done(_ context.Context, h *host.Host) (bool, error) {
	keys, err := readAll(h, step.InPKI(l.CA.KeyFile()), step.InPKI(l.CA.Of(l.Sign).KeyFile()))
	if err != nil {
		return false, err
	}
	if keys != nil && bytes.Equal(keys[0], keys[1]) {
		return true, nil
	}
	var stat unix.Stat_t
	if err := unix.Stat(h.Path(step.InPKI(l.CA.CertFile())), &stat); err != nil {
		return false, fmt.Errorf("read when the CAs have changed: %w", err)
	}
	// Not the time of its content, see writeCAs.
	if left := reloadTime - h.Now().Sub(time.Unix(stat.Ctim.Unix())); left > 0 {
		return false, fmt.Errorf("API servers read the CAs of kubelets every five minutes: %s left", left.Round(time.Minute))
	}
	return true, nil
}
