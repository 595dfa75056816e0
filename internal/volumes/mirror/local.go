// SPDX-License-Identifier: Apache-2.0

package mirror

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/system/storefile"
)

// Local is a Store in a directory, which is created with its first file.
type Local struct {
	Dir string
	// Reserve can refuse a number of bytes before they are written. It may be nil.
	Reserve func(bytes int64) error
}

func (l Local) path(path string) (string, error) {
	if !IsFile(path) {
		return "", fmt.Errorf("%q is not a file of a repository", path)
	}
	return filepath.Join(l.Dir, path), nil
}

// Repositories implements Store.
func (l Local) Repositories(context.Context) (names []string, err error) {
	entries, err := os.ReadDir(l.Dir)
	for _, e := range entries {
		if e.IsDir() && IsRepository(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, storefile.IgnoreMissing(err)
}

// List implements Store. It deletes the files that interrupted uploads have left.
func (l Local) List(_ context.Context, repository string) (files []string, err error) {
	if !IsRepository(repository) {
		return nil, fmt.Errorf("%q is not the name of a repository", repository)
	}
	dir := filepath.Join(l.Dir, repository)
	err = fs.WalkDir(os.DirFS(dir), ".", func(file string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return storefile.IgnoreMissing(err)
		}
		if fileName.MatchString(file) {
			files = append(files, file)
		} else if info, err := e.Info(); err == nil && storefile.Abandoned(e.Name(), info.ModTime()) {
			_ = os.Remove(filepath.Join(dir, file)) // the directory may be read-only
		}
		return nil
	})
	return files, err
}

// Get implements Store.
func (l Local) Get(_ context.Context, path string) ([]byte, error) {
	name, err := l.path(path)
	if err != nil {
		return nil, err
	}
	return os.ReadFile(name)
}

// Put implements Store.
func (l Local) Put(_ context.Context, path string, data []byte) error {
	name, err := l.path(path)
	if err == nil {
		err = atomicfile.MkdirAll(filepath.Dir(name), 0o700)
	}
	if err == nil && l.Reserve != nil && filepath.Base(name) != Catalog { // which has to change before anything can be deleted
		err = l.Reserve(int64(len(data)))
	}
	if err != nil {
		return err
	}
	return atomicfile.Write(name, 0o600, data)
}

// Delete implements Store. A repository's directory is deleted with its configuration, which is its last file.
func (l Local) Delete(_ context.Context, path string) error {
	name, err := l.path(path)
	switch {
	case err != nil:
		return err
	case filepath.Base(name) == "config":
		return os.RemoveAll(filepath.Dir(name))
	}
	return storefile.IgnoreMissing(os.Remove(name))
}
