// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/templates"
)

// An open file stands for one that is bound into the service: both stay the former one.
func TestReplacedKeysAreNotStored(t *testing.T) {
	keys, err := os.Create(filepath.Join(t.TempDir(), "encryption.json"))
	if err != nil {
		t.Fatal(err)
	}
	defer keys.Close()
	bound := backup.Source{Name: "encryption.json", Path: fmt.Sprintf("/proc/self/fd/%d", keys.Fd())}
	if err := copyAll([]backup.Source{bound}, t.TempDir()); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(keys.Name()); err != nil {
		t.Fatal(err)
	}
	if err := copyAll([]backup.Source{bound}, t.TempDir()); err == nil || !strings.Contains(err.Error(), "encryption.json changed while it ran") {
		t.Errorf("got %v", err)
	}
	for _, bound.Name = range []string{templates.InventoryPath, templates.InventoryFilesPath} {
		if err := copyAll([]backup.Source{bound}, t.TempDir()); err != nil {
			t.Errorf("a backup fails during an apply: %v", err)
		}
	}
}
