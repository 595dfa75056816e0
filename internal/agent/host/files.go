// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// HasAttributes reports whether a path exists and has the owner and mode, which includes
// the file type.
func (h *Host) HasAttributes(path string, mode fs.FileMode, owner string) (bool, error) {
	info, err := os.Lstat(h.Path(path))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if info.Mode() != mode {
		return false, nil
	}
	uid, gid, known, err := ids(h, owner)
	if err != nil || !known {
		return false, err
	}
	st := info.Sys().(*syscall.Stat_t)
	return int(st.Uid) == uid && int(st.Gid) == gid, nil
}

// WriteFile replaces a file of the host atomically, with its mode and owner, and returns
// when it is on disk. An interrupted write leaves the old file.
func (h *Host) WriteFile(path string, mode fs.FileMode, owner string, data io.Reader) error {
	return h.WriteSized(path, mode, owner, data, 0)
}

// WriteSized is WriteFile for data of a known size in bytes, with which the error of a
// full disk can say how much space is missing.
func (h *Host) WriteSized(path string, mode fs.FileMode, owner string, data io.Reader, size int64) error {
	dir, err := h.Real(filepath.Dir(path)) // may be a link to a directory that does not exist yet
	if err != nil {
		return err
	}
	err = h.replace(filepath.Join(dir, filepath.Base(path)), mode, owner, data)
	return atomicfile.Explain(err, h.Path(dir), dir, size)
}

func (h *Host) replace(path string, mode fs.FileMode, owner string, data io.Reader) error {
	full := h.Path(path)
	if err := atomicfile.MkdirAll(filepath.Dir(full), 0o755); err != nil {
		return err
	}
	tmp, err := createLocked(h.Path(Temporary(path)))
	if err != nil {
		return err
	}
	defer tmp.Close() // which ends the lock, so not before the file has its name
	err = fill(h, tmp, mode, owner, data)
	if err == nil {
		err = atomicfile.Rename(tmp.Name(), full)
	}
	if err != nil {
		_ = os.Remove(tmp.Name()) // the next attempt removes it otherwise
	}
	return err
}

func fill(h *Host, f *os.File, mode fs.FileMode, owner string, data io.Reader) error {
	if _, err := io.Copy(f, data); err != nil {
		return err
	}
	if err := f.Chmod(mode.Perm()); err != nil {
		return err
	}
	if err := h.Chown(f.Name(), owner); err != nil {
		return err
	}
	return f.Sync()
}

// WriteLink creates or replaces a symbolic link atomically.
func (h *Host) WriteLink(path, target string) error {
	full := h.Path(path)
	if err := os.MkdirAll(filepath.Dir(full), 0o755); err != nil {
		return err
	}
	defer h.shared().writing.lock(path)()
	tmp := h.Path(Temporary(path))
	if err := os.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Symlink(target, tmp); err != nil {
		return err
	}
	if err := atomicfile.Rename(tmp, full); err != nil {
		_ = os.Remove(tmp) // the next attempt removes it otherwise
		return err
	}
	return nil
}

// ids returns the IDs of a user and its group. Owners are given by name because the IDs of
// system users differ between hosts.
func ids(h *Host, owner string) (uid, gid int, known bool, err error) {
	if owner == "" {
		return os.Getuid(), os.Getgid(), true, nil
	}
	u, known, err := h.User(owner)
	if err != nil || !known {
		return 0, 0, false, err
	}
	if uid, err = strconv.Atoi(u.Uid); err != nil {
		return 0, 0, false, err
	}
	gid, err = strconv.Atoi(u.Gid)
	return uid, gid, true, err
}

// Chown changes the owner of a file to a user and its group; "" is the user of this
// process. The path is a real one, not one below Root.
func (h *Host) Chown(path, owner string) error {
	uid, gid, known, err := ids(h, owner)
	if err != nil {
		return err
	}
	if !known {
		return fmt.Errorf("chown %s: no user %s", path, owner)
	}
	return os.Lchown(path, uid, gid)
}
