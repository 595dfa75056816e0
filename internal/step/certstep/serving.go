// SPDX-License-Identifier: Apache-2.0

package certstep

import (
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// ServingFrom removes a kubelet's serving certificate if it was not signed by the CA in
// CAPath, or is not valid now, as one that was signed while a control plane's clock was wrong, or if other
// users can read its key. The kubelet requests a new one when it starts, and the next step.Unit restarts it. By
// itself it checks neither which CA has signed the certificate, nor whether its time has begun.
type ServingFrom struct {
	CAPath string
	Issuer string `json:",omitempty"` // as that of Certificate
}

var _ = step.Declare[ServingFrom]("serving-from", step.ReasonKeys)

func (ServingFrom) ReadsClock() {}

func (s ServingFrom) String() string {
	return "no serving certificate of the kubelet that is invalid for " + s.CAPath
}

// Touches returns the link that Do removes, and the kubelet's stamp.
func (s ServingFrom) Touches() []step.Touch {
	return step.TouchPaths(step.KubeletServingCert, step.StampDir+templates.KubeletService)
}

// Done reports whether there is no certificate, or a valid one.
func (s ServingFrom) Done(_ context.Context, h *host.Host) (bool, error) {
	cert, right, err := servingCert(h, s.CAPath, s.Issuer)
	return err == nil && (cert == nil || right && step.Exposure(h, step.KubeletServingCert) == ""), err
}

// Do removes the certificate.
func (s ServingFrom) Do(_ context.Context, h *host.Host) error {
	if err := step.MustRestart(h, templates.KubeletService); err != nil {
		return err
	}
	return step.ClearWay(h.Path(step.KubeletServingCert))
}

// Serves waits until the kubelet has a serving certificate of the CA. Before that,
// kubectl logs, exec and port-forward fail for pods on its node.
type Serves struct {
	step.Waits
	CAPath  string
	Issuer  string `json:",omitempty"` // as that of Certificate
	Timeout time.Duration
}

var _ = step.Declare[Serves]("serves", step.Stays)

func (s Serves) String() string        { return "kubelet has its serving certificate" }
func (s Serves) Within() time.Duration { return s.Timeout }

// Done reads the certificate once.
func (s Serves) Done(_ context.Context, h *host.Host) (bool, error) {
	_, right, err := servingCert(h, s.CAPath, s.Issuer)
	if err == nil && !right {
		err = fmt.Errorf("%s is missing, expired, not valid yet or not signed by the CA in %s: muster-approver on the control-plane host approves the kubelet's request (kubectl get csr), kube-controller-manager signs it",
			step.KubeletServingCert, s.CAPath)
	}
	return right, err
}

// Explain returns the kubelet's state and log.
func (s Serves) Explain(ctx context.Context, h *host.Host) []string {
	return step.ExplainUnit(ctx, h, "kubelet.service")
}

// servingCert returns the serving certificate, PEM, or nil if there is none, and whether
// the CA has signed it and it is valid now.
func servingCert(h *host.Host, caPath, issuer string) (cert []byte, right bool, err error) {
	pair, err := readAll(h, step.KubeletServingCert)
	if err != nil || pair == nil {
		return nil, false, err
	}
	ca, err := os.ReadFile(h.Path(caPath))
	if err != nil {
		return nil, false, err
	}
	parsed, broken := firstCert(pair[0])
	return pair[0], broken == nil && trustedAt(parsed, ca, issuer, h.Now()), nil
}

// trustedAt reports whether a certificate is valid at a time, and a CA has signed it: the one with the
// ID issuer, or any of caPEM if that is empty.
func trustedAt(cert *x509.Certificate, caPEM []byte, issuer string, now time.Time) bool {
	return pki.Signed(cert, caPEM, issuer) && !now.Before(cert.NotBefore) && now.Before(cert.NotAfter)
}

// signedBy reports whether a CA has signed the first certificate of a file: the one with the
// ID issuer, or any of caPEM if that is empty. It returns false if the certificate is
// invalid.
func signedBy(certPEM, caPEM []byte, issuer string) bool {
	cert, err := firstCert(certPEM)
	return err == nil && pki.Signed(cert, caPEM, issuer)
}
