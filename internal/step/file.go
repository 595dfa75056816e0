// SPDX-License-Identifier: Apache-2.0

package step

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

// File writes a file with the given content, mode and owner. Data is not secret: plans are
// printed, and contain no secrets. For these see Certificate and SharedKey.
type File struct {
	Path  string      `json:"Path"`
	Mode  fs.FileMode `json:"Mode"`
	Owner string      `json:"Owner"` // user name; its group is the group; empty is root
	Data  string      `json:"Data"`
	// Keep is set if an existing file is not changed.
	Keep bool `json:"Keep,omitempty"`
	// Private is set if Data is from a private source. No plan shows it, or the content that it replaces.
	Private bool `json:"Private,omitempty"`
	// DefaultMode is set if the inventory gives no mode. Files then leaves a private file on the host private.
	DefaultMode bool `json:"DefaultMode,omitempty"`
}

var _ = Declare[File]("file", Inverted)

func (f File) key() string { return f.Path }

func (f File) Reviewed() Step {
	if f.Private {
		f.Data = ""
	} else if !isPublic(f.Mode) {
		_, f.Data = Change{Target: Target{TargetFile, f.Path}}.texts(f.Data)
	}
	return f
}

func (f File) Changes(ctx context.Context, h *host.Host) ([]Change, error) {
	return FileChanges(ctx, h, f.Path, f)
}

func (f File) String() string   { return fmt.Sprintf("file %s", f.Path) }
func (f File) Touches() []Touch { return TouchPaths(f.Path) }

// Done compares content, mode and owner.
func (f File) Done(_ context.Context, h *host.Host) (bool, error) {
	if f.Keep {
		_, err := os.Stat(h.Path(f.Path))
		if errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}
		return err == nil, err
	}
	right, err := h.HasAttributes(f.Path, f.Mode, f.Owner)
	if err != nil || !right {
		return false, err
	}
	if reformatted(f.Path) {
		got, err := ReadIfExists(h, f.Path)
		return err == nil && (got == f.Data || canonicalTOML(got) == canonicalTOML(f.Data)), err
	}
	info, err := os.Lstat(h.Path(f.Path))
	if err != nil || info.Size() != int64(len(f.Data)) {
		return false, err // the size differs, so the content need not be read
	}
	got, err := os.ReadFile(h.Path(f.Path))
	return err == nil && string(got) == f.Data, err
}

// Do replaces the file atomically.
func (f File) Do(_ context.Context, h *host.Host) error {
	return h.WriteFile(f.Path, f.Mode, f.Owner, bytes.NewReader([]byte(f.Data)))
}

// Directory creates a directory with the given mode and owner. It accepts a link to a
// directory, as administrators move data to other disks that way. Whole is set if the
// content belongs to the cluster, so that a reset deletes it.
type Directory struct {
	Path  string      `json:"Path"`
	Mode  fs.FileMode `json:"Mode"`
	Owner string      `json:"Owner"`
	Whole bool        `json:"Whole"`
	// Keep is set if an existing directory keeps its mode and owner, and a new one the SELinux label of its parent.
	Keep bool `json:"Keep,omitempty"`
}

var _ = Declare[Directory]("directory", Inverted)

func (d Directory) Changes(_ context.Context, h *host.Host) ([]Change, error) {
	real, err := h.Real(d.Path)
	if err != nil {
		return nil, err
	}
	info, err := os.Lstat(h.Path(real))
	if errors.Is(err, fs.ErrNotExist) {
		return missingDirs(h, real), nil
	}
	if err != nil {
		return nil, err
	}
	owner, err := ownerOf(h, real, fs.ModeDir|info.Mode().Perm(), d.Owner)
	return []Change{{Target: Target{TargetDirectory, d.Path}, back: Directory{Path: d.Path, Mode: info.Mode().Perm(), Owner: owner}}}, err
}

func (d Directory) String() string { return fmt.Sprintf("directory %s", d.Path) }

// Touches returns the directory.
func (d Directory) Touches() []Touch {
	return []Touch{{Kind: TouchPath, Name: d.Path, Whole: d.Whole, Follow: true}}
}

// Done compares mode and owner.
func (d Directory) Done(_ context.Context, h *host.Host) (bool, error) {
	path, err := h.Real(d.Path)
	if err != nil {
		return false, err
	}
	if d.Keep {
		return Exists(h, path)
	}
	return h.HasAttributes(path, d.Mode|fs.ModeDir, d.Owner)
}

// Do creates the directory and its parents. If the path is a link, it creates the target.
func (d Directory) Do(_ context.Context, h *host.Host) error {
	path, err := h.Real(d.Path)
	if err != nil {
		return err
	}
	full := h.Path(path)
	if err := atomicfile.MkdirAll(full, d.Mode.Perm()); err != nil {
		return atomicfile.Explain(err, full, path, 0)
	}
	if err := os.Chmod(full, d.Mode.Perm()); err != nil {
		return err
	}
	return h.Chown(full, d.Owner)
}

// Link creates a symbolic link.
type Link struct {
	Path   string `json:"Path"`
	Target string `json:"Target"`
}

var _ = Declare[Link]("link", Inverted)

func (l Link) Changes(ctx context.Context, h *host.Host) ([]Change, error) {
	return FileChanges(ctx, h, l.Path, l)
}

func (l Link) String() string   { return fmt.Sprintf("link %s -> %s", l.Path, l.Target) }
func (l Link) Touches() []Touch { return TouchPaths(l.Path) }

// Done compares the target.
func (l Link) Done(_ context.Context, h *host.Host) (bool, error) {
	got, err := os.Readlink(h.Path(l.Path))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EINVAL) {
		return false, nil
	}
	return err == nil && got == l.Target, err
}

// Do replaces the link atomically.
func (l Link) Do(_ context.Context, h *host.Host) error { return h.WriteLink(l.Path, l.Target) }

// Absent removes a file.
type Absent struct {
	Path string `json:"Path"`
	// Whole is set for a directory that is removed with its content.
	Whole bool `json:"Whole,omitempty"`
}

var _ = Declare[Absent]("absent", Inverted)

func (a Absent) Changes(ctx context.Context, h *host.Host) ([]Change, error) {
	return FileChanges(ctx, h, a.Path, a)
}

func (a Absent) String() string   { return fmt.Sprintf("remove %s", a.Path) }
func (a Absent) Touches() []Touch { return TouchPaths(a.Path) }

// Done reports whether the path does not exist.
func (a Absent) Done(_ context.Context, h *host.Host) (bool, error) {
	_, err := os.Lstat(h.Path(a.Path))
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return false, err
}

// Do removes the file.
func (a Absent) Do(_ context.Context, h *host.Host) error {
	if a.Whole {
		return os.RemoveAll(h.Path(a.Path))
	}
	err := os.Remove(h.Path(a.Path))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
