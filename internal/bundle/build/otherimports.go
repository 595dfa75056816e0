// SPDX-License-Identifier: Apache-2.0

package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// otherImports are changes of another project's module, with which a program of it is built without some
// of its parts, and without a copy of its source here: by file, each import with the one that replaces it,
// both with the name that the file has for them. One that is replaced by "" is removed.
type otherImports map[string]map[string]string

// copy writes the module in a directory to another one, with a changed copy of the module that has the
// package. cmd/go refuses to replace single files of the module cache (cmd/go/internal/work/init.go).
func (o otherImports) copy(ctx context.Context, w *workshop, module, pkg, to string) error {
	// Modules are listed, and not the package: those that only the removed imports need may be missing.
	args := []string{"list", "-m", "-e", "-f", "{{if not .Error}}{{.Path}}{{end}}", "--"}
	for part := pkg; part != "."; part = path.Dir(part) {
		args = append(args, part)
	}
	found, err := w.output(ctx, w.goEnv(false), module, "go", args...)
	if err != nil {
		return err
	}
	name := strings.TrimSpace(found)
	dir, err := w.moduleDir(ctx, module, name)
	if err != nil {
		return err
	}
	changed := filepath.Join(to, "changed")
	if err := errors.Join(os.CopyFS(to, os.DirFS(module)), os.CopyFS(changed, os.DirFS(dir))); err != nil {
		return fmt.Errorf("copy the module %s: %w", name, err)
	}
	for file, imports := range o {
		if err := change(filepath.Join(changed, file), imports); err != nil {
			return fmt.Errorf("change the imports of %s in %s: %w", file, name, err)
		}
	}
	_, err = w.output(ctx, w.goEnv(false), to, "go", "mod", "edit", "-replace="+name+"=./changed")
	return err
}

// change replaces imports in a file.
func change(file string, imports map[string]string) error {
	source, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	text := string(source)
	for before, after := range imports {
		if n := strings.Count(text, "\t"+before+"\n"); n != 1 {
			return fmt.Errorf("it has %s %d times, want once: compare it with the recipe", before, n)
		}
		text = strings.Replace(text, "\t"+before+"\n", "\t"+after+"\n", 1)
	}
	return os.WriteFile(file, []byte(text), 0o644)
}
