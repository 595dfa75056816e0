// SPDX-License-Identifier: Apache-2.0

package shimtest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// groupDir returns the directory of a container's cgroup. On v1 it is in the
// freezer's hierarchy, in which a shim finds a container's processes.
func groupDir(path string) string {
	const root = "/sys/fs/cgroup"
	if _, err := os.Stat(root + "/freezer"); err == nil {
		return filepath.Join(root, "freezer", path)
	}
	return filepath.Join(root, path)
}

// joinGroup moves this process, and so all that it starts, into a cgroup.
func joinGroup(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte("0"), 0)
}

// removeGroup waits for the group's processes, which were killed, and removes it.
func removeGroup(dir string) error {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(5 * time.Second); ; <-tick.C {
		err := os.Remove(dir)
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if !errors.Is(err, unix.EBUSY) || time.Now().After(end) {
			return err
		}
	}
}
