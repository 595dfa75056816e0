// SPDX-License-Identifier: Apache-2.0

package bundle

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/compress/zstd"

	"github.com/muster-project/muster/internal/text/nearest"
)

// A Bundle is an opened bundle. It is safe for use by several goroutines. The file of a
// packed bundle stays open as long as the Bundle is reachable.
type Bundle struct {
	path      string // of its directory or file
	files     fs.FS
	artifacts []Artifact // sorted by name
	index     v1.Hash
	others    []string   // paths of the bundles from which it has artifacts
	held      []*os.File // see Hold
}

// Open reads the index and all manifests of the bundle at path, a directory or a file that
// Pack wrote, and checks them strictly. It does not read the artifacts: OpenFile checks
// each file while it is read, and Verify checks all.
func Open(path string) (*Bundle, error) {
	files, err := openFiles(path)
	if err != nil {
		return nil, err
	}
	raw, err := readSmall(files, indexFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("open bundle %s: no index.json there; `muster bundle build --out %s` makes a bundle: %w", path, path, err)
	}
	if err != nil {
		return nil, fmt.Errorf("open bundle %s: %w", path, err)
	}
	total := 0
	artifacts, err := readIndex(raw, func(blob string) ([]byte, error) {
		manifest, err := readSmall(files, blobName(blob))
		if total += len(manifest); total > maxManifests {
			return nil, fmt.Errorf("the manifests have more than %d MiB: download or build the bundle again", maxManifests>>20)
		}
		return manifest, err
	})
	if err != nil {
		return nil, fmt.Errorf("open bundle %s: %w", path, err)
	}
	return &Bundle{path: path, files: files, artifacts: artifacts, index: sum(raw)}, nil
}

// readIndex decodes an index and its manifests, which read returns by their
// digests.
func readIndex(raw []byte, read func(blob string) ([]byte, error)) ([]Artifact, error) {
	manifests, err := decodeIndex(raw)
	if err != nil {
		return nil, fmt.Errorf("index.json: %w", err)
	}
	var artifacts []Artifact
	for _, d := range manifests {
		a, err := readManifest(d, read)
		if err != nil {
			return nil, err
		}
		artifacts = append(artifacts, a)
	}
	again, err := EncodeIndex(artifacts)
	if err != nil {
		return nil, fmt.Errorf("index.json: %w", err)
	}
	if !bytes.Equal(raw, again) {
		return nil, fmt.Errorf("index.json: %w", errNotCanonical)
	}
	return artifacts, nil
}

func readManifest(d v1.Descriptor, read func(blob string) ([]byte, error)) (Artifact, error) {
	raw, err := read(d.Digest.Hex)
	if err != nil {
		return Artifact{}, fmt.Errorf("manifest of %q: %w", d.Annotations[keyName], err)
	}
	if got := sum(raw); got != d.Digest {
		return Artifact{}, fmt.Errorf("manifest of %q: %s has the digest %s: damaged; build the bundle again", d.Annotations[keyName], d.Digest, got)
	}
	a, err := DecodeManifest(raw)
	if err != nil {
		return Artifact{}, fmt.Errorf("manifest of %q: %w", d.Annotations[keyName], err)
	}
	return a, nil
}

// Dir returns the bundle's directory, or the file of a packed one.
func (b *Bundle) Dir() string { return b.path }

// Version identifies the content of the bundle: its Kubernetes version and the
// beginning of the digest of its index, such as 1.36.3+0a1b2c3d4e5f.
func (b *Bundle) Version() string { return b.Kubernetes() + "+" + b.index.Hex[:12] }

// Kubernetes returns the version of Kubernetes in the bundle, such as 1.36.3, and
// "" if the bundle has none.
func (b *Bundle) Kubernetes() string {
	for _, arch := range b.Architectures() {
		if a, err := b.Lookup(NameFor("kubernetes", arch)); err == nil {
			return a.Version
		}
	}
	return ""
}

