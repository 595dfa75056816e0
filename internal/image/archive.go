// SPDX-License-Identifier: Apache-2.0

package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/muster-project/muster/internal/image/imagearchive"
)

// Open returns the images of a directory with an OCI layout, or of an archive that `docker save`,
// `podman save` or `docker buildx build --output type=oci` has written. name is for an image without one. The caller calls
// remove when it has read the images.
func Open(ctx context.Context, file, name string) (all []Image, remove func(), err error) {
	remove = func() {}
	info, err := os.Stat(file)
	if err != nil {
		return nil, remove, err
	}
	if info.IsDir() {
		all, err = ociLayout(file, name)
		return all, remove, err
	}
	dir, err := os.MkdirTemp("", "muster-images-")
	if err != nil {
		return nil, remove, err
	}
	remove = func() { _ = os.RemoveAll(dir) } // in the directory for temporary files
	switch isLayout, failed := imagearchive.ExtractLayout(ctx, file, dir); {
	case failed != nil:
		err = fmt.Errorf("%s is not an archive of images, or cannot be unpacked: %w", file, failed)
	case isLayout:
		all, err = ociLayout(dir, name)
	default:
		all, err = dockerArchive(ctx, file, name)
	}
	if err != nil {
		remove()
	}
	return all, remove, err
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
		to, err := named(name, len(m.Manifests), imagearchive.NameOf(d.Annotations))
		if err != nil {
			return nil, err
		}
		i, err := pick(index, d, to)
		if err != nil {
			return nil, err
		}
		if platforms, is := i.content.(v1.ImageIndex); is {
			i.content = withoutUnsaved(dir, platforms)
		}
		all = append(all, i)
	}
	return all, nil
}

// withoutUnsaved removes the platforms whose files are not in a layout. With containerd's store, `docker save` writes the registry's whole index.
func withoutUnsaved(dir string, index v1.ImageIndex) v1.ImageIndex {
	lacks := func(d v1.Descriptor) bool {
		_, err := os.Stat(filepath.Join(dir, "blobs", d.Digest.Algorithm, d.Digest.Hex))
		return err != nil
	}
	unsaved := func(d v1.Descriptor) bool {
		if lacks(d) || !d.MediaType.IsImage() {
			return lacks(d)
		}
		one, err := index.Image(d.Digest)
		if err != nil {
			return false // the push reports it
		}
		m, err := one.Manifest()
		return err == nil && (lacks(m.Config) || len(m.Layers) > 0 && !slices.ContainsFunc(m.Layers, func(layer v1.Descriptor) bool { return !lacks(layer) }))
	}
	m, err := index.IndexManifest()
	if err != nil || !slices.ContainsFunc(m.Manifests, unsaved) || !slices.ContainsFunc(m.Manifests, func(d v1.Descriptor) bool { return !unsaved(d) }) {
		return index // with its digest
	}
	return mutate.RemoveManifests(index, unsaved)
}

// dockerArchive reads what `docker save` has written before Docker 25.
func dockerArchive(ctx context.Context, file, name string) ([]Image, error) {
	opener := func() (io.ReadCloser, error) { return imagearchive.OpenTar(ctx, file) }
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
