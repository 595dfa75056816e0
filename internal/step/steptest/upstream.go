// SPDX-License-Identifier: Apache-2.0

package steptest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"sync"
	"testing/iotest"

	"github.com/klauspost/compress/zstd"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
)

// Upstream is the muster command in memory: a bundle, real CAs, and tokens.
type Upstream struct {
	// Fail, if set, is the answer to every call: the connection is gone.
	Fail error
	// CutBlob, if not negative, is after how many bytes blobs break off.
	CutBlob int
	// Signed lists the names of the certificates that were signed.
	Signed []string

	mu    sync.Mutex // for Signed
	world *World
	blobs map[string][]byte
	cas   map[pki.CA]authority
}

type authority struct{ cert, key []byte }

// ErrCut is how a blob ends that breaks off.
var ErrCut = fmt.Errorf("the connection broke off: %w", io.ErrUnexpectedEOF)

func newUpstream(w *World) *Upstream {
	o := &Upstream{world: w, CutBlob: -1, blobs: map[string][]byte{}, cas: map[pki.CA]authority{}}
	for _, ca := range pki.Shared() {
		o.NewCA(ca)
	}
	return o
}

// NewCA makes a CA anew, as if the host belonged to another cluster.
func (o *Upstream) NewCA(ca pki.CA) {
	if ca == pki.ServiceAccounts {
		o.newServiceAccountKey()
		return
	}
	cert, key, err := pki.NewCA(ca.CommonName(), o.world.Clock, pki.CAValidity)
	if err != nil {
		o.world.T.Fatal(err)
	}
	o.cas[ca] = authority{cert, key}
}

func (o *Upstream) newServiceAccountKey() {
	public, private, err := pki.NewServiceAccountKey()
	if err != nil {
		o.world.T.Fatal(err)
	}
	o.cas[pki.ServiceAccounts] = authority{public, private}
}

// AddBlob puts content into the bundle.
func (o *Upstream) AddBlob(content string) step.Blob {
	encoder, err := zstd.NewWriter(nil)
	if err != nil {
		o.world.T.Fatal(err)
	}
	compressed := encoder.EncodeAll([]byte(content), nil)
	sum, name := sha256.Sum256([]byte(content)), sha256.Sum256(compressed)
	b := step.Blob{
		SHA256: hex.EncodeToString(sum[:]), Size: int64(len(content)),
		Compressed: hex.EncodeToString(name[:]), Transfer: int64(len(compressed)),
	}
	o.blobs[b.Compressed] = compressed
	return b
}

// Swap makes one blob's content travel under the name of another.
func (o *Upstream) Swap(name, content step.Blob) {
	o.blobs[name.Compressed] = o.blobs[content.Compressed]
}

// Blob opens a blob of the bundle.
func (o *Upstream) Blob(_ context.Context, sum string) (io.ReadCloser, error) {
	if o.Fail != nil {
		return nil, o.Fail
	}
	blob, ok := o.blobs[sum]
	if !ok {
		return nil, fmt.Errorf("the bundle has no blob %s", sum)
	}
	if o.CutBlob >= 0 && o.CutBlob < len(blob) {
		return io.NopCloser(io.MultiReader(bytes.NewReader(blob[:o.CutBlob]), iotest.ErrReader(ErrCut))), nil
	}
	return io.NopCloser(bytes.NewReader(blob)), nil
}

// Sign signs with the CA's key.
func (o *Upstream) Sign(_ context.Context, req pki.Request, csr []byte) ([]byte, error) {
	if o.Fail != nil {
		return nil, o.Fail
	}
	o.mu.Lock()
	o.Signed = append(o.Signed, req.Name)
	o.mu.Unlock()
	ca := o.cas[req.CA]
	return pki.Sign(ca.cert, ca.key, csr, req, o.world.Clock)
}

// Authority returns a CA's certificate.
func (o *Upstream) Authority(_ context.Context, ca pki.CA) ([]byte, error) {
	if o.Fail != nil {
		return nil, o.Fail
	}
	return o.cas[ca].cert, nil
}

// SharedKey returns a CA's key.
func (o *Upstream) SharedKey(_ context.Context, ca pki.CA) ([]byte, error) {
	if o.Fail != nil {
		return nil, o.Fail
	}
	return o.cas[ca].key, nil
}

// EncryptionKey returns a key for Secrets, which has its name in it.
func (o *Upstream) EncryptionKey(_ context.Context, name string) ([]byte, error) {
	if o.Fail != nil {
		return nil, o.Fail
	}
	key := sha256.Sum256([]byte(name))
	return key[:], nil
}
