// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// remover removes trees and never crosses a mount point: a file system mounted in a tree
// may be a share that other hosts use. Its mount point is kept, and added to left. For the same
// reason it removes no tree that is on a shared file system itself.
type remover struct {
	left  []string
	notes []string // on everything else that was not restored
}

// openBelow opens a directory below another one, and fails with EXDEV if a file
// system is mounted on it or on the way, also one that is a bind mount.
func openBelow(parent *os.File, path string) (*os.File, error) {
	fd, err := unix.Openat2(int(parent.Fd()), path, &unix.OpenHow{
		Flags:   unix.O_RDONLY | unix.O_DIRECTORY | unix.O_NOFOLLOW | unix.O_CLOEXEC,
		Resolve: unix.RESOLVE_NO_XDEV | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_BENEATH,
	})
	name := filepath.Join(parent.Name(), path)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(fd), name), nil
}

// remove removes a path and everything below it. Of a symbolic link it removes only the
// link. It returns nil if the path does not exist.
func (r *remover) remove(ctx context.Context, path string) error {
	parent, err := os.OpenFile(filepath.Dir(path), unix.O_DIRECTORY, 0)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) {
		return nil
	}
	if err != nil {
		return err
	}
	defer parent.Close()
	if spared, err := r.spares(parent, path); spared || err != nil {
		return err
	}
	return r.entry(ctx, parent, filepath.Base(path))
}

// empty removes the content of a directory except for holds, the paths that were in it
// before the install; see Before.Holds. The directory may be a link or a mount point.
func (r *remover) empty(ctx context.Context, path string, holds []string) error {
	dir, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer dir.Close()
	if spared, err := r.spares(dir, path); spared || err != nil {
		return err
	}
	keep := make(map[string]bool, len(holds))
	for _, name := range holds {
		below, whole := strings.CutSuffix(name, "/")
		keep[below] = keep[below] || whole
	}
	if keep[""] {
		return nil
	}
	return r.entries(ctx, dir, "", keep)
}

// entries removes the entries of a directory except for those in keep, whose paths are
// relative to the directory that the removal began with. The value is true for a path
// that is kept with everything in it.
func (r *remover) entries(ctx context.Context, dir *os.File, below string, keep map[string]bool) error {
	all, err := dir.ReadDir(-1)
	if err != nil {
		return err
	}
	for _, e := range all {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		path := filepath.Join(below, e.Name())
		whole, kept := keep[path]
		switch {
		case !kept:
			err = r.entry(ctx, dir, e.Name())
		case !whole && e.IsDir():
			err = r.kept(ctx, dir, e.Name(), path, keep)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// kept removes the new entries of a directory that existed before the install.
func (r *remover) kept(ctx context.Context, parent *os.File, name, path string, keep map[string]bool) error {
	dir, err := openBelow(parent, name)
	if errors.Is(err, unix.EXDEV) {
		r.leave(parent, name)
		return nil
	}
	if err != nil {
		return err
	}
	defer dir.Close()
	return r.entries(ctx, dir, path, keep)
}

func (r *remover) leave(parent *os.File, name string) {
	r.left = append(r.left, filepath.Join(parent.Name(), name))
}

// entry removes one entry of a directory, and everything below it.
func (r *remover) entry(ctx context.Context, parent *os.File, name string) error {
	wrap := func(err error) error {
		return fmt.Errorf("remove %s: %w", filepath.Join(parent.Name(), name), err)
	}
	err := unix.Unlinkat(int(parent.Fd()), name, 0)
	switch {
	case err == nil, errors.Is(err, unix.ENOENT):
		return nil
	case errors.Is(err, unix.EBUSY): // a file with another one mounted on it
		r.leave(parent, name)
		return nil
	case !errors.Is(err, unix.EISDIR):
		return wrap(err)
	}
	dir, err := openBelow(parent, name)
	if errors.Is(err, unix.EXDEV) {
		r.leave(parent, name)
		return nil
	}
	if err != nil {
		return wrap(err)
	}
	defer dir.Close()
	for again := 0; ; again++ {
		left := len(r.left)
		if err := r.entries(ctx, dir, "", nil); err != nil {
			return err
		}
		err = unix.Unlinkat(int(parent.Fd()), name, unix.AT_REMOVEDIR)
		switch {
		case err == nil, errors.Is(err, unix.ENOENT), len(r.left) > left:
			return nil
		case !errors.Is(err, unix.ENOTEMPTY) || again == writers:
			return wrap(err)
		}
		if _, err := dir.Seek(0, io.SeekStart); err != nil {
			return wrap(err)
		}
	}
}

// writers is how often a directory is emptied again if a process that is ending still
// creates files in it.
const writers = 10
