// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// test is a test function.
type test struct {
	pkg, name string
	cores     int
	release   bool
	uses      []string
	code      string // of the function, and of all in its package's test files that it may refer to
	key       string // a hash of all that its result depends on
}

func (t test) same(other test) bool { return t.name == other.name && t.key == other.key }

// declarations has the tokens of a package's top-level declarations by name. Methods of different types
// share their name, which at worst runs a test once too often.
type declarations map[string][]string

// parseTests returns the functions with a prefix in the test files of a directory.
func parseTests(dir string, files []string, prefix string) ([]test, error) {
	var tests []test
	declared := declarations{}
	for _, name := range files {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, d := range file.Decls {
			for _, name := range namesOf(d) {
				declared[name] = append(declared[name], tokens(text[d.Pos()-file.FileStart:d.End()-file.FileStart])...)
			}
			if f, ok := d.(*ast.FuncDecl); ok && strings.HasPrefix(f.Name.Name, prefix) && f.Name.Name != "TestMain" {
				t, err := parseDirectives(f)
				if err != nil {
					return nil, fmt.Errorf("%s: %w", name, err)
				}
				tests = append(tests, t)
			}
		}
	}
	for i := range tests {
		tests[i].code = declared.reachable(tests[i].name, "TestMain", "init")
	}
	return tests, nil
}

func namesOf(d ast.Decl) []string {
	var names []string
	switch d := d.(type) {
	case *ast.FuncDecl:
		if d.Recv != nil && d.Name.IsExported() { // other packages may call it through an interface
			return []string{"init"}
		}
		return []string{d.Name.Name}
	case *ast.GenDecl:
		for _, spec := range d.Specs {
			switch spec := spec.(type) {
			case *ast.TypeSpec:
				names = append(names, spec.Name.Name)
			case *ast.ValueSpec:
				for _, n := range spec.Names {
					names = append(names, n.Name)
				}
			}
		}
	}
	return names
}

// reachable returns the code of the named declarations, and of all that they mention.
func (d declarations) reachable(names ...string) string {
	seen := map[string]bool{}
	for i := 0; i < len(names); i++ {
		if name := names[i]; !seen[name] && d[name] != nil {
			seen[name] = true
			names = append(names, d[name]...)
		}
	}
	var code []string
	for _, name := range slices.Sorted(maps.Keys(seen)) {
		code = append(code, d[name]...)
	}
	return strings.Join(code, " ")
}

// tokens returns those of Go source, without the comments that the compiler ignores.
func tokens(source []byte) []string {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, scanner.ScanComments)
	var all []string
	for {
		switch _, kind, text := s.Scan(); {
		case kind == token.EOF:
			return all
		case kind.IsLiteral() || strings.HasPrefix(text, "//go:"):
			all = append(all, text)
		case kind != token.COMMENT:
			all = append(all, kind.String())
		}
	}
}

func parseDirectives(f *ast.FuncDecl) (test, error) {
	t := test{name: f.Name.Name, cores: 1}
	if f.Doc == nil {
		return t, nil
	}
	for _, c := range f.Doc.List {
		directive, ok := strings.CutPrefix(c.Text, "//verify:")
		if !ok {
			continue
		}
		name, value, _ := strings.Cut(directive, " ")
		cores, err := strconv.ParseUint(value, 10, 8)
		switch {
		case name == "cores" && err == nil:
			t.cores = int(cores)
		case directive == "release":
			t.release = true
		case name == "uses":
			t.uses = append(t.uses, strings.Fields(value)...)
		default:
			return t, fmt.Errorf("%s: invalid directive %q: `go doc ./e2e/verify` lists them", t.name, c.Text)
		}
	}
	return t, nil
}
