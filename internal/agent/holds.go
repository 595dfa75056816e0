// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/step"
)

// maxHeld is the most names that the journal records for one directory. A directory with
// more of them belongs to another program.
const maxHeld = 10000

// foreignFiles lists the files of a directory that the cluster did not create;
// see Before.Holds. It reads breadth first, so that only deep directories exceed
// maxHeld. These are listed as a whole.
func (j *Journal) foreignFiles(ctx context.Context, name string) ([]string, error) {
	held := []string{}
	for dirs := []string{""}; len(dirs) > 0; dirs = dirs[1:] {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		entries, err := readBelow(j.host.Path(name), dirs[0])
		if errors.Is(err, unix.EXDEV) || err == nil && len(held)+len(entries) > maxHeld {
			held = append(held, dirs[0]+"/")
			continue
		}
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted in the meantime
		}
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			path := filepath.Join(dirs[0], e.Name())
			before, known := j.known[touchKey{step.TouchPath, filepath.Join(name, path)}]
			if known && !before.Existed {
				continue
			}
			held = append(held, path)
			if e.IsDir() {
				dirs = append(dirs, path)
			}
		}
	}
	return held, nil
}

// readBelow reads a directory below root. It returns EXDEV if another file system is
// mounted there.
func readBelow(root, path string) ([]os.DirEntry, error) {
	dir, err := os.Open(root)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	if path != "" {
		below, err := openBelow(dir, path)
		if err != nil {
			return nil, err
		}
		defer below.Close()
		dir = below
	}
	return dir.ReadDir(-1)
}

// elsewhere returns directories that an administrator has prepared for parts of a
// directory on other disks: the targets of links in it, and the file systems mounted in
// it, if they are empty.
func (j *Journal) elsewhere(name string) []step.Touch {
	entries, err := readBelow(j.host.Path(name), "")
	if err != nil {
		return nil // it does not exist, or is no directory
	}
	var all []step.Touch
	for _, e := range entries {
		path := filepath.Join(name, e.Name())
		if e.IsDir() {
			_, err := readBelow(j.host.Path(name), e.Name())
			if !errors.Is(err, unix.EXDEV) {
				continue
			}
		} else if e.Type() != fs.ModeSymlink {
			continue
		}
		real, err := j.host.Real(path)
		if err == nil && isEmpty(j.host.Path(real)) {
			all = append(all, step.Touch{Kind: step.TouchPath, Name: real, Whole: true})
		}
	}
	return all
}

// isEmpty reports whether a directory is empty, except for what mkfs creates.
func isEmpty(dir string) bool {
	entries, err := os.ReadDir(dir)
	return err == nil && !slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() != "lost+found" })
}
