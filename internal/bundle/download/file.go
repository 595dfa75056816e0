// SPDX-License-Identifier: Apache-2.0

package download

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

const (
	// PartSuffix ends the name of an incomplete download.
	PartSuffix = ".part"

	maxSilence   = 30 * time.Second
	maxSmallFile = 1 << 20 // the largest known checksum file has 5 kB
)

var errSilent = fmt.Errorf("the server has sent nothing for %s", maxSilence)

// Read returns a small file, such as a list of checksums.
func (o Origin) Read(ctx context.Context, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, maxSilence, errSilent)
	defer cancel()
	r, _, err := o.open(ctx, path, 0)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	data, err := io.ReadAll(io.LimitReader(r, maxSmallFile+1))
	if err != nil {
		return nil, fmt.Errorf("fetch %s: %w", o.Name(path), err)
	}
	if len(data) > maxSmallFile {
		return nil, fmt.Errorf("%s is larger than 1 MiB: replace it by the published file", o.Name(path))
	}
	return data, nil
}

// Check returns an error unless a file can be opened.
func (o Origin) Check(ctx context.Context, path string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, maxSilence, errSilent)
	defer cancel()
	r, _, err := o.open(ctx, path, 0)
	if err != nil {
		return err
	}
	return r.Close()
}

// Save downloads a file, which gets the name to only if it has the SHA256 sum. It continues an interrupted
// download, and reconnects as long as that adds data. The caller must prevent concurrent calls for one file.
func (o Origin) Save(ctx context.Context, path, sum, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return fmt.Errorf("create the directory for downloads: %w", err)
	}
	part, err := os.OpenFile(to+PartSuffix, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o644)
	if err != nil {
		return fmt.Errorf("download %s: %w", path, err)
	}
	defer part.Close()
	size, err := o.complete(ctx, path, part)
	if err != nil {
		if size == 0 {
			_ = os.Remove(part.Name()) // an empty file does no harm
		}
		return err
	}
	hash := sha256.New()
	if _, err := io.Copy(hash, io.NewSectionReader(part, 0, size)); err != nil {
		return fmt.Errorf("download %s: %w", path, err)
	}
	if got := hex.EncodeToString(hash.Sum(nil)); got != sum {
		return errors.Join(
			fmt.Errorf("%s has the SHA256 %s, and its checksum file says %s: refused; if a second try fails too, one of the two is wrong at its source", o.Name(path), got, sum),
			os.Remove(part.Name()))
	}
	if err := part.Sync(); err != nil {
		return fmt.Errorf("download %s: %w", path, err)
	}
	return atomicfile.Rename(part.Name(), to)
}

// complete appends what part lacks, and returns its size.
func (o Origin) complete(ctx context.Context, path string, part *os.File) (int64, error) {
	have, err := part.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, err
	}
	for {
		size, err := o.resume(ctx, path, part, have)
		if err == nil || size <= have || ctx.Err() != nil {
			return size, err
		}
		have = size
	}
}

// resume is one request of complete.
func (o Origin) resume(ctx context.Context, path string, part *os.File, have int64) (size int64, _ error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(maxSilence, func() { cancel(errSilent) })
	defer silence.Stop()
	r, size, err := o.open(ctx, path, have)
	if err != nil {
		return have, err
	}
	defer r.Close()
	for err = part.Truncate(size); err == nil; silence.Reset(maxSilence) {
		var n int64
		n, err = io.CopyN(part, r, 32<<10)
		size, err = size+n, cmp.Or(context.Cause(ctx), err)
	}
	if errors.Is(err, io.EOF) {
		return size, nil
	}
	return size, fmt.Errorf("fetch %s: %w; run the command again to continue", o.Name(path), err)
}
