// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/host"
)

// A session uses the sums of the one before, as long as a file has not changed.
func TestSumsOfTheLastSession(t *testing.T) {
	root := t.TempDir()
	path, kept := filepath.Join(root, "program"), filepath.Join(root, "run/muster/sums.json")
	write := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	sum := func() string {
		t.Helper()
		got, err := (&host.Host{Root: root}).Sum("/program")
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	write(path, "one")
	first := sum() // without the directory, nothing is kept
	if err := os.MkdirAll(filepath.Dir(kept), 0o700); err != nil {
		t.Fatal(err)
	}
	if again := sum(); again != first {
		t.Errorf("%s, then %s", first, again)
	}
	data, err := os.ReadFile(kept)
	if err != nil {
		t.Fatal(err)
	}
	write(kept, strings.Replace(string(data), first, "kept", 1))
	if got := sum(); got != "kept" {
		t.Errorf("the file was hashed again: %s", got)
	}
	write(path, "two")
	if got := sum(); got == "kept" || got == first {
		t.Errorf("the sum of a changed file: %s", got)
	}
	write(kept, "{")
	if got := sum(); got == first || got == "" {
		t.Errorf("with a damaged file of sums: %s", got)
	}
}
