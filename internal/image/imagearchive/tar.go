// SPDX-License-Identifier: Apache-2.0

package imagearchive

import (
	"archive/tar"
	"bufio"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

func isGzip(r *bufio.Reader) bool {
	magic, _ := r.Peek(2) // the next read returns the error
	return string(magic) == "\x1f\x8b"
}

// interruptible is a reader that ends with a context.
type interruptible struct {
	ctx context.Context
	r   io.Reader
}

func (i interruptible) Read(p []byte) (int, error) {
	if i.ctx.Err() != nil {
		return 0, context.Cause(i.ctx)
	}
	return i.r.Read(p)
}

// each calls do for all entries of a tar file, with their cleaned names.
func each(ctx context.Context, file string, do func(name string, h *tar.Header, content io.Reader) error) error {
	plain, err := OpenTar(ctx, file)
	if err != nil {
		return err
	}
	defer plain.Close()
	in := tar.NewReader(plain)
	for {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.Copy(io.Discard, plain) // gzip has its checksum at the end
			return err
		}
		if err != nil {
			return fmt.Errorf("read it as tar, or as tar with gzip: %w", err)
		}
		if err := do(path.Clean(h.Name), h, in); err != nil {
			return fmt.Errorf("%s: %w", h.Name, err)
		}
	}
}

// OpenTar returns the content of a tar file, which may be compressed with gzip. Reading ends with ctx.
func OpenTar(ctx context.Context, file string) (io.ReadCloser, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	buffered := bufio.NewReaderSize(interruptible{ctx, f}, bufferSize)
	var plain io.Reader = buffered
	if isGzip(buffered) {
		if plain, err = gzip.NewReader(buffered); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return struct {
		io.Reader
		io.Closer
	}{plain, f}, nil
}

// ExtractLayout writes the OCI layout of an archive to a directory, and reports whether the archive has one.
func ExtractLayout(ctx context.Context, file, dir string) (isLayout bool, err error) {
	root, err := os.OpenRoot(dir) // no name leads out of it
	if err != nil {
		return false, err
	}
	defer root.Close()
	err = each(ctx, file, func(name string, h *tar.Header, content io.Reader) error {
		if h.Typeflag != tar.TypeReg || name != layoutFile && name != indexFile && !strings.HasPrefix(name, "blobs/") {
			return nil
		}
		isLayout = isLayout || name == layoutFile
		if err := root.MkdirAll(path.Dir(name), 0o700); err != nil {
			return err
		}
		f, err := root.Create(name)
		if err != nil {
			return err
		}
		_, err = io.Copy(f, content)
		if err = errors.Join(err, f.Close()); err != nil {
			return atomicfile.Explain(err, filepath.Join(dir, name), dir, 0)
		}
		return nil
	})
	return isLayout, err
}
