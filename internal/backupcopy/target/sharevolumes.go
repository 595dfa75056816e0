// SPDX-License-Identifier: Apache-2.0

package target

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/volumes/mirror"
)

// sharedVolumes presents repositories as directories.
type sharedVolumes struct {
	ctx    context.Context
	source mirror.Source // may be nil

	mu    sync.Mutex
	files map[string]listing // by their directories, of the repository that was listed last
}

// belowVolumes returns a path without mirror.Directory.
func belowVolumes(name string) (string, bool) {
	rest, is := strings.CutPrefix(name+"/", "/"+mirror.Directory+"/")
	return strings.TrimSuffix(rest, "/"), is
}

func (v *sharedVolumes) read(file string) (io.ReaderAt, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.source == nil || !mirror.IsFile(file) {
		return nil, fs.ErrNotExist
	}
	data, err := v.source.Get(v.ctx, file)
	return bytes.NewReader(data), err
}

// list returns the entries of a directory, or the description of a path. A client lists a repository before its directories.
func (v *sharedVolumes) list(name string, entries bool) (listing, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.source == nil:
		return nil, fs.ErrNotExist
	case !entries:
		return listing{entry(name)}, nil
	case name == "":
		names, err := v.source.Repositories(v.ctx)
		var all listing
		for _, name := range names {
			all = append(all, entry(name))
		}
		return all, err
	case !strings.Contains(name, "/"):
		files, err := v.source.List(v.ctx, name)
		if err != nil {
			return nil, err
		}
		v.files = map[string]listing{}
		for _, file := range files {
			for file = name + "/" + file; file != name; file = path.Dir(file) {
				_, known := v.files[path.Dir(file)]
				if v.files[path.Dir(file)] = append(v.files[path.Dir(file)], entry(file)); known {
					break
				}
			}
		}
	}
	return v.files[name], nil
}

// entry is the fs.FileInfo of a path.
type entry string

func (e entry) Name() string     { return path.Base(string(e)) }
func (e entry) IsDir() bool      { return !mirror.IsFile(string(e)) }
func (entry) Size() int64        { return 0 }
func (entry) ModTime() time.Time { return time.Time{} }
func (entry) Sys() any           { return nil }

func (e entry) Mode() fs.FileMode {
	if e.IsDir() {
		return fs.ModeDir | 0o500
	}
	return 0o400
}
