// SPDX-License-Identifier: Apache-2.0

package bundle

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// Write turns dir, which already holds the blobs, into the bundle of artifacts,
// and removes unused blobs unless a Bundle holds them. It replaces the index last and atomically: until then
// dir is the old bundle. The caller must prevent concurrent writes.
func Write(dir string, artifacts []Artifact) error {
	index, err := EncodeIndex(artifacts)
	if err != nil {
		return fmt.Errorf("write bundle %s: %w", dir, err)
	}
	needed := map[string]bool{}
	put := func(raw []byte) error {
		hex := sum(raw).Hex
		needed[hex] = true
		return atomicfile.Write(blobPath(dir, hex), 0o644, raw)
	}
	if err := os.MkdirAll(filepath.Join(dir, "blobs", "sha256"), 0o755); err != nil {
		return fmt.Errorf("write bundle: %w", err)
	}
	errs := []error{put([]byte(emptyConfig))}
	for _, a := range artifacts {
		raw, err := EncodeManifest(a)
		errs = append(errs, err, put(raw))
		for _, f := range a.Files {
			needed[f.Blob] = true
			_, err := os.Stat(blobPath(dir, f.Blob))
			errs = append(errs, err)
		}
	}
	errs = append(errs, atomicfile.Write(filepath.Join(dir, "oci-layout"), 0o644, []byte(layoutFile)))
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("write bundle %s: %w", dir, err)
	}
	if err := atomicfile.Write(filepath.Join(dir, indexFile), 0o644, index); err != nil {
		return fmt.Errorf("write bundle %s: %w", dir, err)
	}
	return removeUnneeded(dir, needed)
}

// Hold keeps Write, in any process, from removing the blobs of the bundle as long as the Bundle is reachable: a run
// reads them for minutes. It does nothing on a file system without locks, and is called before b is shared.
func (b *Bundle) Hold() {
	for _, path := range append([]string{b.path}, b.others...) {
		if f, err := lock(path, syscall.LOCK_SH); err == nil {
			b.held = append(b.held, f)
		}
	}
}

// lock opens a file or directory, and locks it until it is closed; see flock(2).
func lock(path string, how int) (*os.File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), how); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func removeUnneeded(dir string, needed map[string]bool) error {
	if f, err := lock(dir, syscall.LOCK_EX|syscall.LOCK_NB); err == nil {
		defer f.Close()
	} else if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil // the next Write removes them
	}
	blobs := filepath.Join(dir, "blobs", "sha256")
	entries, err := os.ReadDir(blobs)
	if err != nil {
		return fmt.Errorf("remove old blobs: %w", err)
	}
	for _, e := range entries {
		if !needed[e.Name()] && (isSHA256(e.Name()) || atomicfile.IsUnfinished(e.Name())) {
			if err := os.Remove(filepath.Join(blobs, e.Name())); err != nil {
				return fmt.Errorf("remove old blobs: %w", err)
			}
		}
	}
	return nil
}

func blobPath(dir, blob string) string { return filepath.Join(dir, filepath.FromSlash(blobName(blob))) }
