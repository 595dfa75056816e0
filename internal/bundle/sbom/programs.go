// SPDX-License-Identifier: Apache-2.0

package sbom

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/muster-project/muster/internal/bundle"
)

func sum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// read returns the content of a file, which is checked while it is read.
func read(b *bundle.Bundle, f bundle.File) ([]byte, error) {
	content, err := b.OpenFile(f)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	data := bytes.NewBuffer(make([]byte, 0, f.Size+bytes.MinRead)) // the largest has 140 MB
	_, err = data.ReadFrom(content)
	return data.Bytes(), err
}

// programsOf returns the executable files in an image.
func programsOf(image []byte) ([][]byte, error) {
	img, err := tarball.Image(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(image)), nil }, nil)
	if err != nil {
		return nil, fmt.Errorf("read the image: %w", err)
	}
	layers, err := img.Layers()
	if err != nil {
		return nil, fmt.Errorf("read the image: %w", err)
	}
	var all [][]byte
	for _, l := range layers {
		content, err := l.Uncompressed()
		if err != nil {
			return nil, fmt.Errorf("read a layer of the image: %w", err)
		}
		programs, err := programsIn(content)
		if err := errors.Join(err, content.Close()); err != nil {
			return nil, fmt.Errorf("read a layer of the image: %w", err)
		}
		all = append(all, programs...)
	}
	return all, nil
}

func programsIn(layer io.Reader) ([][]byte, error) {
	var all [][]byte
	for files := tar.NewReader(layer); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		if header.Typeflag != tar.TypeReg || header.Mode&0o111 == 0 {
			continue
		}
		data, err := io.ReadAll(files)
		if err != nil {
			return nil, err
		}
		all = append(all, data)
	}
}
