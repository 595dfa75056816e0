// SPDX-License-Identifier: Apache-2.0

package rules_test

import (
	"bytes"
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// avoided matches words for which CONTRIBUTING.md has better ones; nobody: is a user.
var avoided = regexp.MustCompile(`(?i)\b(?:(?:told|anew|in force|somebody|things?|brings?|brought|folders?)\b|nobody(?:[^:]|$))`)

// TestPlainWords checks comments and strings, except for those of tests.
func TestPlainWords(t *testing.T) {
	for _, s := range sources(t) {
		if s.isTest() {
			continue
		}
		check := func(n ast.Node, text string) {
			for _, word := range avoided.FindAllString(text, -1) {
				t.Errorf("%s: %q: CONTRIBUTING.md has a better word", s.at(n), word)
			}
		}
		for _, group := range s.file.Comments {
			for _, c := range group.List {
				check(c, c.Text)
			}
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
				check(lit, lit.Value)
			}
			return true
		})
	}
}

// A literal would keep compiling after its constant has changed, and match nothing.
func TestCodesOfFaultsAreConstants(t *testing.T) {
	codes, err := os.ReadFile(filepath.Join(root, "internal/health/fault/code.go"))
	if err != nil {
		t.Fatal(err)
	}
	literals := regexp.MustCompile(`"[a-z]+-[a-z-]+"`).FindAll(codes, -1)
	if len(literals) < 100 {
		t.Fatalf("only %d codes found", len(literals))
	}
	for _, s := range sources(t) {
		if s.isTest() || !bytes.Contains(s.text, []byte(module+"internal/health/")) || strings.HasPrefix(s.path, "e2e/") {
			continue
		}
		for _, literal := range literals {
			if bytes.Contains(s.text, literal) {
				t.Errorf("%s has the code %s: use its constant of package fault", s.path, literal)
			}
		}
	}
}
