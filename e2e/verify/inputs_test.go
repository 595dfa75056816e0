// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWhatAChangeAffects(t *testing.T) {
	files := map[string]string{
		"go.mod":                "module example.org/m\ngo 1.26\n",
		"README.md":             "manual",
		"cmd/main.go":           "package main\nimport _ `example.org/m/lib`\nfunc main() {}\n",
		"lib/lib.go":            "package lib\nimport _ `embed`\n// comment\nconst product = 1\n//go:embed file.md\nvar s string\n",
		"lib/file.md":           "embedded",
		"lib/lib_test.go":       "package lib\nconst unit = 1\n",
		"tool/tool.go":          "package tool\nconst unimported = 1\n",
		"pins/core":             "runtime",
		"pins/extra":            "addon",
		"e2e/testdata/one.yaml": "manifest",
		"e2e/a_test.go":         "package e2e\nfunc TestA() { u.part() }\n//verify:uses pins/extra\nfunc TestB() { body(`one.yaml`) }\n",
		"e2e/b_test.go":         "package e2e\nfunc (user) part() { print(limit) }\nconst limit = `helper`\n",
	}
	s := suite{pkg: "e2e", prefix: "Test", programs: []string{"./cmd/..."}, files: []string{"pins", "e2e/testdata"}}
	listWith := func(changed string) []test {
		root := t.TempDir()
		for name, text := range files {
			path := filepath.Join(root, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(strings.ReplaceAll(text, changed, "changed")), 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		tests, err := s.list(t.Context(), root)
		if err != nil {
			t.Fatal(err)
		}
		return tests
	}
	before := listWith("nothing")
	for changed, want := range map[string]string{
		"manual": "", "comment": "", "unit": "", "unimported": "",
		"product": "AB", "embedded": "AB", "runtime": "AB",
		"helper": "A", "body": "B", "addon": "B", "manifest": "B",
	} {
		var got string
		for i, after := range listWith(changed) {
			if !after.same(before[i]) {
				got += strings.TrimPrefix(after.name, "Test")
			}
		}
		if got != want {
			t.Errorf("a change of %q affects %q, want %q", changed, got, want)
		}
	}
}

// This also finds invalid directives.
func TestTheFileIsTheRunners(t *testing.T) {
	const file = "../../" + resultsFile
	all, err := list(t.Context(), "../..")
	v := verifier{all: all, file: file}
	err = errors.Join(err, v.load())
	v.file = filepath.Join(t.TempDir(), "results.csv")
	if err := errors.Join(err, v.save()); err != nil {
		t.Fatal(err)
	}
	have, _ := os.ReadFile(file)
	if want, err := os.ReadFile(v.file); err != nil || string(have) != string(want) {
		t.Errorf("%s was edited, or lacks a change of the tests: `make verify RUN=NAME` writes it (%v)", resultsFile, err)
	}
}
