// SPDX-License-Identifier: Apache-2.0

package rootfs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/system/mountinfo"
)

// busyTimeout is how long a mount may stay in use by processes that are about to
// end. The kubelet waits ten seconds for the whole removal of a container.
const busyTimeout = time.Second

// Unmount unmounts everything on a directory and on those below. A mount that is
// still in use after a second is detached, and removed when it is no longer used.
// It is no error if nothing is mounted, or if the directory does not exist.
func Unmount(target string) error {
	until := time.Now().Add(busyTimeout)
	err := removeLayers(target)
	var last error
	for last == nil { // mounts can be stacked
		last = unix.Unmount(target, unix.UMOUNT_NOFOLLOW)
	}
	// On a node full of pods the kernel takes milliseconds to list the mounts. An
	// empty bundle has no directory that could be a mount point.
	if last != unix.EBUSY && empty(target) {
		return err
	}
	points, listed := mountPoints(target)
	err = errors.Join(err, listed)
	for _, p := range points {
		if e := unmount(p, until); e != nil {
			err = errors.Join(err, fmt.Errorf("unmount %s: %w", p, e))
		}
	}
	return err
}

// removeLayers removes the directories that Mount created for its own use.
func removeLayers(root string) error {
	dir := layers(root)
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil // in nearly all cases
	}
	if err := unix.Unmount(dir, unix.UMOUNT_NOFOLLOW|unix.MNT_DETACH); err != nil && err != unix.ENOENT && err != unix.EINVAL {
		return fmt.Errorf("unmount %s: %w", dir, err)
	}
	if err := os.Remove(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// unmount waits until then for processes that use the mount.
func unmount(point string, until time.Time) error {
	err := unix.Unmount(point, unix.UMOUNT_NOFOLLOW)
	for err == unix.EBUSY && time.Now().Before(until) {
		<-time.After(5 * time.Millisecond)
		err = unix.Unmount(point, unix.UMOUNT_NOFOLLOW)
	}
	if err == unix.EBUSY {
		err = unix.Unmount(point, unix.UMOUNT_NOFOLLOW|unix.MNT_DETACH)
	}
	if err == unix.EINVAL || err == unix.ENOENT { // unmounted together with another
		return nil
	}
	return err
}

// empty reports whether a directory is empty or does not exist.
func empty(dir string) bool {
	f, err := os.Open(dir)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	defer f.Close()
	_, err = f.Readdirnames(1)
	return errors.Is(err, io.EOF)
}

// mountPoints lists the mounts on a directory and below it, the deepest first.
func mountPoints(target string) ([]string, error) {
	target, err := filepath.EvalSymlinks(target)
	if err != nil {
		return nil, err
	}
	f, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	points, err := mountinfo.Points(f)
	points = slices.DeleteFunc(points, func(p string) bool { return p != target && !strings.HasPrefix(p, target+"/") })
	slices.SortStableFunc(points, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	return points, err
}
