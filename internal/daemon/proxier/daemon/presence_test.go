// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"path/filepath"
	"testing"
)

// A cleanup waits for nobody, and what runs twice is not this file's matter.
func TestPresence(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "state")
	if f, err := absent(dir); err != nil || f != nil {
		t.Fatalf("on a host without its directory: %v, %v", f, err)
	}
	first, err := present(dir)
	if err != nil {
		t.Fatal(err)
	}
	second, err := present(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range []interface{ Close() error }{first, second} {
		if _, err := absent(dir); err == nil {
			t.Error("it runs, and a cleanup begins")
		}
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	}
	cleanup, err := absent(dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := present(dir); err == nil {
		t.Error("it starts while a cleanup runs")
	}
	if err := cleanup.Close(); err != nil {
		t.Error(err)
	}
}
