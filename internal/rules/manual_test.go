// SPDX-License-Identifier: Apache-2.0

package rules_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestIndexHasEveryPage(t *testing.T) {
	t.Chdir("../../docs")
	index, errIndex := os.ReadFile("README.md")
	pages, errPages := filepath.Glob("[a-z]*.md")
	runbooks, errRunbooks := filepath.Glob("operations/*.md")
	if err := errors.Join(errIndex, errPages, errRunbooks); err != nil || len(pages) == 0 {
		t.Fatalf("%d pages: %v", len(pages), err)
	}
	for _, page := range slices.Concat(pages, runbooks) {
		if !strings.Contains(string(index), "]("+page+")") {
			t.Errorf("docs/README.md has no link to %s", page)
		}
	}
}
