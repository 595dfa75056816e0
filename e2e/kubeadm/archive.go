// SPDX-License-Identifier: Apache-2.0

package kubeadm

import (
	"archive/tar"
	"context"
	"io"
	"strings"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/lab"
)

// archive is a tar of files for a machine's root directory.
type archive struct{ *tar.Writer }

// copyTo unpacks an archive on a machine while it is being written.
func copyTo(ctx context.Context, l *lab.Lab, machine string, write func(archive) error) error {
	return l.Unpack(ctx, machine, "/", func(w *tar.Writer) error { return write(archive{w}) })
}

// fromBundle adds a file of the bundle, unpacked and checked.
func (a archive) fromBundle(b *bundle.Bundle, f bundle.File, path string) error {
	content, err := b.OpenFile(f)
	if err != nil {
		return err
	}
	defer content.Close()
	if err := a.WriteHeader(&tar.Header{Name: strings.TrimPrefix(path, "/"), Mode: int64(f.Mode), Size: f.Size}); err != nil {
		return err
	}
	_, err = io.Copy(a, content)
	return err
}

func (a archive) text(path string, data []byte) error {
	if err := a.WriteHeader(&tar.Header{Name: strings.TrimPrefix(path, "/"), Mode: 0o644, Size: int64(len(data))}); err != nil {
		return err
	}
	_, err := a.Write(data)
	return err
}
