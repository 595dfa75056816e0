// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
	"github.com/muster-project/muster/internal/testutil/needtest"
)

// smallDisk has all files of the test on a disk of 8 MB.
func smallDisk(t *testing.T) {
	t.Helper()
	dir := must[string](t)(os.MkdirTemp("", "d")) // sockets need short paths
	ok(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=8m"))
	t.Cleanup(func() { ok(t, errors.Join(unix.Unmount(dir, unix.MNT_DETACH), os.Remove(dir))) })
	t.Setenv("TMPDIR", dir)
}

// fill leaves no room in a folder until the function that it gives is called.
func fill(t *testing.T, dir string) (free func()) {
	t.Helper()
	path := filepath.Join(dir, "full")
	f := must[*os.File](t)(os.Create(path))
	defer f.Close()
	if _, err := io.Copy(f, neverEnding{}); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	return func() { ok(t, os.Remove(path)) }
}

type neverEnding struct{}

func (neverEnding) Read(p []byte) (int, error) { return len(p), nil }

// With a full disk nothing begins, and is told why. What runs goes on, ends and
// can be removed.
func TestDiskIsFull(t *testing.T) {
	needtest.Root(t)
	smallDisk(t)
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		one := running(t, c, shimtest.Spec{ID: "one", Args: forever})
		two := must[*shimtest.Container](t)(c.Start(shimtest.Spec{ID: "two", Args: []string{"sh", "-c", "exit 3"}}))
		free := fill(t, c.Dir)
		const why = "no space left on device"
		if _, err := two.Create(); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("create: %v", err)
		}
		if err := one.Exec("more", "", "true"); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("exec: %v", err)
		}
		if s := must[api.StateResponse](t)(one.State("")); s.Status != api.StatusRunning {
			t.Errorf("what ran before is %+v", s)
		}
		remove(t, one)
		free()
		if exit, err := life(two); err != nil || exit.ExitStatus != 3 {
			t.Errorf("with room again: %+v, %v", exit, err)
		}
	})
}
