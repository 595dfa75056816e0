// SPDX-License-Identifier: Apache-2.0

package rules_test

import (
	"errors"
	"flag"
	"go/ast"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/e2e/released"
)

var metricName = regexp.MustCompile(`\b(muster|kubeproxy)_[a-z_]+`)

// outputNames returns the JSON names of each struct, and the metrics in each string, by their positions.
func outputNames(all []source) map[string][]string {
	names := map[string][]string{}
	for _, s := range all {
		if s.isTest() || strings.HasPrefix(s.path, "e2e/") {
			continue
		}
		for n := range ast.Preorder(s.file) {
			switch n := n.(type) {
			case *ast.BasicLit:
				for _, name := range metricName.FindAllString(n.Value, -1) {
					names[s.at(n)+" "+name] = []string{name}
				}
			case *ast.StructType:
				for _, f := range n.Fields.List {
					if f.Tag == nil {
						continue
					}
					if name, _, _ := strings.Cut(reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json"), ","); name != "" && name != "-" {
						names[s.at(n)] = append(names[s.at(n)], name)
					}
				}
			}
		}
	}
	return names
}

var record = flag.String("record", "", "source `tree` of a new release, in a directory with the name of its commit: write its baselines")

// baselines returns the lines of a file in testdata for each release, by its commit. With -record it first writes
// that of a new release.
func baselines(t *testing.T, name string, describe func(tree string) []string) map[string][]string {
	t.Helper()
	if *record != "" {
		dir := filepath.Join("testdata", filepath.Base(*record))
		text := strings.Join(slices.Compact(slices.Sorted(slices.Values(describe(*record)))), "\n") + "\n"
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
		t.Fatalf("%s of %s was written: run the test again without -record", name, dir)
	}
	all := map[string][]string{}
	for _, commit := range released.Commits() {
		text, err := os.ReadFile(filepath.Join("testdata", commit, name))
		if err != nil {
			t.Fatal(err)
		}
		all[commit] = strings.Split(strings.TrimSpace(string(text)), "\n")
	}
	return all
}

// A type may move or get another name, as long as one still has all of its fields.
func TestReleasedJSONFieldsAndMetricsExist(t *testing.T) {
	describe := func(tree string) (lines []string) {
		for at, names := range outputNames(sourcesIn(t, tree)) {
			file, _, _ := strings.Cut(at, ":")
			lines = append(lines, file+" "+strings.Join(names, " "))
		}
		return lines
	}
	present := slices.Collect(maps.Values(outputNames(sources(t))))
	for commit, lines := range baselines(t, "output.txt", describe) {
		for _, line := range lines {
			file, want, _ := strings.Cut(line, " ")
			hasAll := func(have []string) bool {
				return !slices.ContainsFunc(strings.Fields(want), func(name string) bool { return !slices.Contains(have, name) })
			}
			if !slices.ContainsFunc(present, hasAll) {
				t.Errorf("%s of release %s has %q: nothing has all of these now", file, commit, want)
			}
		}
	}
}
