// SPDX-License-Identifier: Apache-2.0

// Package imagearchive checks archives of container images, and converts them for containerd. It reads tar files with
// an OCI layout, and those that `docker save` has written before Docker 25. Both may be compressed with gzip.
//
// A node receives an OCI layout that has only the content for its architecture, and the names by which the kubelet
// requests the images. Layers are never kept in memory, and only Extract writes them to files.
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
	extractTo string // a directory that gets all content during the scan, or ""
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
		return nil, fmt.Errorf("read an archive of images: %w: correct the path, or create the archive with `muster images save`", err)
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file: pack the directory of an OCI layout with tar", path)
	}
	checked.Lock()
	defer checked.Unlock()
	if a := checked.byPath[path]; a != nil && os.SameFile(a.info, info) && a.info.Size() == info.Size() && a.info.ModTime().Equal(info.ModTime()) {
		return a, nil
	}
	a := newArchive(path)
	a.info = info
	all, err := a.read(ctx)
	if err == nil {
		err = a.addNamed(all)
	}
	if err != nil {
		return nil, a.unusable(ctx, err)
	}
	checked.byPath[path] = a
	return a, nil
}

func newArchive(path string) *Archive {
	return &Archive{Path: path, entries: map[string]entry{}, documents: map[string][]byte{}, sizes: map[string]int64{}}
}

// read scans the file, and lists its images.
func (a *Archive) read(ctx context.Context) (all []listed, err error) {
	if err = a.scan(ctx); err == nil {
		all, err = a.list()
	}
	if err == nil && len(all) == 0 {
		err = errors.New("it has no image")
	}
	return all, err
}

// unusable explains an error of read.
func (a *Archive) unusable(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("it is truncated (%w)", io.ErrUnexpectedEOF)
	}
	return fmt.Errorf("%s is not a usable archive of images: %w; copy or save it again", a.Path, err)
}

// addNamed records the images under the names by which the kubelet requests them.
func (a *Archive) addNamed(all []listed) error {
	for _, i := range all {
		if !strings.ContainsAny(i.name, ":/") {
			return fmt.Errorf("the image %.19s has no name for pods to refer to, such as shop/web:1", i.target.Digest)
		}
		names := []string{Normalize(i.name)}
		if !strings.Contains(i.name, "@") && !i.generated {
			names = append(names, Normalize(i.name+"@"+i.target.Digest))
		}
		if err := a.add(i.target, names); err != nil {
			return err
		}
	}
	return nil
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
