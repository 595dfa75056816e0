// SPDX-License-Identifier: Apache-2.0

package build

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/system/filelock"
)

// cache stores finished artifacts in separate directories:
//
//	DIR/artifacts/NAME/KEY/manifest.json
//	DIR/artifacts/NAME/KEY/BLOB
//	DIR/locks/NAME
//	DIR/tmp/                              what is being made
//
// An entry gets its name when it is complete.
type cache struct{ dir string }

// keepEntries is how many entries of one artifact stay: enough to go back and
// forth between two states of the tree with three releases of Kubernetes, and a
// bound.
const keepEntries = 6

const manifestName = "manifest.json"

func (c cache) entry(name, key string) string { return filepath.Join(c.dir, "artifacts", name, key) }

// load returns the artifact of an entry, and false if there is no entry that can
// be read.
func (c cache) load(name, key string) (bundle.Artifact, bool) {
	dir := c.entry(name, key)
	raw, err := os.ReadFile(filepath.Join(dir, manifestName))
	if err != nil {
		return bundle.Artifact{}, false
	}
	a, err := bundle.DecodeManifest(raw)
	if err != nil {
		return bundle.Artifact{}, false
	}
	// The time decides which entries prune removes; an error is harmless.
	now := time.Now()
	_ = os.Chtimes(dir, now, now)
	return a, true
}

// hasAny reports whether the artifact of a recipe was ever built, from whatever inputs.
func (c cache) hasAny(r recipe) bool {
	_, err := os.Stat(c.entry(r.name, ""))
	return err == nil
}

// store moves a complete directory of blobs into the cache.
func (c cache) store(dir, key string, a bundle.Artifact) error {
	raw, err := bundle.EncodeManifest(a)
	if err != nil {
		return err
	}
	entry := c.entry(a.Name, key)
	err = errors.Join(
		os.WriteFile(filepath.Join(dir, manifestName), raw, 0o644),
		os.MkdirAll(filepath.Dir(entry), 0o755),
		os.RemoveAll(entry), // damaged, or it would have been used
	)
	if err == nil {
		err = os.Rename(dir, entry)
	}
	if err != nil {
		return fmt.Errorf("store %s in the cache: %w", a.Name, err)
	}
	return c.prune(a.Name)
}

func (c cache) drop(name, key string) error { return os.RemoveAll(c.entry(name, key)) }

// prune removes the oldest entries of an artifact.
func (c cache) prune(name string) error {
	dir := filepath.Join(c.dir, "artifacts", name)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("list old entries of the cache: %w", err)
	}
	var infos []fs.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			infos = append(infos, info)
		}
	}
	slices.SortFunc(infos, func(x, y fs.FileInfo) int { return cmp.Compare(y.ModTime().UnixNano(), x.ModTime().UnixNano()) })
	for _, info := range infos[min(keepEntries, len(infos)):] {
		if err := os.RemoveAll(filepath.Join(dir, info.Name())); err != nil {
			return fmt.Errorf("remove an old entry of the cache: %w", err)
		}
	}
	return nil
}

// lock takes the lock called name until unlock is called. waiting is called once
// if another process holds it.
func (c cache) lock(ctx context.Context, name string, waiting func()) (unlock func(), err error) {
	return filelock.Lock(ctx, filepath.Join(c.dir, "locks", name), waiting)
}
