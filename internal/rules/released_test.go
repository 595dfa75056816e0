// SPDX-License-Identifier: Apache-2.0

package rules_test

import (
	"go/ast"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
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

// A type may move or get another name, as long as one still has all of its fields.
func TestReleasedJSONFieldsAndMetricsExist(t *testing.T) {
	dir := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", `git -C "$0" archive 9fac7d36 '*.go' | tar -x -C "$1"`, root, dir).CombinedOutput(); err != nil {
		t.Fatalf("unpack the first release: %v\n%s", err, out)
	}
	present := outputNames(sources(t))
released:
	for at, want := range outputNames(sourcesIn(t, dir)) {
		for _, have := range present {
			if !slices.ContainsFunc(want, func(name string) bool { return !slices.Contains(have, name) }) {
				continue released
			}
		}
		t.Errorf("%s of the first release has %q: nothing has all of these now", at, want)
	}
}
