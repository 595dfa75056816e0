// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

const (
	// upstreamRegistry has the images that specs pull.
	upstreamRegistry = "registry.k8s.io"
	// mirrorAddress is where nodes find its mirror: this computer, in the lab's network.
	mirrorAddress = "10.77.0.1:5000"
)

// pulledImages are those that specs use with the pull policy Always. For all
// others the copies that were imported on the nodes suffice.
func pulledImages() []string { return []string{"agnhost", "kitten"} }

// newMirror returns a registry in memory with the pulledImages of a tar, whose
// images have these names.
func newMirror(ctx context.Context, file string, names []string) (http.Handler, error) {
	mirror := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	local := httptest.NewServer(mirror)
	defer local.Close()
	for _, full := range names {
		tag, err := name.NewTag(full)
		if err != nil {
			return nil, fmt.Errorf("image %s: %w", full, err)
		}
		if tag.RegistryStr() != upstreamRegistry || !slices.Contains(pulledImages(), path.Base(tag.RepositoryStr())) {
			continue
		}
		image, err := tarball.ImageFromPath(file, &tag)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", file, err)
		}
		if tag.Registry, err = name.NewRegistry(local.Listener.Addr().String(), name.Insecure); err != nil {
			return nil, err
		}
		if err := remote.Write(tag, image, remote.WithContext(ctx)); err != nil {
			return nil, fmt.Errorf("copy %s to the mirror: %w", full, err)
		}
	}
	return mirror, nil
}

// startMirror serves the mirror to the nodes until stop is called.
func (w *work) startMirror(ctx context.Context, c *cluster) (stop func(), err error) {
	names, err := w.suite.imageNames(ctx)
	if err != nil {
		return nil, err
	}
	mirror, err := newMirror(ctx, w.suite.images(), names)
	if err != nil {
		return nil, err
	}
	listener, err := c.lab.Listen(ctx, mirrorAddress)
	if err != nil {
		return nil, fmt.Errorf("start the mirror of %s: %w", upstreamRegistry, err)
	}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: mirror}}
	server.Start()
	return server.Close, nil
}
