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
	plain, err := openTar(ctx, file)
	if err != nil {
		return err
	}
	defer plain.Close()
	in := tar.NewReader(plain)
	for first := true; ; first = false {
		h, err := in.Next()
		if first && errors.Is(err, io.ErrUnexpectedEOF) { // a short file of another kind, rather than a truncated archive
			err = tar.ErrHeader
		}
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

// openPacked opens a file, or the files of a directory as a tar file.
func openPacked(file string) (io.ReadCloser, error) {
	if info, err := os.Stat(file); err != nil || !info.IsDir() {
		return os.Open(file)
	}
	r, w := io.Pipe()
	go func() { // it ends when r is closed
		out := tar.NewWriter(w)
		w.CloseWithError(errors.Join(out.AddFS(os.DirFS(file)), out.Close()))
	}()
	return r, nil
}

// openTar returns the content of a tar file, which may be compressed with gzip. Reading ends with ctx.
func openTar(ctx context.Context, file string) (io.ReadCloser, error) {
	f, err := openPacked(file)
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
