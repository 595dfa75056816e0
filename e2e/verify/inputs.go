// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/muster-project/muster/e2e/program"
)

// suite is a package with tests on machines.
type suite struct {
	pkg, prefix string
	programs    []string // patterns of the packages that its tests build
	files       []string // other files and directories that they read
	testCode    bool     // they run the tests of those packages and directories
}

var suites = []suite{
	{pkg: "e2e/kernel", prefix: "Test", programs: []string{"./internal/daemon/proxier/...", "./cmd/muster-proxier"}, files: []string{"internal/daemon/proxier"}, testCode: true},
	{pkg: "e2e/scenarios", prefix: "Test", programs: []string{"./cmd/...", "./internal/bundle/build/..."}, files: []string{"internal/bundle/modules", "e2e/scenarios/testdata"}},
	{pkg: "internal/lab", prefix: "TestVM"},
	{pkg: "e2e/vagrant", prefix: "Test", programs: []string{"./cmd/...", "./internal/bundle/build/..."}, files: []string{"internal/bundle/modules", "e2e/scenarios", "e2e/vagrant"}, testCode: true},
}

// list returns the tests of a source tree, with their keys.
func list(ctx context.Context, root string) ([]test, error) {
	var all []test
	for _, s := range suites {
		tests, err := s.list(ctx, root)
		if err != nil {
			return nil, fmt.Errorf("list the tests of %s: %w", s.pkg, err)
		}
		all = append(all, tests...)
	}
	return all, nil
}

func (s suite) list(ctx context.Context, root string) ([]test, error) {
	own, err := goList(ctx, root, "./"+s.pkg)
	if err != nil {
		return nil, err
	}
	tests, err := parseTests(own[0].Dir, slices.Concat(own[0].TestGoFiles, own[0].XTestGoFiles), s.prefix)
	if err != nil {
		return nil, err
	}
	packages, err := goList(ctx, root, slices.Concat([]string{"-deps", "./" + s.pkg}, own[0].TestImports, own[0].XTestImports, s.programs)...)
	if err != nil {
		return nil, err
	}
	inputs := map[string]string{"go": runtime.Version(), "system": os.Getenv("MUSTER_E2E_SYSTEM")}
	paths := slices.Clone(s.files)
	for _, p := range packages {
		if !p.Module.Main {
			inputs[p.Module.Path] = p.Module.Version
			continue
		}
		if p.ImportPath == p.Module.Path+"/docs" { // an edit of the manual does not outdate the results
			continue
		}
		for _, name := range slices.Concat(p.GoFiles, p.SFiles, p.HFiles, p.EmbedFiles) {
			paths = append(paths, path.Join(strings.TrimPrefix(p.ImportPath, p.Module.Path+"/"), name))
		}
	}
	for _, t := range tests {
		paths = append(paths, t.uses...)
	}
	for _, name := range paths {
		if err := s.hashFiles(root, name, inputs); err != nil {
			return nil, err
		}
	}
	s.setKeys(tests, inputs)
	return tests, nil
}

// setKeys hashes for each test its code, the inputs that it claims, and those that no test claims.
func (s suite) setKeys(tests []test, inputs map[string]string) {
	texts := make([]bytes.Buffer, len(tests))
	for _, name := range slices.Sorted(maps.Keys(inputs)) {
		common := !slices.ContainsFunc(tests, func(t test) bool { return s.claims(t, name) })
		for i, t := range tests {
			if common || s.claims(t, name) {
				fmt.Fprintln(&texts[i], name, inputs[name])
			}
		}
	}
	for i := range tests {
		texts[i].WriteString(tests[i].code)
		tests[i].pkg, tests[i].key = s.pkg, fmt.Sprintf("%.5x", sha256.Sum256(texts[i].Bytes()))
	}
}

// claims reports whether a test names an input: by a directive, or one of its testdata in its code.
func (s suite) claims(t test, input string) bool {
	if rest, ok := strings.CutPrefix(input, s.pkg+"/testdata/"); ok {
		name, _, _ := strings.Cut(rest, "/")
		return strings.Contains(t.code, name)
	}
	return slices.ContainsFunc(t.uses, func(used string) bool { return strings.HasPrefix(input+"/", used+"/") })
}

// hashFiles adds the hashes of a file, or of all below a directory, to inputs.
func (s suite) hashFiles(root, top string, inputs map[string]string) error {
	return fs.WalkDir(os.DirFS(root), top, func(name string, d fs.DirEntry, err error) error {
		unused := !s.testCode && strings.HasSuffix(name, "_test.go") || name != top && path.Ext(name) == ".md"
		if err != nil || !d.Type().IsRegular() || unused {
			return err
		}
		text, err := os.ReadFile(filepath.Join(root, name))
		if path.Ext(name) == ".go" {
			text = []byte(strings.Join(tokens(text), " "))
		}
		inputs[name] = fmt.Sprintf("%x", sha256.Sum256(text))
		return err
	})
}

// goPackage is a package in the output of `go list`.
type goPackage struct {
	Dir, ImportPath string
	Module          struct {
		Path, Version string
		Main          bool
	}
	GoFiles, SFiles, HFiles, EmbedFiles                  []string
	TestGoFiles, XTestGoFiles, TestImports, XTestImports []string
}

func goList(ctx context.Context, root string, args ...string) ([]goPackage, error) {
	const fields = "Dir,ImportPath,Module,GoFiles,SFiles,HFiles,EmbedFiles,TestGoFiles,XTestGoFiles,TestImports,XTestImports"
	out, err := program.Output(exec.CommandContext(ctx, "go", append([]string{"list", "-C", root, "-tags", tags, "-json=" + fields}, args...)...))
	var all []goPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); err == nil && decoder.More(); {
		var p goPackage
		err = decoder.Decode(&p)
		all = append(all, p)
	}
	return all, err
}
