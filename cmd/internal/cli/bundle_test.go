// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundletest"
	"github.com/muster-project/muster/internal/testutil/golden"
)

// runBundle runs the program.
func runBundle(t *testing.T, args ...string) (code int, out, errOut string) {
	t.Helper()
	var o, e bytes.Buffer
	code = run(t.Context(), append([]string{"bundle"}, args...), console.Streams{In: strings.NewReader(""), Out: &o, Err: &e})
	return code, o.String(), e.String()
}

// testBundle writes a bundle of two artifacts.
func testBundle(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "bundle")
	err := bundle.Write(dir, []bundle.Artifact{
		{
			Name: "kubernetes", Version: "1.36.3", Kind: bundle.Binary, Group: bundle.Core, License: "Apache-2.0",
			Module: "k8s.io/kubernetes@v1.36.3", Toolchain: "go1.26.8",
			Files: []bundle.File{bundletest.Put(t, dir, "kubernetes", strings.Repeat("k", 1_234_567), 0o755)},
		},
		{
			Name: "pause", Version: "3.10", Kind: bundle.Image, Group: bundle.Core, License: "Apache-2.0",
			Module: "example.org/pause", Ref: "muster.local/pause:3.10", Files: []bundle.File{bundletest.Put(t, dir, "pause.tar", "p", 0o755)},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestBundleList(t *testing.T) {
	dir := testBundle(t)
	for name, args := range map[string][]string{
		"bundle-list":      {"list", "--bundle", dir},
		"bundle-list.json": {"list", "--bundle", dir, "-o", "json"},
	} {
		code, out, errOut := runBundle(t, args...)
		if code != exit.OK || errOut != "" {
			t.Errorf("%v: code %d, %s", args, code, errOut)
		}
		got := strings.ReplaceAll(out, dir, "DIR")
		golden.Equal(t, name+".golden", []byte(got))
	}
}

func TestBundleListInTheDefaultPlace(t *testing.T) {
	t.Setenv("MUSTER_BUNDLE", testBundle(t))
	if code, out, errOut := runBundle(t, "list"); code != exit.OK || !strings.Contains(out, "kubernetes") {
		t.Errorf("code %d, %s%s", code, out, errOut)
	}
	t.Setenv("MUSTER_BUNDLE", filepath.Join(t.TempDir(), "none"))
	if code, _, errOut := runBundle(t, "list"); code != exit.Error || !strings.Contains(errOut, "muster bundle build") {
		t.Errorf("no bundle: code %d, %s", code, errOut)
	}
	if code, _, errOut := runBundle(t, "list", "-o", "yaml"); code != exit.Error || errOut == "" {
		t.Errorf("unknown output: code %d, %s", code, errOut)
	}
}

func TestBundleVerify(t *testing.T) {
	dir := testBundle(t)
	code, out, _ := runBundle(t, "verify", "--bundle", dir)
	if code != exit.OK || !strings.Contains(out, "2 artifacts are whole") {
		t.Errorf("whole bundle: code %d, %s", code, out)
	}
	b, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	pause, err := b.Lookup("pause")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "blobs", "sha256", pause.Files[0].Blob)
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	raw[len(raw)-1] ^= 4
	if err := os.WriteFile(path, raw, 0o644); err != nil {
		t.Fatal(err)
	}
	code, out, errOut := runBundle(t, "verify", "--bundle", dir)
	if code != exit.Error || !strings.Contains(out, pause.Files[0].Blob+" (pause): ") || !strings.Contains(errOut, "muster bundle build --out "+dir) {
		t.Errorf("flipped bit: code %d\n%s%s", code, out, errOut)
	}
}

func TestBundleBuildRefuses(t *testing.T) {
	for want, args := range map[string][]string{
		`not in the catalogue`: {"build", "--only", "docker", "--out", t.TempDir(), "--cache", t.TempDir()},
		`group "all"`:          {"build", "--group", "all", "--out", t.TempDir()},
		`no such file`:         {"build", "--from", "/nowhere/at/all", "--out", t.TempDir(), "--cache", t.TempDir()},
		`takes no "thing"`:     {"build", "thing"},
	} {
		if code, _, errOut := runBundle(t, args...); code != exit.Error || !strings.Contains(errOut, want) {
			t.Errorf("%v: code %d, %q does not say %q", args, code, errOut, want)
		}
	}
}
