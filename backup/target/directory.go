// SPDX-License-Identifier: Apache-2.0

package target

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/atomicfile"
)

// Directory is a Store of the files in an existing directory.
type Directory string

// Put syncs the file before it has its name.
func (d Directory) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if err := errors.Join(checkName(name), d.sweep()); err != nil {
		return err
	}
	f, err := atomicfile.Create(string(d))
	if err != nil {
		return err
	}
	defer f.Discard()
	if err := copyExactly(ctx, f, r, size); err != nil {
		return fmt.Errorf("write %s: %w", name, atomicfile.Explain(err, string(d), string(d), size))
	}
	return f.Commit(filepath.Join(string(d), name), 0o600)
}

// Get opens a file.
func (d Directory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	return os.Open(filepath.Join(string(d), name))
}

// List returns the names of regular files.
func (d Directory) List(context.Context) ([]string, error) {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if e.Type().IsRegular() && !atomicfile.IsUnfinished(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// Delete removes a file.
func (d Directory) Delete(_ context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	return remove(os.Remove(filepath.Join(string(d), name)))
}

// OtherDisk returns an error if a target is on the disk of the backups themselves, as the
// directory of a share is that is not mounted.
func OtherDisk(backups string, t backup.Target) error {
	if t.Directory == "" || t.SameDisk {
		return nil
	}
	var device [2]uint64
	for i, dir := range []string{backups, t.Directory} {
		var info syscall.Stat_t
		if err := syscall.Stat(dir, &info); err != nil {
			return fmt.Errorf("target %s: read %s: %w", t.Name, dir, err)
		}
		device[i] = uint64(info.Dev)
	}
	if device[0] == device[1] {
		return fmt.Errorf("target %s: %s is on the same disk as the backups, and would be lost with them: mount a network file system or another disk there", t.Name, t.Directory)
	}
	return nil
}

// remove leaves out the error for a file that does not exist.
func remove(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (d Directory) sweep() error {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return err
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil && abandoned(e.Name(), info.ModTime()) {
			if err := remove(os.Remove(filepath.Join(string(d), e.Name()))); err != nil {
				return err
			}
		}
	}
	return nil
}

// copyExactly copies size bytes, and returns an error if r has fewer or more.
func copyExactly(ctx context.Context, w io.Writer, r io.Reader, size int64) error {
	n, err := io.Copy(w, io.LimitReader(reader{ctx, r}, size+1)) // the SFTP client reads the limit
	if err == nil && n != size {
		err = fmt.Errorf("got %d bytes or more, want %d", n, size)
	}
	return err
}

// reader ends with its context.
type reader struct {
	ctx context.Context
	io.Reader
}

func (r reader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}
