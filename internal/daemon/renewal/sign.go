// SPDX-License-Identifier: Apache-2.0

package renewal

import (
	"fmt"
	"os"
	"path"
	"slices"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/templates"
)

// Sign signs a CSR with a CA whose key this host has. The certificate has the names and
// usages of the request. A CSR with other names is refused.
func Sign(h *host.Host, r pki.Request, csr []byte) ([]byte, error) {
	if !slices.Contains(pki.CAs(), r.CA) {
		return nil, fmt.Errorf("no CA has the name %q", r.CA)
	}
	cert, err := os.ReadFile(h.Path(inPKI(r.CA.CertFile())))
	if err != nil {
		return nil, fmt.Errorf("read the %s CA: %w; the cert phase creates it", r.CA, err)
	}
	key, err := os.ReadFile(h.Path(inPKI(r.CA.KeyFile())))
	if err != nil {
		return nil, fmt.Errorf("the %s CA's key: %w", r.CA, err)
	}
	return pki.Sign(cert, key, csr, r, h.Now())
}

func inPKI(file string) string { return path.Join(templates.PKIDir, file) }
