// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/encryption"
)

// PKIDir is the directory with the CAs on a control-plane host.
const PKIDir = "/etc/kubernetes/pki"

// sign signs a CSR with a CA of this host. The certificate has the names and usages of the
// operator's request, which comes from the inventory. A CSR with other names is refused.
func (a *Agent) sign(r protocol.Request) ([]byte, error) {
	if r.Certificate == nil {
		return nil, errors.New("sign: no request")
	}
	if err := a.steadyClock(); err != nil {
		return nil, err
	}
	return renewal.Sign(a.Host, *r.Certificate, r.Data)
}

func (a *Agent) authority(name string) ([]byte, error) {
	return a.shared(name, pki.CA.CertFile)
}

// sharedKey returns the key of a CA for another control plane.
func (a *Agent) sharedKey(name string) ([]byte, error) {
	return a.shared(name, pki.CA.KeyFile)
}

func (a *Agent) shared(name string, file func(pki.CA) string) ([]byte, error) {
	ca := pki.CA(name)
	if !pki.IsShared(ca) {
		return nil, fmt.Errorf("no CA has the name %q", name)
	}
	data, err := os.ReadFile(a.Host.Path(filepath.Join(PKIDir, file(ca))))
	if err != nil {
		return nil, fmt.Errorf("read the %s CA: %w; the cert phase creates it", name, err)
	}
	return data, nil
}

// encryptionKey returns a key for Secrets in etcd for another control plane.
func (a *Agent) encryptionKey(name string) ([]byte, error) {
	data, err := os.ReadFile(a.Host.Path(encryption.Path))
	if err != nil {
		return nil, fmt.Errorf("read the keys for Secrets: %w; the cert phase creates them", err)
	}
	keys, err := encryption.Parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", encryption.Path, err)
	}
	for _, k := range keys {
		if k.Name == name && len(k.Secret) > 0 {
			return k.Secret, nil
		}
	}
	return nil, fmt.Errorf("%s has no key %q", encryption.Path, name)
}
