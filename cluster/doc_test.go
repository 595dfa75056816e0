// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestPackageCommentNamesEachMethod(t *testing.T) {
	comment, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob("*.go")
	exported := regexp.MustCompile(`(?m)^func \(\w+ \*?Cluster\) ([A-Z]\w*)`)
	found := 0
	for _, file := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, method := range exported.FindAllSubmatch(source, -1) {
			found++
			if !bytes.Contains(comment, fmt.Appendf(nil, "[Cluster.%s]", method[1])) {
				t.Errorf("%s exports Cluster.%s, which the package comment does not name", file, method[1])
			}
		}
	}
	if found == 0 {
		t.Error("no method was found")
	}
}
