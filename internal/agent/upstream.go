// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"io"

	"github.com/muster-project/muster/internal/agent/host"

	"github.com/muster-project/muster/internal/agent/peer"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/pki"
)

// Upstream requests blobs, certificates and keys from muster, at the other end of the
// session.
type Upstream struct {
	Session *protocol.Session
	Peer    *peer.Peer // that of the Agent
}

var _ host.Upstream = Upstream{}

// Blob opens a blob of the bundle.
func (u Upstream) Blob(ctx context.Context, sum string) (io.ReadCloser, error) {
	blob, err := protocol.Bytes(ctx, u.Session, protocol.Request{Op: protocol.OpBlob, Name: sum, Direct: u.Peer == nil})
	if !errors.Is(err, protocol.ErrHeld) {
		return blob, err
	}
	if blob, err := u.Peer.Open(sum); err == nil {
		return blob, nil
	}
	// The sharing has ended in the meantime.
	return protocol.Bytes(ctx, u.Session, protocol.Request{Op: protocol.OpBlob, Name: sum, Direct: true})
}

// Sign requests a certificate for a CSR.
func (u Upstream) Sign(ctx context.Context, req pki.Request, csr []byte) ([]byte, error) {
	return u.data(ctx, protocol.Request{Op: protocol.OpSign, Certificate: &req, Data: csr})
}

// Authority fetches a CA's certificate.
func (u Upstream) Authority(ctx context.Context, ca pki.CA) ([]byte, error) {
	return u.data(ctx, protocol.Request{Op: protocol.OpAuthority, Name: string(ca)})
}

// SharedKey fetches a CA's key from a control plane that has it.
func (u Upstream) SharedKey(ctx context.Context, ca pki.CA) ([]byte, error) {
	return u.data(ctx, protocol.Request{Op: protocol.OpSharedKey, Name: string(ca)})
}

// EncryptionKey fetches a key for Secrets in etcd from a control plane that has it.
func (u Upstream) EncryptionKey(ctx context.Context, name string) ([]byte, error) {
	return u.data(ctx, protocol.Request{Op: protocol.OpEncryptionKey, Name: name})
}

func (u Upstream) data(ctx context.Context, r protocol.Request) ([]byte, error) {
	answer, err := protocol.Call[protocol.Data](ctx, u.Session, r)
	return answer.Data, err
}
