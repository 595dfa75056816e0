// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/muster-project/muster/internal/agent/host"
)

// Staged keeps a blob of the bundle on the host, so that a later step needs no upload: an
// image can only be imported once containerd runs.
type Staged struct{ Blob Blob }

var _ = Declare[Staged]("staged", Stays)

// StagedDir has the staged blobs, under their names in the bundle.
const StagedDir = "/var/lib/muster/blobs"

func (b Blob) stagedPath() string { return StagedDir + "/" + b.Compressed }

func (s Staged) String() string {
	return fmt.Sprintf("keep a blob for later (%d MB, sha256 %.12s)", (s.Blob.Transfer+1<<19)>>20, s.Blob.SHA256)
}

// Touches returns the file.
func (s Staged) Touches() []Touch { return TouchPaths(s.Blob.stagedPath()) }

// Blobs returns the blob.
func (s Staged) Blobs() []Blob { return []Blob{s.Blob} }

// Done compares the checksum.
func (s Staged) Done(_ context.Context, h *host.Host) (bool, error) {
	sum, err := h.Sum(s.Blob.stagedPath())
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && sum == s.Blob.Compressed, err
}

// Do fetches the blob, and verifies its checksum before the file has its name.
func (s Staged) Do(ctx context.Context, h *host.Host) error {
	blob, err := h.Upstream.Blob(ctx, s.Blob.Compressed)
	if err != nil {
		return fmt.Errorf("fetch blob %.12s: %w", s.Blob.Compressed, err)
	}
	defer blob.Close()
	return h.WriteSized(s.Blob.stagedPath(), 0o600, "", &checked{r: blob, digest: sha256.New(), want: s.Blob.Compressed}, s.Blob.Transfer)
}

// openBlob opens a blob that is staged here, or else fetches it.
func openBlob(ctx context.Context, h *host.Host, b Blob) (io.ReadCloser, error) {
	if whole, err := (Staged{b}).Done(ctx, h); whole && err == nil {
		return os.Open(h.Path(b.stagedPath()))
	}
	return h.Upstream.Blob(ctx, b.Compressed)
}
