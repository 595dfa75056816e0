// SPDX-License-Identifier: Apache-2.0

package image

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/google/go-containerregistry/pkg/v1/layout"

	"github.com/muster-project/muster/internal/image/imagearchive"
)

// Open returns the images of a directory with an OCI layout, or of an archive that `docker save`,
// `podman save` or `docker buildx build --output type=oci` has written. name is for an image without one. The caller calls
// remove when it has read the images.
func Open(ctx context.Context, file, name string) (all []Image, remove func(), err error) {
	dir, err := os.MkdirTemp("", "muster-images-")
	if err != nil {
		return nil, func() {}, err
	}
	remove = func() { _ = os.RemoveAll(dir) } // in the directory for temporary files
	if err = imagearchive.Extract(ctx, file, dir); err == nil {
		all, err = ociLayout(dir, name)
	}
	if err != nil {
		remove()
	}
	return all, remove, err
}

func ociLayout(dir, name string) ([]Image, error) {
	index, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		return nil, err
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
		all = append(all, i)
	}
	return all, nil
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
