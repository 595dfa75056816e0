// SPDX-License-Identifier: Apache-2.0

package build

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestModuleTree(t *testing.T) {
	w, err := newWorkshop(t.Context(), newYard(t).options)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := (moduleTree{dir: "internal/bundle/modules/page", module: "example.org/upstream", path: "site", name: "page"}).make(t.Context(), w, dir); err != nil {
		t.Fatal(err)
	}
	var files []string
	err = fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, path)
		}
		return err
	})
	if want := []string{"page/index.html", "page/js/main.js"}; err != nil || !slices.Equal(files, want) {
		t.Errorf("got %q, %v, want %q", files, err, want)
	}
}

func TestModuleFiles(t *testing.T) {
	w, err := newWorkshop(t.Context(), newYard(t).options)
	if err != nil {
		t.Fatal(err)
	}
	dir, m := t.TempDir(), moduleFiles{moduleTree{dir: "internal/bundle/modules/page", module: "example.org/upstream", path: "site/js/*.js"}}
	if err := m.make(t.Context(), w, dir); err != nil {
		t.Fatal(err)
	}
	if files, err := fs.Glob(os.DirFS(dir), "*"); err != nil || !slices.Equal(files, []string{"main.js"}) {
		t.Errorf("got %q, %v", files, err)
	}
	m.path = "moved/*.js"
	if err := m.make(t.Context(), w, t.TempDir()); err == nil {
		t.Error("no file matches: no error")
	}
}

// Without a line in go.sum, any content would be accepted.
func TestModuleTreesArePinned(t *testing.T) {
	for _, r := range recipesOfAll() {
		for _, m := range r.makers {
			m, ok := m.(moduleTree)
			if !ok {
				continue
			}
			sums, err := os.ReadFile(filepath.Join(tree, m.dir, "go.sum"))
			if err != nil || !strings.Contains(string(sums), m.module+" v") {
				t.Errorf("%s: %s/go.sum does not have %s: %v", r.name, m.dir, m.module, err)
			}
		}
	}
}
