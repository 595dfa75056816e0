// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/system/mountinfo"
)

// dynmods is a mount option (Documentation/admin-guide/cgroup-v2.rst).
const dynmods = "favordynmods"

// FavorDynmods sets whether the kernel optimises for processes that often change
// their cgroup, as each container's do when it starts, and returns the previous
// setting. Without it, each change waits for all processors (synchronize_rcu),
// which takes some 10 ms during which no process of the machine starts or ends.
// It applies to all hierarchies, including v1, and makes other starts and ends of
// processes slightly slower. Linux has it since 6.0.
func FavorDynmods(on bool) (before bool, err error) {
	info, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return false, err
	}
	defer info.Close()
	dir, options, err := unifiedMount(info)
	if err != nil {
		return false, err
	}
	if dir == "" {
		return false, errors.New("cgroup v2 is not mounted")
	}
	before = slices.Contains(options, dynmods)
	if before == on {
		return before, nil
	}
	// Options that are not listed are switched off.
	if options = slices.DeleteFunc(options, func(o string) bool { return o == dynmods }); on {
		options = append(options, dynmods)
	}
	if err := reconfigure(dir, options); err != nil {
		return before, fmt.Errorf("mount %s with %s: %w", dir, strings.Join(options, ","), err)
	}
	return before, nil
}

// unifiedMount returns where cgroup v2 is mounted, and its own options.
func unifiedMount(info io.Reader) (dir string, options []string, err error) {
	err = mountinfo.Read(info, func(m mountinfo.Mount) {
		if m.Type == "cgroup2" && dir == "" {
			dir, options = m.Point, slices.DeleteFunc(strings.Split(m.Options, ","), func(o string) bool { return o == "rw" || o == "ro" || o == "seclabel" })
		}
	})
	return dir, options, err
}

// reconfigure changes the options of a file system, not those of its mount.
func reconfigure(dir string, options []string) error {
	fd, err := unix.Fspick(unix.AT_FDCWD, dir, unix.FSPICK_CLOEXEC)
	if err != nil {
		return err
	}
	defer unix.Close(fd) //nolint:errcheck // only read
	for _, o := range options {
		if err := unix.FsconfigSetFlag(fd, o); err != nil {
			return err
		}
	}
	return unix.FsconfigReconfigure(fd)
}
