// SPDX-License-Identifier: Apache-2.0

package rules_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestIndexHasEveryPage(t *testing.T) {
	t.Chdir(root)
	for _, dir := range []string{"docs", "docs/development"} {
		index, errIndex := os.ReadFile(filepath.Join(dir, "README.md"))
		pages, errPages := filepath.Glob(filepath.Join(dir, "[a-z]*.md"))
		if err := errors.Join(errIndex, errPages); err != nil || len(pages) == 0 {
			t.Fatalf("%s has %d pages: %v", dir, len(pages), err)
		}
		for _, page := range pages {
			if !strings.Contains(string(index), "]("+filepath.Base(page)+")") {
				t.Errorf("%s/README.md has no link to %s", dir, page)
			}
		}
	}
}
