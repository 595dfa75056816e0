// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"
)

const tree = "../../.."

// row is a line of the table in docs/versions.md.
type row struct{ version, kubernetes string }

// documented returns the table of docs/versions.md by the names of its first column.
func documented(t *testing.T) map[string]row {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(tree, "docs", "versions.md"))
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]row{}
	for line := range strings.Lines(string(text)) {
		cells := strings.Split(line, "|")
		if len(cells) != 5 || strings.HasPrefix(cells[1], "---") || strings.TrimSpace(cells[1]) == "component" {
			continue
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		rows[cells[1]] = row{version: cells[2], kubernetes: cells[3]}
	}
	return rows
}

// The table has what go.mod files pin. TestCatalogueVersionsArePinned in internal/bundle/build
// compares these with what is built.
func TestDocumentedVersions(t *testing.T) {
	pins, err := readPins(tree)
	if err != nil {
		t.Fatal(err)
	}
	rows := documented(t)
	minors := 0
	for _, p := range pins {
		if minor, ok := strings.CutPrefix(p.name, "kubernetes-"); ok {
			minors++
			for name, r := range rows {
				if !includes(t, r.kubernetes, minor) {
					t.Errorf("docs/versions.md: %s supports Kubernetes %s, and %s pins %s", name, r.kubernetes, p.file, minor)
				}
			}
		} else if want := (row{strings.TrimPrefix(p.modules[0].version, "v"), rows[p.name].kubernetes}); p.name != "muster" && rows[p.name] != want {
			t.Errorf("docs/versions.md has %+v for %s, want %+v", rows[p.name], p.name, want)
		}
	}
	if source, err := os.ReadFile(filepath.Join(tree, "internal/bundle/build/internal/pause/main.go")); err != nil || !strings.Contains(string(source), "pause "+rows["pause"].version+" ") {
		t.Errorf("docs/versions.md: pause %s: %v", rows["pause"].version, err)
	}
	if minors == 0 || len(rows) < 7 {
		t.Errorf("%d releases of Kubernetes and %d rows were found", minors, len(rows))
	}
}

// includes reports whether a range such as "1.34 to 1.37" has a minor release.
func includes(t *testing.T, text, minor string) bool {
	t.Helper()
	number := func(s string) int {
		n, err := strconv.Atoi(strings.TrimPrefix(s, "1."))
		if err != nil {
			t.Fatalf("docs/versions.md: %q is no range of releases such as 1.34 to 1.37", text)
		}
		return n
	}
	from, to, _ := strings.Cut(text, " to ")
	return number(from) <= number(minor) && number(minor) <= number(to)
}

// Modules that are released together, and what talks to them, are raised together.
func TestVersionsMatch(t *testing.T) {
	const etcd, containerd = "go.etcd.io/etcd/", "github.com/containerd/containerd/api"
	for _, same := range []struct {
		modules []string // each in the go.mod of muster
		other   string   // the first of them in this file too
	}{
		{[]string{etcd + "server/v3", etcd + "api/v3", etcd + "client/pkg/v3", etcd + "client/v3", etcd + "etcdutl/v3", etcd + "pkg/v3"}, "internal/bundle/modules/etcd/go.mod"},
		{[]string{containerd}, "internal/bundle/modules/containerd/go.mod"},
	} {
		want := versionOf(t, same.other, same.modules[0])
		for _, m := range same.modules {
			if got := versionOf(t, "go.mod", m); got != want {
				t.Errorf("go.mod requires %s %s, want %s as in %s", m, got, want, same.other)
			}
		}
	}
}

// versionOf returns the version of a module that a go.mod requires, directly or not.
func versionOf(t *testing.T, file, module string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(tree, file))
	if err != nil {
		t.Fatal(err)
	}
	mod, err := modfile.ParseLax(file, text, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range mod.Require {
		if r.Mod.Path == module {
			return r.Mod.Version
		}
	}
	t.Errorf("%s does not require %s", file, module)
	return ""
}
