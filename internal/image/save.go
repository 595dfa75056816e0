// SPDX-License-Identifier: Apache-2.0

package image

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/muster-project/muster/internal/image/imagearchive"
)

// Save writes images from their registries to a tar file with an OCI layout, with the login of `docker login`. An index
// keeps its digest, and has only the content for the architectures, such as amd64. saved is called after each image with
// those of them that it has; an image with none is an error.
func Save(ctx context.Context, out io.Writer, names, architectures []string, saved func(image string, architectures []string)) error {
	puller, err := remote.NewPuller(remote.WithAuthFromKeychain(authn.DefaultKeychain))
	if err != nil {
		return err
	}
	s := saver{puller, imagearchive.NewWriter(out), architectures}
	for _, image := range names {
		found, err := s.image(ctx, imagearchive.Normalize(image))
		if err != nil {
			return fmt.Errorf("save %s: %w", image, err)
		}
		saved(image, found)
	}
	return s.out.Close()
}

type saver struct {
	puller        *remote.Puller
	out           *imagearchive.Writer
	architectures []string
}

func (s saver) image(ctx context.Context, image string) ([]string, error) {
	ref, err := name.ParseReference(image)
	if err != nil {
		return nil, err
	}
	d, found, err := s.manifest(ctx, ref, nil)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("its registry does not have it for Linux on %s", strings.Join(s.architectures, " or "))
	}
	s.out.Name(image, d)
	slices.Sort(found)
	return slices.Compact(found), nil
}

// matching returns those of the architectures that can run a platform.
func (s saver) matching(p imagearchive.Platform) []string {
	return slices.DeleteFunc(slices.Clone(s.architectures), func(arch string) bool { return !p.Matches(arch) })
}

// manifest writes a manifest or an index with its content, and returns its architectures. platform is nil unless an index lists one for it.
func (s saver) manifest(ctx context.Context, ref name.Reference, platform *imagearchive.Platform) (d imagearchive.Descriptor, found []string, err error) {
	got, err := s.puller.Get(ctx, ref)
	if err != nil {
		return d, nil, err
	}
	d = imagearchive.Descriptor{MediaType: string(got.MediaType), Digest: got.Digest.String(), Size: int64(len(got.Manifest))}
	var doc imagearchive.Document
	if err := json.Unmarshal(got.Manifest, &doc); err != nil {
		return d, nil, err
	}
	for _, child := range doc.Manifests {
		if child.Platform != nil && len(s.matching(*child.Platform)) == 0 {
			continue
		}
		_, below, err := s.manifest(ctx, ref.Context().Digest(child.Digest), child.Platform)
		if err != nil {
			return d, nil, err
		}
		found = append(found, below...)
	}
	if got.MediaType.IsImage() {
		if platform == nil {
			if platform, err = platformOf(got); err != nil {
				return d, nil, err
			}
		}
		found = s.matching(*platform)
		for _, part := range append(doc.Layers, doc.Config) {
			if err := s.blob(ctx, ref.Context().Digest(part.Digest), part.Size); err != nil {
				return d, nil, err
			}
		}
	}
	return d, found, s.out.Add(d.Digest, d.Size, bytes.NewReader(got.Manifest))
}

func platformOf(d *remote.Descriptor) (*imagearchive.Platform, error) {
	image, err := d.Image()
	if err != nil {
		return nil, err
	}
	c, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	return &imagearchive.Platform{OS: c.OS, Architecture: c.Architecture, Variant: c.Variant}, nil
}

func (s saver) blob(ctx context.Context, ref name.Digest, size int64) error {
	if s.out.Has(ref.DigestStr()) {
		return nil
	}
	layer, err := s.puller.Layer(ctx, ref)
	if err != nil {
		return err
	}
	content, err := layer.Compressed()
	if err != nil {
		return err
	}
	defer content.Close()
	return s.out.Add(ref.DigestStr(), size, content)
}
