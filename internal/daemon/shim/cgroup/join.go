// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
)

// Join moves a process into an existing group. path names the group from the root
// of every hierarchy; on v1 a group may be missing in some of them.
func Join(path string, pid int) error {
	on, err := thisHost()
	if err != nil {
		return err
	}
	dirs := []string{on.unified}
	if on.unified == "" {
		dirs = nil
		for _, m := range on.v1 {
			dirs = append(dirs, m.dir)
		}
	}
	joined := false
	for _, dir := range dirs {
		err := writeFile(filepath.Join(dir, path, "cgroup.procs"), strconv.Itoa(pid))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		joined = joined || err == nil
	}
	if !joined {
		return fmt.Errorf("cgroup %s: %w", path, fs.ErrNotExist)
	}
	return nil
}
