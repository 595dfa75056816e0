// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"time"

	"github.com/distribution/distribution/v3"
	"github.com/distribution/distribution/v3/registry/storage"
	"github.com/distribution/distribution/v3/registry/storage/driver"
	"github.com/distribution/reference"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

var manifestPath = regexp.MustCompile(`^/v2/(.+)/manifests/(?:([^/:]+)|([^/]+))$`)

// manifestOf returns the repository and the tag or digest of a request for a manifest. For other requests, and for
// invalid names, which the handlers refuse, it returns nil.
func manifestOf(r *http.Request) reference.Named {
	parts := manifestPath.FindStringSubmatch(r.URL.Path)
	if parts == nil {
		return nil
	}
	text := parts[1] + ":" + parts[2]
	if parts[3] != "" {
		text = parts[1] + "@" + parts[3]
	}
	parsed, _ := reference.Parse(text)
	named, _ := parsed.(reference.Named)
	return named
}

// change answers a request that changes images, and keeps the record in step with the tags.
func (s *store) change(w http.ResponseWriter, r *http.Request) {
	image := manifestOf(r)
	tagged, hasTag := image.(reference.NamedTagged)
	switch {
	case r.Method == http.MethodPut && hasTag:
		s.putTag(w, r, tagged)
	case r.Method == http.MethodDelete && image != nil:
		s.deleteManifest(w, r, image)
	default:
		s.images.ServeHTTP(w, r)
	}
}

// putTag records a name before it accepts the image, so that no push succeeds without the record.
func (s *store) putTag(w http.ResponseWriter, r *http.Request, image reference.NamedTagged) {
	s.tagging.Lock()
	defer s.tagging.Unlock()
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(time.Minute)) // others wait; HTTP/1 and 2 support it
	ctx := context.WithoutCancel(r.Context())
	added, err := s.record.add(ctx, image.String())
	if err != nil {
		refuse(w, http.StatusServiceUnavailable, "UNAVAILABLE", fmt.Sprintf("%s was not pushed, because its name cannot be recorded for the nodes: %v: "+
			"push again when the API server works; if the ConfigMap is too large, remove images with `muster images remove`", image, err))
		return
	}
	s.images.ServeHTTP(w, r)
	if !added {
		return
	}
	// A refused image must not block the one of its own registry.
	names, err := s.namesOf(ctx, image)
	if err == nil && len(names) == 0 {
		_, err = s.record.remove(ctx, image.String())
	}
	if err != nil {
		slog.Error("check the record after a push", "image", image.String(), "error", err)
	}
}

// deleteManifest removes the names of an image from the record, and then the image. It also removes a name whose
// image was lost with a volume.
func (s *store) deleteManifest(w http.ResponseWriter, r *http.Request, image reference.Named) {
	s.tagging.Lock()
	defer s.tagging.Unlock()
	names, err := s.namesOf(r.Context(), image)
	var recorded bool
	if err == nil {
		recorded, err = s.record.remove(r.Context(), append(names, image.String())...)
	}
	switch {
	case err != nil:
		refuse(w, http.StatusServiceUnavailable, "UNAVAILABLE", fmt.Sprintf("%s was not removed, because its name cannot be removed from the record for the nodes: %v: "+
			"try again when the API server works", image, err))
	case recorded && len(names) == 0:
		w.WriteHeader(http.StatusAccepted)
	default:
		s.images.ServeHTTP(w, r)
	}
}

// namesOf returns the names on the volume that match a tag or a digest, or without either all of the repository.
func (s *store) namesOf(ctx context.Context, image reference.Named) ([]string, error) {
	all, err := storage.NewRegistry(ctx, s.driver)
	if err != nil {
		return nil, err
	}
	repository, err := all.Repository(ctx, reference.TrimNamed(image))
	if err != nil {
		return nil, err
	}
	var tags []string
	switch image := image.(type) {
	case reference.Tagged:
		tags = []string{image.Tag()}
		_, err = repository.Tags(ctx).Get(ctx, image.Tag())
	case reference.Digested:
		tags, err = repository.Tags(ctx).Lookup(ctx, v1.Descriptor{Digest: image.Digest()})
	default:
		tags, err = repository.Tags(ctx).All(ctx)
	}
	if errors.As(err, new(distribution.ErrTagUnknown)) || errors.As(err, new(distribution.ErrRepositoryUnknown)) {
		return nil, nil
	}
	var names []string
	for _, tag := range tags {
		names = append(names, image.Name()+":"+tag)
	}
	return names, err
}

// recordAll adds all names on the volume to the record, which lacks some if it is new, or restored from an older
// backup. It removes none: an empty volume does not mean that nothing was pushed.
func (s *store) recordAll(ctx context.Context) error {
	s.tagging.Lock()
	defer s.tagging.Unlock()
	all, err := storage.NewRegistry(ctx, s.driver)
	if err != nil {
		return err
	}
	var names []string
	err = all.(distribution.RepositoryEnumerator).Enumerate(ctx, func(path string) error {
		repository, err := reference.WithName(path)
		if err != nil {
			return err
		}
		found, err := s.namesOf(ctx, repository)
		names = append(names, found...)
		return err
	})
	if err != nil && !errors.As(err, new(driver.PathNotFoundError)) { // a new volume has no directory
		return fmt.Errorf("list the images: %w", err)
	}
	_, err = s.record.add(ctx, names...)
	return err
}
