// SPDX-License-Identifier: Apache-2.0

package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// NoSpaceError reports a write for which a file system had too little room.
type NoSpaceError struct {
	Mount      string // where the file system is mounted
	Need, Free int64  // bytes; Need is 0 if unknown
	NoInodes   bool   // there are free bytes, but no free inode
	Err        error
}

func (e *NoSpaceError) Error() string {
	switch {
	case errors.Is(e.Err, syscall.EDQUOT):
		return fmt.Sprintf("no space left in %s: the quota is used up", e.Mount)
	case e.NoInodes:
		return fmt.Sprintf("no space left in %s: no inodes free; there are too many files in it", e.Mount)
	case e.Need == 0:
		return fmt.Sprintf("no space left in %s: %s free", e.Mount, Size(e.Free))
	}
	return fmt.Sprintf("no space left in %s: %s needed, %s free", e.Mount, Size(e.Need), Size(e.Free))
}

func (e *NoSpaceError) Unwrap() error { return e.Err }

// Size formats bytes in MB, rounded up: only 0 bytes are 0 MB.
func Size(bytes int64) string {
	if bytes == 0 {
		return "0"
	}
	return fmt.Sprintf("%d MB", (bytes+1e6-1)/1e6)
}

// Explain returns a *NoSpaceError if err means that there was too little room to
// write need bytes at path, and otherwise err. The error calls the path name.
func Explain(err error, path, name string, need int64) error {
	var known *NoSpaceError
	if errors.As(err, &known) || !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return err
	}
	if space := room(err, path, name, need); space != nil {
		return space
	}
	return err
}

// ExplainOther is Explain for a write by another program, whose error has no
// type: it adds a *NoSpaceError if there is less room than the write needs.
func ExplainOther(err error, path, name string, need int64) error {
	if err == nil {
		return nil
	}
	if space := room(err, path, name, need); space != nil && (space.NoInodes || space.Free < need) {
		return fmt.Errorf("%w: %w", space, err)
	}
	return err
}

// room returns the free space of a path's file system, nil if it cannot be read.
func room(err error, path, name string, need int64) *NoSpaceError {
	path, name, found := mountPoint(path, name)
	var st syscall.Statfs_t
	if !found || syscall.Statfs(path, &st) != nil {
		return nil
	}
	return &NoSpaceError{
		Mount: name, Need: need, Free: int64(st.Bavail) * int64(st.Bsize), NoInodes: st.Files > 0 && st.Ffree == 0, Err: err,
	}
}

// mountPoint returns the mount point of path, and the directory as far above
// name. It follows parents until the device changes.
func mountPoint(path, name string) (point, its string, found bool) {
	var device uint64
	for {
		info, err := os.Stat(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return point, its, found
		}
		if err == nil {
			st := info.Sys().(*syscall.Stat_t)
			if found && uint64(st.Dev) != device {
				return point, its, true
			}
			point, its, device, found = path, name, uint64(st.Dev), true
		}
		if path == filepath.Dir(path) || name == filepath.Dir(name) {
			return point, its, found
		}
		path, name = filepath.Dir(path), filepath.Dir(name)
	}
}
