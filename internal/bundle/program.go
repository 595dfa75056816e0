// SPDX-License-Identifier: Apache-2.0

package bundle

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/muster-project/muster/internal/goprogram"
)

// Program returns the modules of a Go program: of the file with the name in an artifact of
// the groups Core and Addon, or of the program with the name in the image with the name. ok is
// false if the bundle has no such Go program.
func (b *Bundle) Program(name string) (p goprogram.Program, ok bool, err error) {
	for _, a := range b.artifacts {
		if a.Group != Core && a.Group != Addon {
			continue
		}
		f, found := a.File(name)
		inImage := a.Kind == Image && a.Name == name
		if !found && !inImage {
			continue
		}
		if inImage {
			f = a.Files[0]
		}
		p, ok, err := b.program(f, inImage, name)
		if err != nil {
			return p, false, fmt.Errorf("read the modules of %s in bundle %s: %w", name, b.path, err)
		}
		p.Path = name
		return p, ok, nil
	}
	return p, false, nil
}

const etcdProgram = "muster-etcd"

// Etcd returns the version of etcd in muster-etcd, such as 3.7.5, or "" if the bundle has no
// such Go program. It is read from the program, which works for bundles of all releases.
func (b *Bundle) Etcd() (string, error) {
	p, _, err := b.Program(etcdProgram)
	for _, m := range p.Modules {
		if m.Path == "go.etcd.io/etcd/server/v3" {
			return strings.TrimPrefix(m.Version, "v"), nil
		}
	}
	return "", err
}

// program reads a file, or the program with the name in an image. Both are written to a
// temporary directory, as the build information is at the end of large files.
func (b *Bundle) program(f File, inImage bool, name string) (p goprogram.Program, ok bool, err error) {
	dir, err := os.MkdirTemp("", "muster-program-")
	if err != nil {
		return p, false, err
	}
	defer os.RemoveAll(dir)
	content, err := b.OpenFile(f)
	if err != nil {
		return p, false, err
	}
	defer content.Close()
	file := filepath.Join(dir, "file")
	if err := save(file, content); err != nil || !inImage {
		return read(file, err)
	}
	image, err := tarball.ImageFromPath(file, nil)
	if err != nil {
		return p, false, err
	}
	layers := mutate.Extract(image)
	defer layers.Close()
	for files := tar.NewReader(layers); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return p, false, nil
		}
		if err != nil {
			return p, false, err
		}
		if path.Base(header.Name) == name && header.Typeflag == tar.TypeReg {
			program := filepath.Join(dir, "program")
			return read(program, save(program, files))
		}
	}
}

// read reads a program if it could be saved.
func read(file string, saved error) (p goprogram.Program, ok bool, err error) {
	if saved != nil {
		return p, false, saved
	}
	return goprogram.Read(file)
}

func save(file string, content io.Reader) error {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}