// Artifacts returns all artifacts, sorted by name. The caller may change the
// slice.
func (b *Bundle) Artifacts() []Artifact { return slices.Clone(b.artifacts) }

// Lookup returns the artifact with the name. If there is none, the error suggests
// the most similar names.
func (b *Bundle) Lookup(name string) (Artifact, error) {
	for _, a := range b.artifacts {
		if a.Name == name {
			return a, nil
		}
	}
	return Artifact{}, missingError{b, name}
}

// missingError searches for similar names only when it is read: plans look for optional artifacts once for each host.
type missingError struct {
	bundle *Bundle
	name   string
}

func (e missingError) Error() string {
	b, name := e.bundle, e.name
	var names []string
	for _, a := range b.artifacts {
		names = append(names, a.Name)
	}
	hint := "it is empty"
	if len(names) > 0 {
		hint = "nearest: " + strings.Join(nearest.Three(name, names), ", ")
	}
	advice := fmt.Sprintf("`muster bundle build --only %s --out %s` adds it, if it is in muster's catalogue", name, b.path)
	if b.Packed() {
		advice = "use another bundle"
	}
	return fmt.Sprintf("bundle %s has no artifact %q (%s); %s", b.path, name, hint, advice)
}

// OpenBlob opens a stored blob, zstd-compressed, by its digest in hex. It does
// not check the content.
func (b *Bundle) OpenBlob(blob string) (io.ReadCloser, error) {
	if !isSHA256(blob) {
		return nil, fmt.Errorf("open blob %q: want 64 lower-case hex digits", blob)
	}
	file, err := b.files.Open(blobName(blob))
	if err != nil {
		return nil, fmt.Errorf("open blob of bundle %s: %w", b.path, err)
	}
	return file, nil
}

// OpenFile opens the content of a file. The reader returns io.EOF only after
// exactly the content that f describes, and another error otherwise.
func (b *Bundle) OpenFile(f File) (io.ReadCloser, error) {
	blob, err := b.OpenBlob(f.Blob)
	if err != nil {
		return nil, err
	}
	content, err := newContent(blob, f)
	if err != nil {
		blob.Close()
		return nil, err
	}
	return content, nil
}

// content decompresses a blob and compares it with the description of its file.
type content struct {
	file File
	blob io.Closer
	zstd *zstd.Decoder
	hash hash.Hash
	read int64
}

func newContent(blob io.ReadCloser, f File) (*content, error) {
	// One goroutine less per file, and readers of several files at once are
	// the rule: a host takes many artifacts side by side.
	dec, err := zstd.NewReader(blob, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, fmt.Errorf("decompress %s: %w", f.Name, err)
	}
	return &content{file: f, blob: blob, zstd: dec, hash: sha256.New()}, nil
}

func (c *content) Read(p []byte) (int, error) {
	n, err := c.zstd.Read(p)
	c.hash.Write(p[:n]) // never fails: see package hash
	c.read += int64(n)
	switch {
	case c.read > c.file.Size:
		return 0, c.fault("longer than the expected %d bytes", c.file.Size)
	case err == nil:
		return n, nil
	case !errors.Is(err, io.EOF):
		return 0, c.fault("%w", err)
	case c.read < c.file.Size:
		return 0, c.fault("ends after %d of %d bytes", c.read, c.file.Size)
	}
	if got := fmt.Sprintf("%x", c.hash.Sum(nil)); got != c.file.SHA256 {
		return 0, c.fault("content has the sha256 %s, expected was %s", got, c.file.SHA256)
	}
	return n, io.EOF
}

func (c *content) fault(format string, args ...any) error {
	return fmt.Errorf("blob %s of %s is damaged, build the bundle again or download it again: "+format, append([]any{c.file.Blob, c.file.Name}, args...)...)
}

func (c *content) Close() error {
	c.zstd.Close()
	return c.blob.Close()
}
