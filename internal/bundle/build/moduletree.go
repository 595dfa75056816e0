// SPDX-License-Identifier: Apache-2.0

package build

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/muster-project/muster/internal/kube/objects"
)

// moduleTree copies a directory of a Go module: files that its project has built and committed.
type moduleTree struct {
	dir    string // a directory of internal/bundle/modules, which pins the module
	module string // its path
	path   string // of the directory in the module
	name   string // of the directory that is made
}

func (m moduleTree) tools() []tool              { return []tool{goTool()} }
func (m moduleTree) toolchain(*workshop) string { return "" }

func (m moduleTree) inputs(_ context.Context, w *workshop) (string, error) {
	var h strings.Builder
	fmt.Fprintf(&h, "%q\n", m)
	err := hashDir(&h, filepath.Join(w.source, m.dir))
	return h.String(), err
}

// make copies all files but source maps, which only debuggers read.
func (m moduleTree) make(ctx context.Context, w *workshop, dir string) error {
	module, err := w.moduleDir(ctx, filepath.Join(w.source, m.dir), m.module)
	if err != nil {
		return err
	}
	root := filepath.Join(module, m.path)
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || strings.HasSuffix(path, ".map") {
			return err
		}
		rel, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		to := filepath.Join(dir, m.name, rel)
		if entry.IsDir() {
			return os.MkdirAll(to, 0o755)
		}
		return copyFile(path, to)
	})
}

// moduleFiles copies the files of a Go module that match path, a pattern of path.Match.
type moduleFiles struct{ moduleTree }

func (m moduleFiles) make(ctx context.Context, w *workshop, dir string) error {
	module, err := w.moduleDir(ctx, filepath.Join(w.source, m.dir), m.module)
	if err != nil {
		return err
	}
	files, err := fs.Glob(os.DirFS(module), m.path)
	if err != nil || len(files) == 0 {
		return errors.Join(fmt.Errorf("module %s has no files %s: correct the recipe", m.module, m.path), err)
	}
	for _, file := range files {
		if err := copyFile(filepath.Join(module, file), filepath.Join(dir, filepath.Base(file))); err != nil {
			return err
		}
	}
	return nil
}

// moduleKinds writes each CustomResourceDefinition of the file at path to one of its own, GROUP_PLURAL.yaml.
type moduleKinds struct{ moduleTree }

func (m moduleKinds) make(ctx context.Context, w *workshop, dir string) error {
	module, err := w.moduleDir(ctx, filepath.Join(w.source, m.dir), m.module)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(filepath.Join(module, m.path))
	if err != nil {
		return err
	}
	all, err := objects.Parse(string(text))
	for _, o := range all {
		plural, group, _ := strings.Cut(o.Name, ".")
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, group+"_"+plural+".yaml"), []byte(o.YAML), 0o644))
	}
	return err
}
