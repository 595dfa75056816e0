// SPDX-License-Identifier: Apache-2.0

// Package atomicfile writes files that appear under their names only when they
// are complete: after a crash or a power cut there is either the old file or the
// new one. When a function returns without an error, both the content and the
// directory entry are on disk.
package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// prefix of the names of unfinished files; see IsUnfinished.
const prefix = ".part-"

// File is a file that does not have its final name yet.
type File struct{ *os.File }

// Create creates an unfinished file in dir, which only its owner can read until
// it is committed.
func Create(dir string) (File, error) {
	f, err := os.CreateTemp(dir, prefix)
	if err != nil {
		return File{}, fmt.Errorf("create a file in %s: %w", dir, err)
	}
	return File{f}, nil
}

// Commit syncs the file and renames it to path, which must be in the directory
// that Create was given.
func (f File) Commit(path string, mode fs.FileMode) error {
	err := errors.Join(f.Chmod(mode), f.Sync(), f.Close())
	if err == nil {
		err = Rename(f.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("complete %s: %w", path, err)
	}
	return nil
}

// Discard removes the file unless it was committed. Use it with defer.
func (f File) Discard() {
	f.Close()
	os.Remove(f.Name())
}

// Write replaces the file at path atomically.
func Write(path string, mode fs.FileMode, raw []byte) error {
	f, err := Create(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer f.Discard()
	if _, err := f.Write(raw); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return f.Commit(path, mode)
}

// IsUnfinished reports whether name is that of an unfinished file. If the process
// that wrote it has ended, the file can be removed.
func IsUnfinished(name string) bool { return strings.HasPrefix(filepath.Base(name), prefix) }

// Rename renames a file or directory whose content is on disk, and returns when the
// new name is on disk too.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}

// MkdirAll is os.MkdirAll that returns when the new directories are on disk: a
// file is lost with the directory above it.
func MkdirAll(dir string, mode fs.FileMode) error {
	if _, err := os.Stat(dir); err == nil || filepath.Dir(dir) == dir {
		return os.MkdirAll(dir, mode) // it also returns the error of a file in the way
	}
	if err := MkdirAll(filepath.Dir(dir), mode); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, mode); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(dir))
}

// SyncDir returns when the directory entries of dir are on disk.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	err = d.Sync()
	if errors.Is(err, syscall.EINVAL) {
		err = nil // the file system needs no sync of directories
	}
	return errors.Join(err, d.Close())
}
