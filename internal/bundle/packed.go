// SPDX-License-Identifier: Apache-2.0

package bundle

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// indexFile is the path of the index in a bundle.
const indexFile = "index.json"

// blobName returns the path of a blob in a bundle.
func blobName(hex string) string { return "blobs/sha256/" + hex }

// PackedName returns the name of the file with the bundle of a Kubernetes version for hosts
// with these architectures.
func PackedName(kubernetes string, architectures ...string) string {
	return "muster-bundle-" + kubernetes + "-" + strings.Join(architectures, "-") + ".zip"
}

// openFiles returns the files of a bundle, which is a directory or a file. Reading the
// index reports a path that does not exist.
func openFiles(path string) (fs.FS, error) {
	info, err := os.Stat(path)
	if err != nil || info.IsDir() {
		return os.DirFS(path), nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("open bundle: %w", err)
	}
	packed, err := zip.NewReader(file, info.Size())
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("open bundle %s: %w: it is incomplete, or is not a bundle; copy or download it again", path, err)
	}
	return packed, nil
}

// The index and the manifests are read before their signature is checked, and a zip archive may inflate
// them a thousandfold.
const (
	maxDescription = 1 << 20 // bytes of one of them
	maxManifests   = 32 << 20
)

// readSmall reads a file of a bundle that describes others.
func readSmall(files fs.FS, name string) ([]byte, error) {
	file, err := files.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxDescription+1))
	if len(data) > maxDescription {
		return nil, fmt.Errorf("%s is larger than %d MiB: muster has not written it; download or build the bundle again", name, maxDescription>>20)
	}
	return data, err
}

// Packed reports whether the bundle is a file that Pack wrote.
func (b *Bundle) Packed() bool {
	_, packed := b.files.(*zip.Reader)
	return packed
}

// Pack writes the bundle to one file, with its signature if it has one. Open reads the
// file in place: it is a zip archive that stores the bundle's files as they are, because
// these are compressed already. The same bundle gives the same bytes. A bundle with faults
// is not packed.
func (b *Bundle) Pack(ctx context.Context, path string) error {
	if faults := b.Verify(ctx); len(faults) > 0 {
		return fmt.Errorf("pack bundle %s: problem 1 of %d: %s; `muster bundle build` repairs it", b.path, len(faults), faults[0])
	}
	file, err := atomicfile.Create(filepath.Dir(path))
	if err != nil {
		return fmt.Errorf("pack bundle %s: %w", b.path, err)
	}
	defer file.Discard()
	archive := zip.NewWriter(file)
	err = fs.WalkDir(b.files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		return errors.Join(ctx.Err(), b.store(archive, name))
	})
	if err := errors.Join(err, archive.Close()); err != nil {
		return fmt.Errorf("pack bundle %s: %w", b.path, atomicfile.Explain(err, filepath.Dir(path), filepath.Dir(path), 0))
	}
	return file.Commit(path, 0o644)
}

// store adds a file to an archive, without compressing it.
func (b *Bundle) store(archive *zip.Writer, name string) error {
	in, err := b.files.Open(name)
	if err != nil {
		return err
	}
	defer in.Close()
	// The first day that the format can express.
	header := zip.FileHeader{Name: name, Method: zip.Store, Modified: time.Date(1980, 1, 1, 0, 0, 0, 0, time.UTC)}
	header.SetMode(0o644)
	out, err := archive.CreateHeader(&header)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return err
}
