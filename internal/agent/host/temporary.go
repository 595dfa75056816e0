// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// Temporary returns the path under which a file or link is written before it is renamed
// to path. It is always the same one, so that the next attempt, or a reset, deletes what
// an interrupted write has left.
func Temporary(path string) string {
	return filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".muster-new")
}

// createLocked creates the temporary file of a write, and waits before that until no one else
// writes it: other tasks, and services of this host, may write the same file at the same time.
// The lock ends when the file is closed. What an interrupted write has left is removed.
func createLocked(path string) (*os.File, error) {
	for {
		f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if errors.Is(err, fs.ErrExist) {
			if err := removeUnlocked(path); err != nil {
				return nil, err
			}
			continue
		}
		if err != nil {
			return nil, err
		}
		ours, err := lockFile(f, path)
		if ours && err == nil {
			return f, nil
		}
		if err := errors.Join(err, f.Close()); err != nil {
			return nil, err
		}
	}
}

// removeUnlocked removes a temporary file once its writer has ended, unless that has renamed it.
func removeUnlocked(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil || !info.Mode().IsRegular() {
		return errors.Join(err, os.Remove(path))
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ELOOP) {
		return nil // changed since, which the caller finds out
	}
	if err != nil {
		return err
	}
	defer f.Close()
	left, err := lockFile(f, path)
	if err != nil || !left {
		return err
	}
	return os.Remove(path)
}

// lockFile waits for the lock of an open file, and reports whether the file still has its path.
func lockFile(f *os.File, path string) (same bool, err error) {
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		return false, &fs.PathError{Op: "lock", Path: path, Err: err}
	}
	opened, err := f.Stat()
	if err != nil {
		return false, err
	}
	named, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && os.SameFile(opened, named), err
}

// pathLocks lets one task at a time write a link. Two tasks may create the same one, and
// would use the same temporary name. A link cannot be locked as createLocked does it.
type pathLocks struct {
	mu    sync.Mutex
	locks map[string]*sync.Mutex
}

func (p *pathLocks) lock(path string) (unlock func()) {
	p.mu.Lock()
	if p.locks == nil {
		p.locks = make(map[string]*sync.Mutex)
	}
	one, ok := p.locks[path]
	if !ok {
		one = new(sync.Mutex)
		p.locks[path] = one
	}
	p.mu.Unlock()
	one.Lock()
	return one.Unlock
}
