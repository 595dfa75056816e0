// SPDX-License-Identifier: Apache-2.0

package pki

import (
	"context"
	"fmt"
)

// Signer sends a certificate request (PEM) to the host of a CA and returns the
// certificate (PEM).
type Signer interface {
	Sign(ctx context.Context, r Request, csr []byte) (cert []byte, err error)
}

// Issue creates a key and obtains a certificate for it. Both results are PEM. The
// key does not leave this process.
func Issue(ctx context.Context, ca Signer, r Request) (cert, key []byte, err error) {
	private, err := NewKey()
	if err != nil {
		return nil, nil, err
	}
	csr, err := CSR(private, r)
	if err != nil {
		return nil, nil, err
	}
	if cert, err = ca.Sign(ctx, r, csr); err != nil {
		return nil, nil, fmt.Errorf("sign by the %s CA: %w", r.CA, err)
	}
	key, err = EncodeKey(private)
	return cert, key, err
}
