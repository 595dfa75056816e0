// SPDX-License-Identifier: Apache-2.0

package release_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/testutil/needtest"
	"github.com/muster-project/muster/release"
)

func run(t *testing.T, dir, name string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", cmd, err, out)
	}
}

// newRelease creates and signs a release as the Makefile does.
func newRelease(t *testing.T) (dir string, keys []string) {
	t.Helper()
	needtest.Program(t, "ssh-keygen")
	dir, key := t.TempDir(), filepath.Join(t.TempDir(), "key")
	run(t, dir, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "test", "-f", key)
	for _, name := range []string{"muster-linux-amd64", "muster-linux-arm64"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("program "+name), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	run(t, dir, "sh", "-c", "sha256sum * >SHA256SUMS")
	run(t, dir, "ssh-keygen", "-q", "-Y", "sign", "-n", release.Namespace, "-f", key, "SHA256SUMS")
	public, err := os.ReadFile(key + ".pub")
	if err != nil {
		t.Fatal(err)
	}
	return dir, release.ParseSigners("# a comment\n\nreleases namespaces=\"muster-release\" " + string(public))
}

func TestCheck(t *testing.T) {
	dir, keys := newRelease(t)
	if err := os.Remove(filepath.Join(dir, "muster-linux-arm64")); err != nil {
		t.Fatal(err)
	}
	got, err := release.Check(t.Context(), dir, keys)
	if err != nil || !slices.Equal(got.Files, []string{"muster-linux-amd64"}) || !slices.Equal(got.Absent, []string{"muster-linux-arm64"}) ||
		!strings.HasPrefix(got.Key, "SHA256:") {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestCheckRefuses(t *testing.T) {
	_, otherKeys := newRelease(t)
	for name, c := range map[string]struct {
		change func(dir string) error
		keys   []string // nil: the right ones
		want   string
	}{
		"a changed file": {change: func(dir string) error {
			return os.WriteFile(filepath.Join(dir, "muster-linux-amd64"), []byte("another"), 0o644)
		}, want: "muster-linux-amd64 is damaged"},
		"changed checksums": {change: func(dir string) error {
			return os.WriteFile(filepath.Join(dir, "SHA256SUMS"), []byte("0  muster-linux-amd64\n"), 0o644)
		}, want: "changed since it was signed"},
		"no signature": {change: func(dir string) error { return os.Remove(filepath.Join(dir, "SHA256SUMS.sig")) }, want: "download it"},
		"no files": {change: func(dir string) error {
			return errors.Join(os.Remove(filepath.Join(dir, "muster-linux-amd64")), os.Remove(filepath.Join(dir, "muster-linux-arm64")))
		}, want: "none of the files"},
		"another key": {change: func(string) error { return nil }, keys: otherKeys, want: "not one of the accepted keys"},
		"no key":      {change: func(string) error { return nil }, keys: []string{}, want: "without the public key"},
	} {
		dir, keys := newRelease(t)
		if c.keys != nil {
			keys = c.keys
		}
		if err := c.change(dir); err != nil {
			t.Fatal(err)
		}
		if _, err := release.Check(t.Context(), dir, keys); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestCheckEndsWithItsContext(t *testing.T) {
	dir, keys := newRelease(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := release.Check(ctx, dir, keys); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
