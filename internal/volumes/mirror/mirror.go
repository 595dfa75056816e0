// SPDX-License-Identifier: Apache-2.0

// Package mirror copies restic repositories file by file. It needs no password, as a file never changes and has its checksum as its name.
package mirror

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
)

// Source has repositories, each in a directory. Paths begin with the name of one.
type Source interface {
	// Repositories returns their names.
	Repositories(ctx context.Context) ([]string, error)
	// List returns the paths of the files in a repository, without its name. A missing one has none.
	List(ctx context.Context, repository string) ([]string, error)
	// Get returns an error that is fs.ErrNotExist for a missing file.
	Get(ctx context.Context, path string) ([]byte, error)
}

// Store is a Source that can be written.
type Store interface {
	Source
	// Put stores a file completely, or not at all.
	Put(ctx context.Context, path string, data []byte) error
	// Delete returns no error for a missing file.
	Delete(ctx context.Context, path string) error
}

// Directory is the one with the repositories, beside the backups of a cluster.
const Directory = "volumes"

// muster's own files in a repository. The one in Passwords is encrypted to the keys of the cluster's backups.
const (
	Catalog   = "catalog.json"
	Passwords = "passwords"
)

// order is that in which a copy never refers to a missing file (restic's doc/design.rst, "Read and Write Ordering").
var order = []string{"config", "keys", Passwords, "data", "index", "snapshots", Catalog}

func rank(file string) int {
	first, _, _ := strings.Cut(file, "/")
	return slices.Index(order, first)
}

var (
	repositoryName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,220}$`)
	fileName       = regexp.MustCompile(`^(config|catalog\.json|(keys|passwords|index|snapshots|data/[0-9a-f]{2})/[0-9a-f]{64})$`)
)

// IsRepository reports whether a name can be that of a repository.
func IsRepository(name string) bool { return repositoryName.MatchString(name) }

// IsFile reports whether a path is that of a file in a repository. Locks and unfinished files do not count.
func IsFile(path string) bool {
	repository, file, _ := strings.Cut(path, "/")
	return IsRepository(repository) && fileName.MatchString(file)
}

// maxFile is in bytes. restic fills its packs to 16 MiB, and refuses a size above 128 MiB.
const maxFile = 160 << 20

// ReadFile reads a file of a repository.
func ReadFile(r io.Reader) ([]byte, error) {
	var data bytes.Buffer
	if n, err := io.Copy(&data, io.LimitReader(r, maxFile+1)); err != nil || n > maxFile {
		return nil, cmp.Or(err, fmt.Errorf("the file has more than %d MiB", maxFile>>20))
	}
	return data.Bytes(), nil
}

// Sum returns the name of a file with a content.
func Sum(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// Repository is one in a store.
type Repository struct {
	Store Store
	Name  string
}

// Get returns a file.
func (r Repository) Get(ctx context.Context, file string) ([]byte, error) {
	return r.Store.Get(ctx, r.Name+"/"+file)
}

// Put stores a file, and reads it back.
func (r Repository) Put(ctx context.Context, file string, data []byte) error {
	if err := r.Store.Put(ctx, r.Name+"/"+file, data); err != nil {
		return err
	}
	stored, err := r.Get(ctx, file)
	if err == nil && !bytes.Equal(stored, data) {
		err = errors.Join(fmt.Errorf("%s/%s differs from what was written", r.Name, file), r.Delete(ctx, []string{file}))
	}
	return err
}

// Files returns the files in the order in which they are copied.
func (r Repository) Files(ctx context.Context) ([]string, error) {
	files, err := r.Store.List(ctx, r.Name)
	files = slices.DeleteFunc(files, func(file string) bool { return !fileName.MatchString(file) })
	slices.SortFunc(files, func(a, b string) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b)) })
	return files, err
}

// Delete deletes some of Files, the last one first.
func (r Repository) Delete(ctx context.Context, files []string) error {
	for _, file := range slices.Backward(files) {
		if err := r.Store.Delete(ctx, r.Name+"/"+file); err != nil {
			return err
		}
	}
	return nil
}

// DeleteAll deletes the repository.
func (r Repository) DeleteAll(ctx context.Context) error {
	files, err := r.Files(ctx)
	if err != nil {
		return err
	}
	return r.Delete(ctx, files)
}

// attempts is how often Copy begins again, because the original has changed meanwhile.
const attempts = 5

// Copy adds the files that a copy lacks, and then replaces its catalog. It returns the files that only the copy has.
// accept can refuse the catalog, and may be nil.
func Copy(ctx context.Context, from, to Repository, accept func(catalog []byte) error) (surplus []string, err error) {
	for range attempts {
		catalog, err := from.Get(ctx, Catalog)
		if err == nil && accept != nil {
			err = accept(catalog)
		}
		if err != nil {
			return nil, err
		}
		files, err := from.Files(ctx)
		if err != nil {
			return nil, err
		}
		surplus, failed := copyMissing(ctx, from, to, files)
		if after, err := from.Files(ctx); err != nil {
			return nil, cmp.Or(failed, err)
		} else if slices.Equal(files, after) && failed != nil {
			return nil, failed
		} else if slices.Equal(files, after) {
			return surplus, to.Put(ctx, Catalog, catalog)
		}
	}
	return nil, fmt.Errorf("the repository %s keeps changing while it is copied", from.Name)
}

// parallel is how many files are copied at a time. Most are small, and take only round trips.
const parallel = 4

func copyMissing(ctx context.Context, from, to Repository, files []string) (surplus []string, err error) {
	surplus, err = to.Files(ctx)
	if err != nil {
		return nil, err
	}
	only := map[string]bool{}
	for _, file := range surplus {
		only[file] = true
	}
	missing := make([][]string, len(order))
	hasConfig := only["config"]
	for _, file := range files {
		// A configuration is compared, so that the files of two repositories are never mixed.
		if file != Catalog && (!only[file] || file == "config") {
			missing[rank(file)] = append(missing[rank(file)], file)
		}
		delete(only, file)
	}
	for _, files := range missing {
		copies, copying := errgroup.WithContext(ctx)
		copies.SetLimit(parallel)
		for _, file := range files {
			if copying.Err() == nil {
				copies.Go(func() error { return copyFile(copying, from, to, file, file == "config" && hasConfig) })
			}
		}
		if err := cmp.Or(copies.Wait(), context.Cause(ctx)); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(surplus, func(file string) bool { return !only[file] }), nil
}

// ErrOther means that a copy is that of an earlier repository with the same name.
var ErrOther = errors.New("it is a copy of another repository")

func copyFile(ctx context.Context, from, to Repository, file string, exists bool) error {
	data, err := from.Get(ctx, file)
	switch {
	case err != nil:
		return err
	case exists:
		have, err := to.Get(ctx, file)
		if err == nil && !bytes.Equal(have, data) {
			return fmt.Errorf("%s: %w", to.Name, ErrOther)
		}
		return err
	case strings.Contains(file, "/") && path.Base(file) != Sum(data):
		return fmt.Errorf("%s/%s is damaged: it has another checksum", from.Name, file)
	}
	return to.Put(ctx, file, data)
}

// Update is Copy, but does nothing while both have the same catalog.
func Update(ctx context.Context, from, to Repository) (surplus []string, err error) {
	catalog, err := from.Get(ctx, Catalog)
	if have, _ := to.Get(ctx, Catalog); err != nil || bytes.Equal(catalog, have) { // a new copy has none
		return nil, err
	}
	return Copy(ctx, from, to, nil)
}
