// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// EnableControllers enables every available controller for the group, so that
// Stats has their counters: a runtime only enables those with a limit. It enables
// as many as possible and returns errors for the others. On cgroup v1 there is
// nothing to do.
func (g Group) EnableControllers() error {
	if g.on.unified == "" {
		return nil
	}
	dir := g.top()
	wanted, err := controllers(g.on.unified, "cgroup.controllers")
	has, err2 := controllers(dir, "cgroup.controllers")
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	if !slices.ContainsFunc(wanted, func(c string) bool { return !slices.Contains(has, c) }) {
		return nil
	}
	var errs []error
	for _, parent := range above(g.on.unified, dir) {
		enabled, err := controllers(parent, "cgroup.subtree_control")
		if err != nil {
			return errors.Join(append(errs, err)...)
		}
		wanted = slices.DeleteFunc(wanted, func(c string) bool {
			if slices.Contains(enabled, c) {
				return false
			}
			// One at a time, because the kernel accepts all or none.
			err := writeFile(parent+"/cgroup.subtree_control", "+"+c)
			if err != nil {
				errs = append(errs, err)
			}
			return err != nil // then it cannot be enabled below either
		})
	}
	return errors.Join(errs...)
}

// above lists the directories from the root to a group's parent.
func above(root, dir string) []string {
	var parents []string
	for dir != root {
		dir = filepath.Dir(dir)
		parents = append(parents, dir)
	}
	slices.Reverse(parents)
	return parents
}

func controllers(dir, file string) ([]string, error) {
	text, err := readFile(unix.AT_FDCWD, dir+"/"+file, nil)
	if err != nil {
		return nil, &fs.PathError{Op: "read", Path: dir + "/" + file, Err: err}
	}
	return strings.Fields(string(text)), nil
}
