// SPDX-License-Identifier: Apache-2.0

package certstep

import (
	"context"
	"fmt"
	"os"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
)

// TLSSecret keeps a certificate for pods in a Secret of the type kubernetes.io/tls. Its key is
// created on this host, a control plane. It has to be in a Secret: the pods share it, may start
// on another node at any time, and kubelets update the files of a mounted Secret when the
// certificate is renewed.
type TLSSecret struct {
	As              kube.Credentials
	Namespace, Name string
	Request         pki.Request
	Issuer          string `json:",omitempty"` // as of Certificate
}

var _ = step.Declare[TLSSecret]("tls-secret", step.ReasonKeys)

func (s TLSSecret) Requests() step.Requests {
	return step.Requests{Certificates: []pki.Request{s.Request}}
}

func (TLSSecret) ReadsClock() {}

func (s TLSSecret) String() string {
	return fmt.Sprintf("certificate in secret %s/%s", s.Namespace, s.Name)
}

// Touches returns nil: the step changes nothing on the host.
func (s TLSSecret) Touches() []step.Touch { return nil }

// Collection returns the path of the Secrets of the namespace.
func (s TLSSecret) Collection() string { return kube.In(kube.Secrets, s.Namespace) }

// Keys of a Secret of the type kubernetes.io/tls (k8s.io/api/core/v1, TLSCertKey).
const (
	tlsCert = "tls.crt"
	tlsKey  = "tls.key"
)

// Done reports whether the Secret has a certificate of the CA with the wanted names that is not
// about to expire, and its key.
func (s TLSSecret) Done(ctx context.Context, h *host.Host) (bool, error) {
	cert, key, ca, err := s.read(ctx, h)
	if kube.IsNotFound(err) {
		return false, nil
	}
	return err == nil && pki.Matches(cert, key, ca, s.Request, h.Now()) == nil && pki.SignedBy(cert, ca, s.Issuer), err
}

func (s TLSSecret) Describe(ctx context.Context, h *host.Host) string {
	if cert, key, ca, err := s.read(ctx, h); err == nil && pki.OnlyDue(cert, key, ca, s.Request, h.Now()) && pki.SignedBy(cert, ca, s.Issuer) {
		return RenewalDue
	}
	return ""
}

func (s TLSSecret) read(ctx context.Context, h *host.Host) (cert, key, ca []byte, err error) {
	var secret struct{ Data map[string][]byte }
	if err := step.GetObject(ctx, h, s.As, s.Collection()+"/"+s.Name, &secret); err != nil {
		return nil, nil, nil, err
	}
	ca, err = os.ReadFile(h.Path(step.InPKI(s.Request.CA.CertFile())))
	return secret.Data[tlsCert], secret.Data[tlsKey], ca, err
}

// Do replaces the key and the certificate at the same time.
func (s TLSSecret) Do(ctx context.Context, h *host.Host) error {
	cert, key, err := pki.Issue(ctx, h.Upstream, s.Request)
	if err != nil {
		return err
	}
	text := kube.Secret{Metadata: kube.Meta{Namespace: s.Namespace, Name: s.Name}, SecretType: "kubernetes.io/tls", Data: map[string][]byte{tlsCert: cert, tlsKey: key}}.JSON()
	return step.Object{As: s.As, Path: s.Collection(), Name: s.Name, YAML: string(text)}.Do(ctx, h)
}
