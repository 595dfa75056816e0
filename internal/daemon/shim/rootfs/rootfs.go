// SPDX-License-Identifier: Apache-2.0

// Package rootfs mounts and unmounts a container's root file system in its
// bundle. containerd's snapshotter provides the mounts.
package rootfs

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
)

// Mount mounts all on the directory target, in their order, or none. target is an
// absolute path.
func Mount(target string, mounts []api.Mount) error {
	for _, m := range mounts {
		if err := mount(target, m); err != nil {
			err = fmt.Errorf("mount %s %s on %s: %w", m.Type, m.Source, target, err)
			return errors.Join(err, Unmount(target))
		}
	}
	return nil
}

func mount(root string, m api.Mount) error {
	o, err := parse(m.Options)
	if err != nil {
		return err
	}
	target := root
	if m.Target != "" {
		if target, err = inside(root, m.Target); err != nil {
			return err
		}
	}
	if helper, kind, ok := strings.Cut(m.Type, "."); ok && (helper == "fuse" || helper == "fuse3") {
		return mountFUSE(helper, kind, m.Source, target, m.Options)
	}
	if m.Type == "overlay" {
		return mountOverlay(m, o, root, target)
	}
	if o.loop {
		device, err := loopDevice(m.Source, o)
		if err != nil {
			return err
		}
		defer device.Close() // the mount keeps it open
		m.Source = device.Name()
	}
	if err := o.mount(m, target); err != nil || !o.mapped() {
		return err
	}
	return remap(target, o)
}

// inside resolves a directory below root like a process whose root directory it
// is: symbolic links do not lead out.
func inside(root, path string) (string, error) {
	dir, err := os.Open(root)
	if err != nil {
		return "", err
	}
	defer dir.Close()
	fd, err := unix.Openat2(int(dir.Fd()), path, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT})
	if err != nil {
		return "", fmt.Errorf("find %s below it: %w", path, err)
	}
	defer unix.Close(fd)
	return os.Readlink("/proc/self/fd/" + strconv.Itoa(fd))
}

// mount implements mount(8): some options need more than one call of mount(2).
func (o options) mount(m api.Mount, target string) error {
	if err := mountData(m.Source, target, m.Type, o.flags, o.data); err != nil {
		return err
	}
	const bind = unix.MS_BIND | unix.MS_REC | unix.MS_REMOUNT
	if o.flags&unix.MS_BIND != 0 && o.flags&^bind != 0 {
		// The first call takes the flags of a bind mount from its source. Only a
		// remount changes them, and it changes all.
		var fs unix.Statfs_t
		if err := unix.Statfs(target, &fs); err != nil {
			return err
		}
		const kept = unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC // statfs has the same bits
		flags := o.flags&^unix.MS_REC | unix.MS_REMOUNT | uintptr(fs.Flags)&kept
		if err := unix.Mount("", target, "", flags, ""); err != nil {
			return fmt.Errorf("set flags of the bind mount: %w", err)
		}
	}
	if o.propagation == 0 && o.flags&unix.MS_BIND != 0 && o.flags&unix.MS_REC != 0 {
		// The mounts below are copies that share propagation with the host's:
		// unmounting one would unmount both.
		o.propagation = unix.MS_SLAVE | unix.MS_REC
	}
	if o.propagation != 0 {
		if err := unix.Mount("", target, "", o.propagation, ""); err != nil {
			return fmt.Errorf("set propagation: %w", err)
		}
	}
	return nil
}

// mountData calls mount(2). The kernel would truncate longer data.
func mountData(source, target, kind string, flags uintptr, data []string) error {
	text := strings.Join(data, ",")
	if len(text) >= os.Getpagesize() {
		return fmt.Errorf("%d bytes of options are more than a page", len(text))
	}
	return unix.Mount(source, target, kind, flags, text)
}
