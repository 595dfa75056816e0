// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/goprogram/vulnerability"
	"github.com/muster-project/muster/internal/goprogram/vulnerability/vulnerabilitytest"
	"github.com/muster-project/muster/internal/testutil/golden"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// sourceTree is one that pins modules of a small module proxy.
func sourceTree(t *testing.T) (root string) {
	t.Helper()
	root, proxy := t.TempDir(), t.TempDir()
	for module, versions := range map[string]string{
		"example.org/program": "v1.3.0 v1.4.0 v1.4.1 v1.4.2 v1.4.3-rc.1 v1.5.0 v1.6.0-rc.1",
		"example.org/library": "v0.9.0",
		"example.org/staging": "v0.1.0 v0.2.0",
		"example.org/old":     "v1.0.0 v1.1.0",
	} {
		dir := filepath.Join(proxy, module, "@v")
		write(t, filepath.Join(dir, "list"), strings.ReplaceAll(versions, " ", "\n")+"\n")
		for v := range strings.FieldsSeq(versions) {
			text := "module " + module + "\n\ngo 1.26\n"
			if module == "example.org/old" && v == "v1.1.0" {
				text = "// Deprecated: use example.org/program.\n" + text + "\nretract v1.0.0 // Deletes files.\n"
			}
			write(t, filepath.Join(dir, v+".mod"), text)
			write(t, filepath.Join(dir, v+".info"), fmt.Sprintf(`{"Version": %q, "Time": "2026-12-01T00:00:00Z"}`, v))
		}
	}
	for name, value := range map[string]string{
		"GOPROXY": "file://" + proxy, "GOSUMDB": "off", "GOMODCACHE": t.TempDir(), "GOFLAGS": "-modcacherw", "GONOSUMDB": "*", "GOTOOLCHAIN": "local",
	} {
		t.Setenv(name, value)
	}
	for file, text := range map[string]string{
		"go.mod": "module github.com/muster-project/muster\n\ngo 1.26\n\nrequire (\n\texample.org/library v0.9.0\n\texample.org/old v1.0.0\n\texample.org/staging v0.1.0 // indirect\n)\n",
		"internal/bundle/modules/program/go.mod": "module github.com/muster-project/muster/bundle/modules/program\n\ngo 1.26\n\ntool example.org/program/cmd/program\n\n" +
			"require (\n\texample.org/library v0.9.0\n\texample.org/program v1.4.1 // indirect\n)\n",
		"internal/bundle/modules/main-1.3/go.mod": "module github.com/muster-project/muster/bundle/modules/main-1.3\n\ngo 1.26\n\n" +
			"require (\n\texample.org/program v1.3.0\n\texample.org/staging v0.0.0\n)\n\nreplace example.org/staging => example.org/staging v0.1.0\n",
		"internal/bundle/modules/nothing/go.mod": "module github.com/muster-project/muster/bundle/modules/nothing\n\ngo 1.26\n",
	} {
		write(t, filepath.Join(root, file), text)
		cmd := exec.CommandContext(t.Context(), "go", "list", "-mod=mod", "-m", "all") // writes go.sum
		cmd.Dir = filepath.Join(root, filepath.Dir(file))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", file, err, out)
		}
	}
	return root
}

func TestRun(t *testing.T) {
	root := sourceTree(t)
	t.Setenv(vulnerability.DatabaseVariable, vulnerabilitytest.Database(t))
	var out bytes.Buffer
	if err := run(t.Context(), root, &out); err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "outdated.golden", out.Bytes())
}

func TestRunOffline(t *testing.T) {
	root := sourceTree(t)
	// The versions are listed, and no vulnerabilities.
	t.Setenv(vulnerability.DatabaseVariable, filepath.Join(root, "missing"))
	var out bytes.Buffer
	if err := run(t.Context(), root, &out); err != nil || !strings.Contains(out.String(), "\nKnown vulnerabilities are not listed: ") {
		t.Errorf("without a database: %v\n%s", err, out.String())
	}
	t.Setenv("GOPROXY", "off")
	t.Setenv("GOMODCACHE", t.TempDir())
	if err := run(t.Context(), root, &out); err == nil || !strings.Contains(err.Error(), "GOPROXY") {
		t.Errorf("without a proxy: %v", err)
	}
	if err := run(t.Context(), t.TempDir(), &out); err == nil || !strings.Contains(err.Error(), "-root") {
		t.Errorf("another directory: %v", err)
	}
}
