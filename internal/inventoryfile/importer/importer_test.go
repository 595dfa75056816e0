// SPDX-License-Identifier: Apache-2.0

package importer_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/muster-project/muster/internal/inventoryfile/importer"
	"github.com/muster-project/muster/internal/testutil/golden"
)

// TestRead compares the draft of each archive in testdata with its golden file, with the faults that are left to its
// author. All files at the top of an archive are read, or else its only directory.
func TestRead(t *testing.T) {
	archives, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(archives) == 0 {
		t.Fatalf("no archives: %v", err)
	}
	top, _ := os.Getwd() // the golden files would be missing
	for _, path := range archives {
		t.Run(filepath.Base(path), func(t *testing.T) {
			archive, err := txtar.ParseFile(path)
			if err != nil {
				t.Fatal(err)
			}
			dir := t.TempDir()
			if err := txtar.Write(archive, dir); err != nil {
				t.Fatal(err)
			}
			var paths []string
			for _, f := range archive.Files {
				first, _, _ := strings.Cut(f.Name, "/")
				if path := filepath.Join(dir, first); !slices.Contains(paths, path) {
					paths = append(paths, path)
				}
			}
			t.Chdir(dir)
			d, err := importer.Read(paths...)
			if _, missing := os.Stat("ran"); err != nil || missing == nil {
				t.Fatalf("%v, or a command of the file has run", err)
			}
			t.Chdir(top)
			faults := d.Settle()
			got := string(d.Text())
			if faults != nil {
				got += "\n" + faults.Error() + "\n"
			}
			golden.Equal(t, strings.TrimSuffix(filepath.Base(path), ".txtar")+".golden", []byte(strings.ReplaceAll(got, dir, "DIR")))
		})
	}
}

func TestOtherFormats(t *testing.T) {
	for text, want := range map[string]string{
		"":                                      "its format is not known: muster reads an inventory of kubespray",
		"a: [":                                  "(as YAML: ",
		"apiVersion: apps/v1\nkind: Deployment": "this is Deployment apps/v1",
		"apiVersion: v1\nkind: ConfigMap\ndata: {a: b}": "kubeadm-config",
		`["10.0.0.1"]`:                              "terraform output -json",
		"Host a\n HostName h\n Port x":              "line 3: Bad port 'x'",
		"all:\n  hosts:\n\u00a0   a:":               "line 3 has a no-break space",
		"[kube_node]\na\u00a0ansible_host=10.0.0.1": "line 2 has a no-break space",
		"Host\u00a0a\n HostName 10.0.0.1":           "line 1 has a no-break space",
		"Host a\n HostName 10.0.0.1\u200b":          "line 2 has an invisible character (U+200B)",
	} {
		path := filepath.Join(t.TempDir(), "f")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := importer.Read(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
	if _, err := importer.Read(t.TempDir()); err == nil || !strings.Contains(err.Error(), "no inventory of Ansible") {
		t.Errorf("an empty directory: %v", err)
	}
}

func FuzzRead(f *testing.F) {
	archives, _ := filepath.Glob("testdata/*.txtar")
	for _, path := range archives {
		archive, err := txtar.ParseFile(path)
		if err != nil {
			f.Fatal(err)
		}
		for _, file := range archive.Files {
			f.Add(file.Data)
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		path := filepath.Join(t.TempDir(), "f")
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		if d, err := importer.Read(path); err == nil {
			for _, fault := range d.Settle() {
				if strings.Contains(fault.Problem, "not YAML") {
					t.Fatalf("%v in\n%s", fault, d.Text())
				}
			}
		}
	})
}
