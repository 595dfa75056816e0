// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/internal/bundle"
)

// Users have the file of a release in the working directory, and neither an environment
// variable nor a bundle that they built.
func TestDownloadedBundle(t *testing.T) {
	built := testBundle(t)
	t.Setenv("MUSTER_BUNDLE", "")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Chdir(t.TempDir())
	code, _, errOut := runBundle(t, "list", "--kubernetes", "1.36.3")
	if code != exit.Error || !strings.Contains(errOut, bundle.PackedName("1.36.3", "amd64")) || !strings.Contains(errOut, "muster bundle patch kubernetes=1.36.3") {
		t.Errorf("no bundle: code %d, %s", code, errOut)
	}
	code, out, errOut := runBundle(t, "pack", "--bundle", built)
	if code != exit.OK || out != bundle.PackedName("1.36.3", "amd64")+"\n" {
		t.Fatalf("pack: code %d, %q, %s", code, out, errOut)
	}
	if code, out, errOut := runBundle(t, "verify", "--kubernetes", "1.36.3"); code != exit.OK || !strings.Contains(out, "in "+bundle.PackedName("1.36.3", "amd64")+": 2 artifacts are whole") {
		t.Errorf("verify: code %d, %s%s", code, out, errOut)
	}
	if code, _, errOut := runBundle(t, "extract", "kubernetes", "--to", "there", "--kubernetes", "1.36.3"); code != exit.OK {
		t.Errorf("extract: code %d, %s", code, errOut)
	}
	if content, err := os.ReadFile(filepath.Join("there", "kubernetes")); err != nil || string(content) != strings.Repeat("k", 1_234_567) {
		t.Errorf("extracted %d bytes, %v", len(content), err)
	}
	if code, _, errOut := runBundle(t, "build", "--out", bundle.PackedName("1.36.3", "amd64"), "--source", "."); code != exit.Error || !strings.Contains(errOut, "is a file") {
		t.Errorf("build into a file: code %d, %s", code, errOut)
	}
}

// A release without its public key in muster cannot be checked: that has to be an error.
func TestVerifyNeedsFiles(t *testing.T) {
	signers := filepath.Join(t.TempDir(), "signers")
	if err := os.WriteFile(signers, []byte("releases ssh-ed25519 AAAA\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var out, errOut strings.Builder
	code := run(t.Context(), []string{"verify", t.TempDir(), "--signers", signers}, console.Streams{In: strings.NewReader(""), Out: &out, Err: &errOut})
	if code != exit.Error || !strings.Contains(errOut.String(), "SHA256SUMS") || out.String() != "" {
		t.Errorf("code %d, %s%s", code, out.String(), errOut.String())
	}
}
