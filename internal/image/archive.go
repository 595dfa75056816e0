// SPDX-License-Identifier: Apache-2.0

package image

import (
	"archive/tar"
	"bufio"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// Annotations with the name of an image in an OCI layout. The first is containerd's, and always a whole name.
const (
	containerdName = "io.containerd.image.name"
	ociName        = "org.opencontainers.image.ref.name"
)

// Open returns the images of a directory with an OCI layout, or of an archive that `docker save`,
// `podman save` or `docker buildx build --output type=oci` has written. name is for an image without one. The caller calls
// remove when it has read the images.
func Open(file, name string) (all []Image, remove func(), err error) {
	remove = func() {}
	info, err := os.Stat(file)
	if err != nil {
		return nil, remove, err
	}
	if !info.IsDir() {
		isLayout, err := contains(file, "oci-layout")
		if err != nil {
			return nil, remove, fmt.Errorf("%s is not an archive of images: %w", file, err)
		}
		if !isLayout {
			all, err := dockerArchive(file, name)
			return all, remove, err
		}
		dir, err := os.MkdirTemp("", "muster-images-")
		if err != nil {
			return nil, remove, err
		}
		remove = func() { _ = os.RemoveAll(dir) } // in the directory for temporary files
		if err := extract(file, dir); err != nil {
			remove()
			return nil, func() {}, err
		}
		file = dir
	}
	all, err = ociLayout(file, name)
	return all, remove, err
}

// open opens an archive, which may be compressed.
func open(file string) (io.ReadCloser, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	buffered := bufio.NewReader(f)
	var in io.Reader = buffered
	if magic, _ := buffered.Peek(2); string(magic) == "\x1f\x8b" { // an error is that of the next Read
		if in, err = gzip.NewReader(buffered); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return struct {
		io.Reader
		io.Closer
	}{in, f}, nil
}

// each calls do for all regular files of an archive, until do returns false or an error.
func each(archive string, do func(name string, content io.Reader) (more bool, err error)) error {
	f, err := open(archive)
	if err != nil {
		return err
	}
	defer f.Close()
	in := tar.NewReader(f)
	for {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if h.Typeflag != tar.TypeReg {
			continue
		}
		if more, err := do(path.Clean(h.Name), in); err != nil || !more {
			return err
		}
	}
}

func contains(archive, file string) (found bool, err error) {
	err = each(archive, func(name string, _ io.Reader) (bool, error) {
		found = name == file
		return !found, nil
	})
	return found, err
}

// extract writes the files of an OCI layout to a directory.
func extract(archive, dir string) error {
	root, err := os.OpenRoot(dir) // no name leads out of it
	if err != nil {
		return err
	}
	defer root.Close()
	return each(archive, func(name string, content io.Reader) (bool, error) {
		if name != "oci-layout" && name != "index.json" && !strings.HasPrefix(name, "blobs/") {
			return true, nil
		}
		if err := root.MkdirAll(path.Dir(name), 0o700); err != nil {
			return false, err
		}
		f, err := root.Create(name)
		if err != nil {
			return false, err
		}
		_, err = io.Copy(f, content)
		if err = errors.Join(err, f.Close()); err != nil {
			return false, atomicfile.Explain(err, filepath.Join(dir, name), dir, 0)
		}
		return true, nil
	})
}

func ociLayout(dir, name string) ([]Image, error) {
	index, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		return nil, fmt.Errorf("%s has no OCI layout: %w", dir, err)
	}
	m, err := index.IndexManifest()
	if err != nil {
		return nil, err
	}
	var all []Image
	for _, d := range m.Manifests {
		to, err := named(name, len(m.Manifests), cmp.Or(d.Annotations[containerdName], d.Annotations[ociName]))
		if err != nil {
			return nil, err
		}
		i, err := pick(index, d, to)
		if err != nil {
			return nil, err
		}
		all = append(all, i)
	}
	return all, nil
}

// dockerArchive reads what `docker save` has written before Docker 25.
func dockerArchive(file, name string) ([]Image, error) {
	opener := func() (io.ReadCloser, error) { return open(file) }
	m, err := tarball.LoadManifest(opener)
	if err != nil {
		return nil, fmt.Errorf("%s is not an archive of images: %w", file, err)
	}
	var all []Image
	for _, d := range m {
		if len(d.RepoTags) == 0 {
			d.RepoTags = []string{""}
		}
		for _, tag := range d.RepoTags {
			to, err := named(name, len(m), tag)
			if err != nil {
				return nil, err
			}
			one, err := dockerImage(opener, tag)
			if err != nil {
				return nil, err
			}
			all = append(all, Image{to, one})
		}
	}
	return all, nil
}

func dockerImage(opener tarball.Opener, tag string) (v1.Image, error) {
	if tag == "" {
		return tarball.Image(opener, nil)
	}
	ref, err := parseTag(tag)
	if err != nil {
		return nil, err
	}
	return tarball.Image(opener, &ref)
}

// named returns the name of one of several images: the one that was given, or that of the archive.
func named(given string, images int, own string) (string, error) {
	switch {
	case given != "" && images > 1:
		return "", fmt.Errorf("--name is for one image, and there are %d", images)
	case given != "":
		return Rename(given)
	case !strings.ContainsAny(own, ":/"): // only a tag, or nothing
		return "", errors.New("an image has no name in the archive: add one, as --name shop/web:1")
	}
	return Rename(own)
}
