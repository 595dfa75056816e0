// SPDX-License-Identifier: Apache-2.0

package shimtest

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/testutil/needtest"
)

func TestCloseRemovesNothingThatIsMounted(t *testing.T) {
	needtest.Root(t)
	c, err := New("none")
	if err != nil {
		t.Fatal(err)
	}
	source, left := t.TempDir(), filepath.Join(c.Dir, "b", "one", "rootfs")
	if err := os.WriteFile(source+"/file", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(left, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount(source, left, "", unix.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(source + "/file"); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(c.Dir); err == nil {
		t.Error("its folder is left")
	}
}
