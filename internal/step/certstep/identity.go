// SPDX-License-Identifier: Apache-2.0

package certstep

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// Identity creates the first client certificate of a kubelet, which renews it by itself
// from then on. The key stays on the host, and the operator requests a certificate only
// for this host's name. Bootstrap tokens are not used, as each is valid for any node
// name.
type Identity struct {
	Request pki.Request
	Server  string // https://host:port
	CAPath  string
	Config  string // the kubelet's kubeconfig
	// Issuer is as that of Certificate.
	Issuer string `json:",omitempty"`
}

var _ = step.Declare[Identity]("identity", step.ReasonKeys)

func (i Identity) Requests() step.Requests {
	return step.Requests{Certificates: []pki.Request{i.Request}}
}

// kubeletFirstCert is the target of the link KubeletClientCert until the kubelet renews
// its certificate (k8s.io/client-go/util/certificate, fileStore: it requires a link,
// and changes its target to each new file).
const kubeletFirstCert = "/var/lib/kubelet/pki/kubelet-client-first.pem"

func (Identity) ReadsClock() {}

func (i Identity) String() string { return "client certificate of " + i.Request.CommonName }

// Touches returns the pair, the link to it and the kubeconfig.
func (i Identity) Touches() []step.Touch {
	return step.TouchPaths(kubeletFirstCert, step.KubeletClientCert, i.Config)
}

// Done reports whether the kubelet has a certificate of this cluster's CA, and a
// kubeconfig for this server, which only root can use.
func (i Identity) Done(_ context.Context, h *host.Host) (bool, error) {
	usable, err := i.usable(h)
	if err != nil || !usable {
		return false, err
	}
	files, err := readAll(h, i.CAPath, i.Config)
	if err != nil || files == nil {
		return false, err
	}
	want, err := i.kubeconfig(files[0])
	if err != nil || !bytes.Equal(files[1], want) {
		return false, err
	}
	return h.HasAttributes(i.Config, 0o600, "")
}

// Do obtains a certificate unless the kubelet has one. It writes the kubeconfig
// last, because the kubelet would not start with a kubeconfig and no certificate.
func (i Identity) Do(ctx context.Context, h *host.Host) error {
	usable, err := i.usable(h)
	if err != nil {
		return err
	}
	if !usable {
		if err := i.issue(ctx, h); err != nil {
			return err
		}
	}
	ca, err := os.ReadFile(h.Path(i.CAPath))
	if err != nil {
		return err
	}
	config, err := i.kubeconfig(ca)
	if err != nil {
		return err
	}
	return h.WriteFile(i.Config, 0o600, "", bytes.NewReader(config))
}

// usable reports whether the kubelet has a certificate of its own for this cluster, whose key other users cannot read.
func (i Identity) usable(h *host.Host) (bool, error) {
	files, err := readAll(h, step.KubeletClientCert, i.CAPath)
	if err != nil || files == nil {
		return false, err
	}
	return step.Exposure(h, step.KubeletClientCert) == "" && kubeletCertUsable(files[0], files[1], i.Issuer, i.Request.CommonName, h.Now()), nil
}

// issue creates a key and obtains its certificate.
func (i Identity) issue(ctx context.Context, h *host.Host) error {
	cert, private, err := pki.Issue(ctx, h.Upstream, i.Request)
	if err != nil {
		return err
	}
	if err := h.WriteFile(kubeletFirstCert, 0o600, "", bytes.NewReader(slices.Concat(cert, private))); err != nil {
		return err
	}
	if err := step.ClearWay(h.Path(step.KubeletClientCert)); err != nil {
		return err
	}
	if err := (step.Link{Path: step.KubeletClientCert, Target: filepath.Base(kubeletFirstCert)}).Do(ctx, h); err != nil {
		return err
	}
	// A kubelet that runs has the old certificate, and reads the file only when it starts.
	return step.MustRestart(h, templates.KubeletService)
}

// kubeconfig has the first CA only: while there are two, API servers present a certificate that
// follows from each of them (pki.CA.Bridge), and the kubelet need not restart for the second.
func (i Identity) kubeconfig(ca []byte) ([]byte, error) {
	return templates.Kubeconfig{
		Cluster: "muster", Server: i.Server, CA: step.FirstCertificate(ca), User: "kubelet", ClientCertFile: step.KubeletClientCert, ClientKeyFile: step.KubeletClientCert,
	}.Render()
}

// kubeletCertUsable reports whether the kubelet can continue to use its own
// certificate. The remaining validity does not matter, as the kubelet renews its
// certificate after 70 to 90 % of it: muster's own rule, to renew after two thirds,
// would interfere.
func kubeletCertUsable(certPEM, caPEM []byte, issuer, user string, now time.Time) bool {
	cert, err := firstCert(certPEM)
	return err == nil && trustedAt(cert, caPEM, issuer, now) && cert.Subject.CommonName == user
}

func firstCert(data []byte) (*x509.Certificate, error) {
	for {
		block, rest := pem.Decode(data)
		if block == nil {
			return nil, errors.New("the file has no certificate")
		}
		if block.Type == "CERTIFICATE" {
			return x509.ParseCertificate(block.Bytes)
		}
		data = rest
	}
}
