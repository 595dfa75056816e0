// SPDX-License-Identifier: Apache-2.0

package build

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// goBuild builds programs from one Go module with pinned requirements.
type goBuild struct {
	// dir is the module, relative to the source tree: a directory of
	// internal/bundle/modules, or "." for muster itself.
	dir string
	// shared is another directory of internal/bundle/modules whose packages the module builds; empty:
	// none.
	shared   string
	programs []program
	imports  otherImports // of the other module that has the first program
	tags     []string
	set      []string // "import/path.variable=value", for the linker
	symbols  bool     // keeps the symbol table
	// static links C code statically, because the hosts' libc is not known.
	static bool
	needs  []tool // beside Go and, if static, a C compiler
}

type program struct {
	name string // of the file
	pkg  string // import path, or ./path in the module
}

func (g goBuild) tools() []tool {
	all := append([]tool{goTool()}, g.needs...)
	if g.static {
		all = append(all, ccTools()...)
	}
	return all
}

func (g goBuild) toolchain(w *workshop) string {
	if g.static {
		return w.goVersion + ", " + w.ccVersion
	}
	return w.goVersion
}

// args returns the arguments of `go build`, up to the output file.
func (g goBuild) args() []string {
	ld := []string{"-w", "-buildid="}
	if !g.symbols {
		ld = append(ld, "-s")
	}
	for _, s := range g.set {
		ld = append(ld, "-X", s)
	}
	if g.static {
		// The linker of gcc would add an identifier of its own to the file.
		ld = append(ld, "-linkmode", "external", "-extldflags", "'-static -Wl,--build-id=none'")
	}
	return []string{"build", "-trimpath", compilerFlags, "-buildvcs=false", g.tagFlag(), "-ldflags=" + strings.Join(ld, " ")}
}

// All programs, and the Makefile, have the same flags, so that Go's build cache has each package once.
const (
	compilerFlags = "-gcflags=all=-dwarf=false" // saves a sixth of the compiler's time
	commonTag     = "grpcnotrace"               // without it the linker keeps every exported method (Kubernetes' hack/lib/golang.sh)
)

func (g goBuild) tagFlag() string {
	return "-tags=" + strings.Join(append([]string{commonTag}, g.tags...), ",")
}

func (g goBuild) make(ctx context.Context, w *workshop, dir string) error {
	module, common := filepath.Join(w.source, g.dir), g.args()
	if g.imports != nil {
		temp, remove, err := w.temp()
		if err != nil {
			return err
		}
		defer remove()
		if err := g.imports.copy(ctx, w, module, g.programs[0].pkg, temp); err != nil {
			return err
		}
		module = temp
	}
	env := w.goEnv(g.static)
	for _, t := range g.needs {
		temp, remove, err := w.temp()
		if err != nil {
			return err
		}
		defer remove()
		library, err := w.library(ctx, t, temp)
		if err != nil {
			return err
		}
		env = append(env, library...)
	}
	for _, p := range g.programs {
		args := append(slices.Clone(common), "-o", filepath.Join(dir, p.name), p.pkg)
		if _, err := w.output(ctx, env, module, "go", args...); err != nil {
			return err
		}
	}
	return nil
}

func (g goBuild) inputs(ctx context.Context, w *workshop) (string, error) {
	if w.goVersion == "" {
		return "", errors.New("go is not installed, or not in PATH: install Go 1.26 or newer")
	}
	h := sha256.New()
	fmt.Fprintf(h, "%s\n%q\n%q\n%q\n", w.goVersion, g.programs, g.args(), w.goEnv(g.static)[:8])
	if g.imports != nil {
		fmt.Fprintf(h, "%q\n", g.imports)
	}
	if g.static {
		fmt.Fprintln(h, w.ccVersion)
	}
	for _, t := range g.needs {
		if t.pkgConfig != "" && w.arch != "" {
			pkg, _, _ := strings.Cut(t.debian, " ")
			in, err := (debian{pkg: pkg}).inputs(ctx, w)
			if err != nil {
				return "", err
			}
			fmt.Fprintln(h, in)
		} else if t.pkgConfig != "" {
			// An error is reported when the library is needed.
			version, err := w.output(ctx, nil, w.source, "pkg-config", "--modversion", t.pkgConfig)
			fmt.Fprintln(h, t.pkgConfig, version, err == nil)
		}
	}
	hashFiles := hashModule
	if g.dir == "." {
		hashFiles = hashTree
	}
	if err := hashFiles(ctx, w, g, h); err != nil {
		return "", err
	}
	return fmt.Sprintf("%x", h.Sum(nil)), nil
}

// hashModule hashes a module under internal/bundle/modules, and the one that it shares. go.sum
// pins everything outside of them.
func hashModule(_ context.Context, w *workshop, g goBuild, h io.Writer) error {
	err := hashDir(h, filepath.Join(w.source, g.dir))
	if err == nil && g.shared != "" {
		err = hashDir(h, filepath.Join(w.source, g.shared))
	}
	return err
}

// hashDir adds all files below root, except for tests.
func hashDir(h io.Writer, root string) error {
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || strings.HasSuffix(path, "_test.go") {
			return err
		}
		rel, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		return hashFile(h, rel, path)
	})
}

// listed is a package in the output of `go list`.
type listed struct {
	Dir, ImportPath string
	Standard        bool
	Module          *struct {
		Path, Version, Sum string
		Main               bool
	}
	GoFiles, CgoFiles, CFiles, HFiles, SFiles, EmbedFiles []string
}

// hashTree hashes the packages of muster's tree that g's programs consist of, and
// the versions of all others: an edit rebuilds only the programs that it affects.
func hashTree(ctx context.Context, w *workshop, g goBuild, h io.Writer) error {
	args := []string{"list", "-deps", g.tagFlag(),
		"-json=Dir,ImportPath,Standard,Module,GoFiles,CgoFiles,CFiles,HFiles,SFiles,EmbedFiles", "--"}
	for _, p := range g.programs {
		args = append(args, p.pkg)
	}
	out, err := w.output(ctx, w.goEnv(g.static), w.source, "go", args...)
	if err != nil {
		return err
	}
	dec := json.NewDecoder(bytes.NewReader([]byte(out)))
	for dec.More() {
		var p listed
		if err := dec.Decode(&p); err != nil {
			return fmt.Errorf("decode the output of go list: %w", err)
		}
		if err := p.hash(h); err != nil {
			return err
		}
	}
	return nil
}

func (p listed) hash(h io.Writer) error {
	switch {
	case p.Standard:
		return nil // the version of Go identifies it
	case p.Module != nil && !p.Module.Main:
		_, err := fmt.Fprintln(h, p.ImportPath, p.Module.Path, p.Module.Version, p.Module.Sum)
		return err
	}
	for _, name := range slices.Concat(p.GoFiles, p.CgoFiles, p.CFiles, p.HFiles, p.SFiles, p.EmbedFiles) {
		if err := hashFile(h, p.ImportPath+"/"+name, filepath.Join(p.Dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// hashFile adds a file under a name that does not depend on where the tree is.
func hashFile(h io.Writer, name, path string) error {
	raw, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("hash a source: %w", err)
	}
	_, err = fmt.Fprintf(h, "%s %x\n", name, sha256.Sum256(raw))
	return err
}
