// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/templates"
)

// Program links the name of a program to one of its installed versions.
type Program struct {
	Path, Target string
	SHA256       string // hex, of the version
}

var _ = Declare[Program]("program", ReasonPrograms)

func (p Program) UndoOn(ctx context.Context, h *host.Host) Reason {
	switch same, err := p.Keeps(ctx, h); {
	case same && err == nil:
		return Stays
	case MayExist(h, p.Path):
		return ReasonPrograms
	}
	return Inverted
}

func (p Program) Changes(ctx context.Context, h *host.Host) ([]Change, error) {
	return FileChanges(ctx, h, p.Path, p.link())
}

func (p Program) String() string   { return fmt.Sprintf("use %s as %s", p.Target, path.Base(p.Path)) }
func (p Program) Touches() []Touch { return TouchPaths(p.Path) }

func (p Program) link() Link { return Link{Path: p.Path, Target: p.Target} }

// Done compares the target.
func (p Program) Done(ctx context.Context, h *host.Host) (bool, error) { return p.link().Done(ctx, h) }

// Do replaces the link, or the program that an earlier muster has installed there.
func (p Program) Do(ctx context.Context, h *host.Host) error { return p.link().Do(ctx, h) }

// Keeps reports whether the program is this version already, by another link or as a file.
func (p Program) Keeps(_ context.Context, h *host.Host) (bool, error) {
	got, err := h.Sum(p.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return got == p.SHA256, err
}

// OldVersions deletes versions of programs that are not used. The newest of them stays, so
// that a host can return to it.
type OldVersions struct{ Dir string }

var _ = Declare[OldVersions]("old-versions", Stays)

func (o OldVersions) String() string { return "remove old versions from " + o.Dir }

// Touches returns nil: a reset deletes the directory with all programs.
func (o OldVersions) Touches() []Touch { return nil }

// Done reports whether there is nothing to delete.
func (o OldVersions) Done(_ context.Context, h *host.Host) (bool, error) {
	old, err := o.old(h)
	return err == nil && len(old) == 0, err
}

// Do deletes the old versions. Programs that still run from there do not notice it.
func (o OldVersions) Do(_ context.Context, h *host.Host) error {
	old, err := o.old(h)
	for _, dir := range old {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return err
}

// old returns the directories of unused versions, without the newest one.
func (o OldVersions) old(h *host.Host) ([]string, error) {
	used, err := usedVersions(h)
	if err != nil {
		return nil, err
	}
	versions, err := os.ReadDir(h.Path(o.Dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var old []string
	var newest fs.FileInfo
	for _, v := range versions {
		info, err := v.Info()
		if err != nil {
			return nil, err
		}
		if used[path.Join(o.Dir, v.Name())] {
			continue
		}
		if newest == nil || info.ModTime().After(newest.ModTime()) {
			newest = info
		}
		old = append(old, filepath.Join(h.Path(o.Dir), v.Name()))
	}
	if newest != nil {
		old = slices.DeleteFunc(old, func(dir string) bool { return filepath.Base(dir) == newest.Name() })
	}
	if former := path.Join(templates.BinDir, path.Base(o.Dir)); !used[former] && isFile(h.Path(former)) {
		old = append(old, h.Path(former))
	}
	return old, err
}

// usedVersions returns the directories of the versions to which programs are linked, and the
// file in templates.BinDir to which earlier versions of muster have linked them.
func usedVersions(h *host.Host) (map[string]bool, error) {
	links, err := os.ReadDir(h.Path(templates.BinDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	used := make(map[string]bool)
	for _, l := range links {
		target, err := os.Readlink(filepath.Join(h.Path(templates.BinDir), l.Name()))
		switch {
		case err != nil: // it is no link
		case path.IsAbs(target):
			used[path.Dir(path.Dir(target))] = true
		default:
			used[path.Join(templates.BinDir, target)] = true
		}
	}
	return used, nil
}
