// SPDX-License-Identifier: Apache-2.0

package rules_test

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestLinksLeadSomewhere(t *testing.T) {
	t.Chdir(root)
	link, heading, punctuation := regexp.MustCompile(`\]\(([^):# ]*)(#[^)]*)?\)`), regexp.MustCompile(`(?m)^#+ (.*)`), regexp.MustCompile(`[^\w -]`)
	texts, anchors := map[string]string{}, map[string]bool{}
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md"} {
		pages, err := filepath.Glob(pattern)
		if len(pages) == 0 {
			t.Fatalf("no %s: %v", pattern, err)
		}
		for _, page := range pages {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			texts[page] = string(text)
			for _, h := range heading.FindAllStringSubmatch(strings.ToLower(texts[page]), -1) {
				anchors[page+"#"+strings.ReplaceAll(punctuation.ReplaceAllString(h[1], ""), " ", "-")] = true
			}
		}
	}
	for page, text := range texts {
		for _, l := range link.FindAllStringSubmatch(text, -1) {
			target := filepath.Join(filepath.Dir(page), cmp.Or(l[1], filepath.Base(page)))
			if _, err := os.Stat(target); err != nil || l[2] != "" && !anchors[target+l[2]] {
				t.Errorf("%s links to %s", page, target+l[2])
			}
		}
	}
}
