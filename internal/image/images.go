// SPDX-License-Identifier: Apache-2.0

// Package image copies container images into the registry of a cluster: from archives, OCI layouts and
// other registries. It changes no image, so that digests are the same everywhere; only Fetch can leave out
// platforms.
package image

import (
	"fmt"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/muster-project/muster/inventory"
)

// Image is an image for one platform, or an index with images for several.
type Image struct {
	Name string // in a cluster's registry, without its host: shop/web:1
	content
}

// content is a v1.Image or a v1.ImageIndex.
type content interface {
	remote.Taggable
	Digest() (v1.Hash, error)
}

// Rename returns the name in a cluster's registry of an image with any name. Images of Docker Hub have their short
// names there, and those of other registries begin with their registry, with _ for the colon before a port: so
// the same path of two registries is two images. internal/bundle/modules/distribution finds them by the same rule.
// A digest after the tag is left out.
func Rename(image string) (string, error) {
	tagged, _, pinned := strings.Cut(image, "@")
	tag, err := parseTag(tagged)
	if err != nil {
		return "", fmt.Errorf("%q is not the name of an image: write it as shop/web:1", image)
	}
	if pinned && !strings.HasSuffix(tagged, ":"+tag.TagStr()) {
		return "", fmt.Errorf("%q has a digest and no tag: write one before the @, as in nginx:1.29@sha256:..., or give it a name with --name", image)
	}
	path := tag.RepositoryStr()
	switch from := tag.RegistryStr(); from {
	case inventory.ClusterRegistry:
	case name.DefaultRegistry:
		path = strings.TrimPrefix(path, "library/")
	default:
		path = strings.ToLower(strings.ReplaceAll(from, ":", "_")) + "/" + path
	}
	return path + ":" + tag.TagStr(), nil
}

// pick returns the image for a descriptor of an index.
func pick(index v1.ImageIndex, d v1.Descriptor, name string) (Image, error) {
	if d.MediaType.IsIndex() {
		all, err := index.ImageIndex(d.Digest)
		return Image{name, all}, err
	}
	if d.MediaType != types.OCIManifestSchema1 && d.MediaType != types.DockerManifestSchema2 {
		return Image{}, fmt.Errorf("%s is of the type %s, and not an image", d.Digest, d.MediaType)
	}
	one, err := index.Image(d.Digest)
	return Image{name, one}, err
}
