// SPDX-License-Identifier: Apache-2.0

package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
)

// Registry is the registry of a cluster.
type Registry struct {
	Host      string // in the names of images
	Transport http.RoundTripper
}

// ExistsError reports that the registry has another image with the name.
type ExistsError struct {
	Name       string
	Have, Want v1.Hash
}

func (e *ExistsError) Error() string {
	return fmt.Sprintf("%s exists with another content (%.19s, and this is %.19s): give this one a new tag, because nodes that have the other one do not pull the same name again; --replace replaces it",
		e.Name, e.Have, e.Want)
}

func parseTag(text string) (name.Tag, error) { return name.NewTag(text) }

func (r Registry) options(ctx context.Context) []remote.Option {
	return []remote.Option{remote.WithContext(ctx), remote.WithTransport(r.Transport)}
}

// Push uploads an image. It leaves out layers that the registry has, so that it continues where an earlier call was
// interrupted. It returns whether the registry did not have the image. progress receives how many bytes of all are done, unless it is nil.
func (r Registry) Push(ctx context.Context, i Image, replace bool, progress func(done, all int64)) (pushed bool, err error) {
	to, err := parseTag(r.Host + "/" + i.Name)
	if err != nil {
		return false, err
	}
	want, err := i.Digest()
	if err != nil {
		return false, fmt.Errorf("read %s: %w", i.Name, err)
	}
	have, err := remote.Head(to, r.options(ctx)...)
	switch {
	case err == nil && have.Digest == want:
		return false, nil
	case err == nil && !replace:
		return false, &ExistsError{to.Name(), have.Digest, want}
	case err != nil && !isNotFound(err):
		return false, fmt.Errorf("look for %s: %w", to.Name(), err)
	}
	updates := make(chan v1.Update, 100)
	shown := make(chan int64)
	go func() {
		var all int64
		for u := range updates {
			if progress != nil && u.Error == nil {
				all = u.Total
				progress(u.Complete, all)
			}
		}
		shown <- all
	}()
	err = remote.Push(to, i.content, append(r.options(ctx), remote.WithProgress(updates))...) // which closes it
	all := <-shown
	if err != nil {
		return false, fmt.Errorf("push %s: %w", to.Name(), err)
	}
	if progress != nil { // the library does not count what it reads together with the end of a layer
		progress(all, all)
	}
	return true, nil
}

func isNotFound(err error) bool {
	var e *transport.Error
	return errors.As(err, &e) && e.StatusCode == http.StatusNotFound
}

// Listed is an image of a registry.
type Listed struct {
	Name      string   `json:"name"`
	Digest    string   `json:"digest"`
	Platforms []string `json:"platforms,omitempty"` // of an index
	Size      int64    `json:"size"`                // of all layers, compressed, in bytes
}

// List returns all images, sorted by name.
func (r Registry) List(ctx context.Context) ([]Listed, error) {
	host, err := name.NewRegistry(r.Host)
	if err != nil {
		return nil, err
	}
	repositories, err := remote.Catalog(ctx, host, r.options(ctx)...)
	if err != nil {
		return nil, fmt.Errorf("list the images of %s: %w", r.Host, err)
	}
	slices.Sort(repositories)
	all := []Listed{}
	for _, path := range repositories {
		tags, err := remote.List(host.Repo(path), r.options(ctx)...)
		if isNotFound(err) {
			continue // all of its images were deleted
		}
		if err != nil {
			return nil, fmt.Errorf("list the tags of %s: %w", path, err)
		}
		slices.Sort(tags)
		for _, tag := range tags {
			one, err := r.describe(ctx, host.Repo(path).Tag(tag))
			if err != nil {
				return nil, fmt.Errorf("read %s:%s: %w", path, tag, err)
			}
			all = append(all, one)
		}
	}
	return all, nil
}

func (r Registry) describe(ctx context.Context, tag name.Tag) (Listed, error) {
	d, err := remote.Get(tag, r.options(ctx)...)
	if err != nil {
		return Listed{}, err
	}
	one := Listed{Name: tag.Name(), Digest: d.Digest.String()}
	if !d.MediaType.IsIndex() {
		i, err := d.Image()
		if err != nil {
			return one, err
		}
		one.Size, err = size(i)
		return one, err
	}
	index, err := d.ImageIndex()
	if err != nil {
		return one, err
	}
	m, err := index.IndexManifest()
	if err != nil {
		return one, err
	}
	for _, part := range m.Manifests {
		if part.Platform == nil || part.Platform.OS == "unknown" || !part.MediaType.IsImage() { // an attestation
			continue
		}
		i, err := index.Image(part.Digest)
		if err != nil {
			return one, err
		}
		bytes, err := size(i)
		if err != nil {
			return one, err
		}
		one.Platforms, one.Size = append(one.Platforms, part.Platform.String()), one.Size+bytes
	}
	return one, nil
}

func size(i v1.Image) (bytes int64, err error) {
	m, err := i.Manifest()
	if err != nil {
		return 0, err
	}
	for _, l := range m.Layers {
		bytes += l.Size
	}
	return bytes, nil
}

// Delete deletes the name of an image. The registry later deletes what has no name any more.
func (r Registry) Delete(ctx context.Context, image string) error {
	path, err := Rename(image)
	if err != nil {
		return err
	}
	tag, err := parseTag(r.Host + "/" + path)
	if err != nil {
		return err
	}
	err = remote.Delete(tag, r.options(ctx)...)
	if isNotFound(err) {
		return fmt.Errorf("the registry has no image %s: `muster images list` lists them", tag.Name())
	}
	return err
}

// Fetch returns an image of another registry, for the given platforms, such as linux/amd64, or for all of them.
// The login is that of `docker login`. Its layers are read when it is pushed. Without newName it keeps its name.
func Fetch(ctx context.Context, image, newName string, platforms []string) (Image, error) {
	to, err := Rename(cmp.Or(newName, image))
	if err != nil {
		return Image{}, err
	}
	from, err := name.ParseReference(image)
	if err != nil {
		return Image{}, err
	}
	d, err := remote.Get(from, remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain))
	if err != nil {
		return Image{}, fmt.Errorf("read %s from its registry: %w", image, err)
	}
	if !d.MediaType.IsIndex() {
		one, err := d.Image()
		return Image{to, one}, err
	}
	all, err := d.ImageIndex()
	if err != nil || len(platforms) == 0 {
		return Image{to, all}, err
	}
	if _, pinned := from.(name.Digest); pinned {
		return Image{}, fmt.Errorf("%s would have another digest with fewer platforms: leave out --platform, or the digest", image)
	}
	var found []string
	all = mutate.RemoveManifests(all, func(d v1.Descriptor) bool {
		if d.Platform != nil && slices.Contains(platforms, d.Platform.OS+"/"+d.Platform.Architecture) {
			found = append(found, d.Platform.String())
			return false
		}
		return true
	})
	if _, err := all.IndexManifest(); err != nil {
		return Image{}, err
	}
	if len(found) == 0 {
		return Image{}, fmt.Errorf("%s has no image for %v", image, platforms)
	}
	return Image{to, all}, nil
}
