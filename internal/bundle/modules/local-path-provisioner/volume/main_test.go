// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestVolume(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "pvc-1_default_data")
	for range 2 { // the provisioner repeats what was interrupted
		if err := run("create", dir, "Filesystem"); err != nil {
			t.Fatal(err)
		}
	}
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o777 {
		t.Errorf("created: %v, %v", info, err)
	}
	if err := os.WriteFile(filepath.Join(dir, "file"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := run("delete", dir, "Filesystem"); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("deleted: %v", err)
	}
	for _, args := range [][3]string{{"create", dir, "Block"}, {"create", "", ""}, {"resize", dir, ""}} {
		if err := run(args[0], args[1], args[2]); err == nil {
			t.Errorf("%q: no error", args)
		}
	}
}
