// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/muster-project/muster/internal/system/computer"
)

// What a cluster of three machines needs.
const (
	machinesMiB   = 2048
	memoryMiB     = 3584 // what Linux leaves of 4 GiB; linking Kubernetes takes most of it
	firstBuildGiB = 15
)

func checkLab() (missing []string, _ error) {
	driver, err := computer.BestDriver()
	return computer.Missing(driver.Tools()), errors.Join(err, computer.CheckLab(driver, machinesMiB), checkMemory(), checkDisk())
}

func checkMemory() error {
	var info syscall.Sysinfo_t
	if err := syscall.Sysinfo(&info); err != nil {
		return fmt.Errorf("read the size of the memory: %w", err)
	}
	if total := uint64(info.Totalram) * uint64(info.Unit) >> 20; total < memoryMiB {
		return fmt.Errorf("it has %d MiB of memory: use a computer with at least 4 GiB", total)
	}
	return nil
}

// checkDisk checks the space for the first build. Each part of a later one checks its own.
func checkDisk() error {
	cache, err := os.UserCacheDir()
	if err != nil {
		return fmt.Errorf("find the cache directory: %w", err)
	}
	if _, err := os.Stat(filepath.Join(cache, "muster", "bundles")); err == nil {
		return nil
	}
	var disk syscall.Statfs_t
	if err := errors.Join(os.MkdirAll(cache, 0o755), syscall.Statfs(cache, &disk)); err != nil {
		return fmt.Errorf("read the free space of %s: %w", cache, err)
	}
	if free := disk.Bavail * uint64(disk.Bsize) >> 30; free < firstBuildGiB {
		return fmt.Errorf("%s has %d GiB free, and the first build needs %d: free some, or set XDG_CACHE_HOME to a directory on another disk", cache, free, firstBuildGiB)
	}
	return nil
}
