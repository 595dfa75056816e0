// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"os"
	"path"
	"time"

	"golang.org/x/sys/unix"
)

// Source is a directory, with what the passes know about its entries. That takes about 200 bytes for each
// entry, and 8 bytes for each block that was sent.
type Source struct {
	dir     string
	top     *entry
	seed    maphash.Seed
	scanned bool // by Scan
	sent    bool // by a pass
}

// entry is what is known about one path.
type entry struct {
	version  version
	children map[string]*entry // of a directory
	sums     []uint64          // of the blocks of a file in the copy
	copy     state
	pass     uint32 // the last one that has seen it
}

// state is what a copy has at a path.
type state uint8

const (
	absent state = iota
	hollow       // a file without its content; see Scan
	cloned
	linked
	present
)

// version changes with each write to an inode. It is zero if a write may have gone unnoticed.
type version struct {
	inode         uint64
	changed, size int64
}

// settleTime is how long after an inode's last change another write can leave its time the same: the kernel's
// clock for files is coarse, and a write sets the time before it copies its data.
const settleTime = 2 * time.Second

func versionOf(st *unix.Stat_t) version {
	if time.Since(time.Unix(st.Ctim.Unix())).Abs() < settleTime {
		return version{}
	}
	return version{st.Ino, st.Ctim.Nano(), st.Size}
}

// matches reports whether the inode has not changed.
func (e *entry) matches(st *unix.Stat_t) bool {
	return e.version == version{st.Ino, st.Ctim.Nano(), st.Size}
}

// NewSource returns a source of which nothing was sent.
func NewSource(dir string) *Source {
	return &Source{dir: dir, top: &entry{children: map[string]*entry{}}, seed: maphash.MakeSeed()}
}

// Scan records the state of the directory, before another program reads it. Files that do not change
// from then on are hollow in the copy: they have their attributes and size, and no content.
func (s *Source) Scan(ctx context.Context) error {
	s.scanned = true
	return s.open(func(top *os.File, st *unix.Stat_t) error {
		err := visit(ctx, top, st, s.top, func(e *entry, st *unix.Stat_t) error {
			e.version = versionOf(st)
			return nil
		})
		// A write through mmap sets the time only if its page is clean.
		return errors.Join(err, unix.Syncfs(int(top.Fd())))
	})
}

// Usage returns the bytes of what is in a directory, on disk. It counts a file once for each of its names.
func Usage(ctx context.Context, dir string) (bytes int64, err error) {
	var add func(string, *unix.Stat_t, *os.File) error
	add = func(_ string, st *unix.Stat_t, below *os.File) error {
		if bytes += st.Blocks * 512; below == nil {
			return nil
		}
		return eachEntry(ctx, below, add)
	}
	err = NewSource(dir).open(func(top *os.File, _ *unix.Stat_t) error { return eachEntry(ctx, top, add) })
	return bytes, err
}

var errChanged = errors.New("it has changed")

// Changed reports whether anything was written since Scan, or shortly before.
func (s *Source) Changed(ctx context.Context) (bool, error) {
	err := s.open(func(top *os.File, st *unix.Stat_t) error {
		return visit(ctx, top, st, s.top, func(e *entry, st *unix.Stat_t) error {
			if !e.matches(st) {
				return errChanged
			}
			return nil
		})
	})
	if errors.Is(err, errChanged) {
		return true, nil
	}
	return false, err
}

// Touch sets the change time of the files whose content was sent. A program that has read one of them during a write,
// and has remembered its times, then knows that it has to read the file again.
func (s *Source) Touch() error {
	root, err := os.OpenRoot(s.dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return touch(root, ".", s.top)
}

func touch(root *os.Root, name string, e *entry) (err error) {
	if e.sums != nil || e.copy == cloned {
		// This fails for a file that was replaced since, which has a new time anyway.
		if err := root.Chtimes(name, time.Now(), time.Time{}); errors.Is(err, unix.EROFS) || errors.Is(err, unix.EIO) {
			return err
		}
	}
	for child, below := range e.children {
		if below.children != nil || below.sums != nil || below.copy == cloned {
			err = errors.Join(err, touch(root, path.Join(name, child), below))
		}
	}
	return err
}

func (s *Source) open(do func(top *os.File, st *unix.Stat_t) error) error {
	top, err := os.OpenFile(s.dir, unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer top.Close()
	var st unix.Stat_t
	if err := unix.Fstat(int(top.Fd()), &st); err != nil {
		return fmt.Errorf("read %s: %w", s.dir, err)
	}
	if err := do(top, &st); err != nil {
		return fmt.Errorf("%s: %w", s.dir, err)
	}
	return nil
}

// visit calls do for a directory and all that is below it.
func visit(ctx context.Context, dir *os.File, st *unix.Stat_t, e *entry, do func(*entry, *unix.Stat_t) error) error {
	if err := do(e, st); err != nil {
		return err
	}
	return eachEntry(ctx, dir, func(name string, st *unix.Stat_t, below *os.File) error {
		child := e.children[name]
		if child == nil || (child.children != nil) != (below != nil) {
			child = newEntry(below != nil)
			e.children[name] = child
		}
		if below == nil {
			return do(child, st)
		}
		return visit(ctx, below, st, child, do)
	})
}

func newEntry(isDirectory bool) *entry {
	if isDirectory {
		return &entry{children: map[string]*entry{}}
	}
	return &entry{}
}

// eachEntry calls do for the entries of a directory, of which it opens the directories. It skips those that vanish.
func eachEntry(ctx context.Context, dir *os.File, do func(name string, st *unix.Stat_t, below *os.File) error) error {
	names, err := dir.Readdirnames(0)
	if err != nil && !vanished(err) {
		return err
	}
	for _, name := range names {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		var st unix.Stat_t
		var below *os.File
		err := unix.Fstatat(int(dir.Fd()), name, &st, unix.AT_SYMLINK_NOFOLLOW)
		if err == nil && st.Mode&unix.S_IFMT == unix.S_IFDIR {
			below, err = openAt(dir, name, unix.O_DIRECTORY)
		}
		if vanished(err) {
			continue
		} else if err != nil {
			return fmt.Errorf("read %s: %w", name, err)
		}
		err = do(name, &st, below)
		_ = below.Close() // it was only read, and may be nil
		if err != nil {
			return err
		}
	}
	return nil
}

// vanished reports whether an error means that an entry was deleted or replaced while it was read.
func vanished(err error) bool {
	return errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) || errors.Is(err, unix.ENODATA) ||
		errors.Is(err, unix.ENXIO) || errors.Is(err, unix.EINVAL)
}
