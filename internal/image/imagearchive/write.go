// SPDX-License-Identifier: Apache-2.0

package imagearchive

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// Writer writes a tar file with an OCI layout.
type Writer struct {
	out     *tar.Writer
	index   Document
	written map[string]bool
	buffer  []byte
}

// NewWriter returns a Writer without images.
func NewWriter(out io.Writer) *Writer {
	return &Writer{tar.NewWriter(out), Document{SchemaVersion: 2}, map[string]bool{}, make([]byte, bufferSize)}
}

// Has reports whether content was written.
func (w *Writer) Has(digest string) bool { return w.written[digest] }

// Add writes content, unless it was written before. It returns an error if the content has another digest.
func (w *Writer) Add(digest string, size int64, content io.Reader) error {
	if w.written[digest] {
		return nil
	}
	sum := sha256.New()
	if err := w.file(blobsDir+strings.TrimPrefix(digest, "sha256:"), size, io.TeeReader(content, sum)); err != nil {
		return err
	}
	if fmt.Sprintf("sha256:%x", sum.Sum(nil)) != digest {
		return fmt.Errorf("the content does not match %s", digest)
	}
	w.written[digest] = true
	return nil
}

// Name lists a manifest or an index as an image.
func (w *Writer) Name(name string, d Descriptor) {
	d.Annotations = map[string]string{containerdName: name, ociName: name}
	w.index.Manifests = append(w.index.Manifests, d)
}

// Close writes the index. It is last, so that containerd creates no image from a stream that ends early.
func (w *Writer) Close() error {
	const version = `{"imageLayoutVersion":"1.0.0"}`
	index, err := json.Marshal(w.index)
	if err != nil {
		return err
	}
	if err := w.file(layoutFile, int64(len(version)), strings.NewReader(version)); err != nil {
		return err
	}
	if err := w.file(indexFile, int64(len(index)), bytes.NewReader(index)); err != nil {
		return err
	}
	return w.out.Close()
}

func (w *Writer) file(name string, size int64, content io.Reader) error {
	if err := w.out.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: size}); err != nil {
		return err
	}
	_, err := io.CopyBuffer(w.out, content, w.buffer)
	return err
}

// Selection is the part of an archive for one architecture.
type Selection struct {
	// Images has the digest of each name. It is empty if the archive has no image for the architecture.
	Images map[string]string
	// ID is a hex SHA-256 that depends on the names and the content, and not on the file.
	ID   string
	Size int64 // of the content, in bytes

	archive *Archive
	images  []image
	needs   map[string]bool
}

// Select returns the images for an architecture. It returns an error if two of them have the same name.
func (a *Archive) Select(arch string) (Selection, error) {
	s := Selection{Images: map[string]string{}, archive: a, needs: map[string]bool{}}
	for _, i := range a.images {
		if i.needs[arch] == nil {
			continue
		}
		if s.Images[i.name] != "" {
			return s, fmt.Errorf("%s has two images with the name %s for %s: save only one", a.Path, i.name, arch)
		}
		s.Images[i.name] = i.target.Digest
		s.images = append(s.images, i)
		for _, digest := range i.needs[arch] {
			s.needs[digest] = true
		}
	}
	for digest := range s.needs {
		s.Size += a.sizes[digest]
	}
	s.ID = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, arch, s.Images))) // fmt sorts the keys
	return s, nil
}

// Open returns the selection as a tar file with an OCI layout. Reading fails if the archive has changed since Read.
func (s Selection) Open() io.ReadCloser {
	r, w := io.Pipe()
	go func() { // it ends when r is closed
		err := s.write(NewWriter(w))
		if err != nil {
			err = fmt.Errorf("read %s, which may have changed since it was checked: %w; run the command again", s.archive.Path, err)
		}
		w.CloseWithError(err)
	}()
	return r
}

func (s Selection) write(w *Writer) error {
	a := s.archive
	for _, digest := range slices.Sorted(maps.Keys(s.needs)) {
		if text, found := a.documents[digest]; found {
			if err := w.Add(digest, a.sizes[digest], bytes.NewReader(text)); err != nil {
				return err
			}
		}
	}
	err := each(context.Background(), a.Path, func(name string, h *tar.Header, content io.Reader) error {
		if digest := a.entries[name].digest; s.needs[digest] && h.Typeflag == tar.TypeReg {
			return w.Add(digest, h.Size, content)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if len(w.written) < len(s.needs) {
		return errors.New("a layer is missing")
	}
	for _, i := range s.images {
		w.Name(i.name, i.target)
	}
	return w.Close()
}
