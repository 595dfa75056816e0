// SPDX-License-Identifier: Apache-2.0

// Package imagearchive checks archives of container images, and converts them for containerd. It reads tar files with
// an OCI layout, and those that `docker save` has written before Docker 25. Both may be compressed with gzip.
//
// A node receives an OCI layout that has only the content for its architecture, and the names by which the kubelet
// requests the images. Layers are never kept in memory, or in a temporary file.
package imagearchive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
)

// Archive is a file whose content matches its checksums.
type Archive struct {
	Path    string
	info    os.FileInfo
	entries map[string]entry // by name in the archive
	// documents are the small JSON files by digest, and the manifests that were generated for an archive of Docker.
	documents map[string][]byte
	sizes     map[string]int64 // of all content, by digest
	images    []image
}

// image is a manifest or an index with one of its names.
type image struct {
	name   string
	target Descriptor
	needs  map[string][]string // the digests of its content, for each architecture for which that is complete
}

// checked keeps the results of Read, because a command plans several times.
var checked = struct {
	sync.Mutex
	byPath map[string]*Archive
}{byPath: map[string]*Archive{}}

// Read checks all content of an archive. It does not read a file again that has kept its size and modification time.
func Read(ctx context.Context, path string) (*Archive, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("read an archive of images: %w; `muster images save` creates one", err)
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file: pack the directory of an OCI layout with tar", path)
	}
	checked.Lock()
	defer checked.Unlock()
	if a := checked.byPath[path]; a != nil && os.SameFile(a.info, info) && a.info.Size() == info.Size() && a.info.ModTime().Equal(info.ModTime()) {
		return a, nil
	}
	a := &Archive{Path: path, info: info, entries: map[string]entry{}, documents: map[string][]byte{}, sizes: map[string]int64{}}
	err = a.scan(ctx)
	if err == nil {
		err = a.findImages()
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("it is truncated (%w)", io.ErrUnexpectedEOF)
	}
	if err != nil {
		return nil, fmt.Errorf("%s is not a usable archive of images: %w; copy or save it again", path, err)
	}
	checked.byPath[path] = a
	return a, nil
}

func (a *Archive) findImages() (err error) {
	_, isLayout := a.entries[layoutFile]
	_, isDocker := a.entries[dockerFile]
	switch {
	case isLayout:
		err = a.readLayout()
	case isDocker:
		err = a.readDocker()
	default:
		return errors.New("it has neither an OCI layout nor the manifest.json of `docker save`")
	}
	if err == nil && len(a.images) == 0 {
		return errors.New("it has no image")
	}
	return err
}

// Lacks returns the names of the images that the archive does not have for an architecture. It leaves out the
// names that it has derived from digests.
func (a *Archive) Lacks(arch string) []string {
	var names []string
	for _, i := range a.images {
		tagged := func(other image) bool {
			return other.target.Digest == i.target.Digest && !strings.Contains(other.name, "@")
		}
		if i.needs[arch] == nil && (tagged(i) || !slices.ContainsFunc(a.images, tagged)) {
			names = append(names, i.name)
		}
	}
	return names
}
