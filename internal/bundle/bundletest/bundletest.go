// SPDX-License-Identifier: Apache-2.0

// Package bundletest writes small bundles for tests.
package bundletest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/muster-project/muster/internal/bundle"
)

// Put stores content in the directory of a bundle as a blob, and returns the file that an
// artifact has for it. bundle.Write completes the bundle.
func Put(t testing.TB, dir, name, content string, mode fs.FileMode) bundle.File {
	t.Helper()
	f, err := Store(dir, name, content, mode)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// Store is Put outside of a test.
func Store(dir, name, content string, mode fs.FileMode) (bundle.File, error) {
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	if err != nil {
		return bundle.File{}, err
	}
	blob := enc.EncodeAll([]byte(content), nil)
	hex := fmt.Sprintf("%x", sha256.Sum256(blob))
	blobs := filepath.Join(dir, "blobs", "sha256")
	err = errors.Join(os.MkdirAll(blobs, 0o755), os.WriteFile(filepath.Join(blobs, hex), blob, 0o644))
	return bundle.File{
		Name: name, Mode: mode, SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte(content))), Size: int64(len(content)),
		Blob: hex, BlobSize: int64(len(blob)),
	}, err
}
