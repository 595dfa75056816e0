// SPDX-License-Identifier: Apache-2.0

package build

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/module"

	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/version/buildinfo"
)

// moduleLine begins muster's go.mod, which identifies its source tree.
const moduleLine = "module github.com/muster-project/muster\n"

// findSource walks up from the working directory to muster's source tree.
func findSource() (string, error) {
	start, err := os.Getwd()
	if err != nil {
		return "", fmt.Errorf("find muster's source tree: %w", err)
	}
	for dir := start; ; dir = filepath.Dir(dir) {
		raw, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("find muster's source tree: %w", err)
		}
		if strings.HasPrefix(string(raw), moduleLine) {
			return dir, nil
		}
		if dir == filepath.Dir(dir) {
			return "", fmt.Errorf("find muster's source tree: neither %s nor a directory above it is one; run this inside the tree or name it with --source, since artifacts are built from it", start)
		}
	}
}

// source returns the source tree to build from.
func (o Options) source(ctx context.Context) (string, error) {
	if o.Source != "" {
		return o.Source, nil
	}
	dir, err := findSource()
	if version := buildinfo.ModuleVersion(); version != "" && (err != nil || o.IgnoreTree) {
		return o.downloadSource(ctx, version)
	}
	return dir, err
}

// downloadSource assembles the source tree of a version in the cache. The archive of a module leaves out the modules
// below it, so each of internal/bundle/modules is downloaded by itself, at the same commit.
func (o Options) downloadSource(ctx context.Context, version string) (string, error) {
	unlock, err := cache{o.Cache}.lock(ctx, "source", func() {})
	if err != nil {
		return "", err
	}
	defer unlock()
	tree := filepath.Join(o.Cache, "source-"+version)
	if _, err := os.Stat(tree); err == nil {
		return tree, nil
	}
	o.Progress(Event{Stage: Waiting, Reason: "Go downloads the source of muster " + version})
	w := &workshop{cache: o.Cache}
	temp, remove, err := w.temp()
	if err != nil {
		return "", err
	}
	defer remove()
	commit, err := w.copyModule(ctx, temp, ".", version)
	for _, dir := range nestedModules() {
		if err == nil {
			_, err = w.copyModule(ctx, temp, dir, commit)
		}
	}
	if err != nil {
		return "", fmt.Errorf("download the source of muster %s: %w\ncheck that Go is installed and GOPROXY is right, or name a clone of muster with --source", version, err)
	}
	return tree, atomicfile.Rename(temp, tree)
}

// copyModule downloads the module of a directory into a source tree, and returns its commit.
func (w *workshop) copyModule(ctx context.Context, tree, dir, version string) (commit string, _ error) {
	run := func(args ...string) (string, error) {
		return w.output(ctx, []string{"GOWORK=off", "GOFLAGS="}, "/", "go", args...)
	}
	query := path.Join(buildinfo.Module, dir) + "@" + version
	if _, err := run("mod", "download", query); err != nil { // with -json the error is not on stderr
		return "", err
	}
	out, err := run("mod", "download", "-json", query)
	if err != nil {
		return "", err
	}
	var found struct {
		Dir, Version string
		Origin       struct{ Hash string }
	}
	if err := json.Unmarshal([]byte(out), &found); err != nil {
		return "", fmt.Errorf("decode the output of go mod download: %w", err)
	}
	if err := os.CopyFS(filepath.Join(tree, dir), os.DirFS(found.Dir)); err != nil {
		return "", err
	}
	if dir != "." {
		_ = os.Remove(filepath.Join(tree, dir, "LICENSE")) // Go adds the repository's, which only changes cache keys
	}
	revision, _ := module.PseudoVersionRev(found.Version) // empty for a tag
	if commit = cmp.Or(revision, found.Origin.Hash); commit == "" {
		return "", fmt.Errorf("the module proxy does not report the commit of %s", query)
	}
	return commit, nil
}

// nestedModules returns the directories of internal/bundle/modules that have a go.mod.
func nestedModules() []string {
	dirs := []string{"internal/bundle/modules/kubernetes", "internal/bundle/modules/traefik/ext"} // targets of replace directives
	for _, r := range slices.Concat(kubernetes.Releases(), formerReleases()) {
		for _, recipe := range catalogue(r.Version) {
			for _, m := range recipe.makers {
				if g, ok := m.(goBuild); ok && g.dir != "." {
					dirs = append(dirs, g.dir)
				}
			}
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}
