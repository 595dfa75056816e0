// SPDX-License-Identifier: Apache-2.0

package bundle_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/bundle"
)

// pack writes a small bundle to a file.
func pack(t *testing.T) (dir, file string) {
	t.Helper()
	dir, b := small(t)
	file = filepath.Join(t.TempDir(), bundle.PackedName("1.36.3", "amd64"))
	if err := b.Pack(t.Context(), file); err != nil {
		t.Fatal(err)
	}
	return dir, file
}

func TestPackedBundleIsTheSame(t *testing.T) {
	dir, file := pack(t)
	b, err := bundle.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	original, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	if b.Version() != original.Version() || fmt.Sprint(b.Artifacts()) != fmt.Sprint(original.Artifacts()) || !b.Packed() || original.Packed() {
		t.Errorf("%s: %v\nwant the same as %s: %v", b.Version(), b.Artifacts(), original.Version(), original.Artifacts())
	}
	if faults := b.Verify(t.Context()); len(faults) > 0 {
		t.Errorf("faults: %v", faults)
	}
	a, err := b.Lookup("cni-plugins")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := readFile(b, a.Files[1]); err != nil || got != "host-local" {
		t.Errorf("read %q, %v", got, err)
	}
	if _, err := b.Lookup("docker"); err == nil || strings.Contains(err.Error(), "--out") {
		t.Errorf("an artifact that is missing in a file: %v", err)
	}
}

// Two packed bundles of the same content are the same file, and nothing in it is
// compressed a second time.
func TestPackIsReproducible(t *testing.T) {
	_, first := pack(t)
	_, second := pack(t)
	a, err := os.ReadFile(first)
	if err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(second)
	if err != nil || !bytes.Equal(a, b) {
		t.Errorf("the files differ: %d and %d bytes, %v", len(a), len(b), err)
	}
	archive, err := zip.NewReader(bytes.NewReader(a), int64(len(a)))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range archive.File {
		if f.Method != zip.Store {
			t.Errorf("%s is compressed", f.Name)
		}
	}
}

func TestDamagedFiles(t *testing.T) {
	dir, file := pack(t)
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, size := range []int{0, 1, len(whole) / 2, len(whole) - 1} {
		if err := os.WriteFile(file, whole[:size], 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := bundle.Open(file); err == nil || !strings.Contains(err.Error(), "copy or download it again") {
			t.Errorf("%d of %d bytes: %v", size, len(whole), err)
		}
	}
	b, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	coredns, err := b.Lookup("coredns")
	if err != nil {
		t.Fatal(err)
	}
	blob, err := os.ReadFile(filepath.Join(dir, "blobs", "sha256", coredns.Files[0].Blob))
	if err != nil {
		t.Fatal(err)
	}
	at := bytes.Index(whole, blob)
	whole[at+len(blob)-1] ^= 4
	if err := os.WriteFile(file, whole, 0o644); err != nil {
		t.Fatal(err)
	}
	damaged, err := bundle.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	if faults := damaged.Verify(t.Context()); len(faults) != 1 || faults[0].Artifact != "coredns" {
		t.Errorf("faults: %v", faults)
	}
	if _, err := readFile(damaged, coredns.Files[0]); err == nil {
		t.Error("a damaged file was read to its end")
	}
	if err := damaged.Pack(t.Context(), filepath.Join(t.TempDir(), "again.zip")); err == nil || !strings.Contains(err.Error(), "problem 1 of 1") {
		t.Errorf("a damaged bundle was packed: %v", err)
	}
}
