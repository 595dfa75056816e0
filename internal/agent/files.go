// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/units"
)

// watched are the trees that an install writes to, and how many levels of them a
// snapshot covers: deeper levels belong to other programs and may be very large. In
// living trees, whose files change all the time, a snapshot leaves out sizes.
var watched = []struct {
	root   string
	levels int
	living bool
}{
	{root: "/etc", levels: 10},
	{root: "/opt", levels: 1},
	{root: "/opt/cni", levels: 2},
	{root: "/usr/local", levels: 2},
	{root: "/usr/libexec", levels: 1},
	{root: "/var/lib", levels: 1, living: true},
	{root: "/var/log", levels: 1, living: true},
}

var ignored = []string{
	"/etc/mtab", "/opt/muster", "/var/lib/muster",
	// useradd keeps a backup of each file it edits, and its lock.
	"/etc/passwd-", "/etc/group-", "/etc/shadow-", "/etc/gshadow-", "/etc/subuid-", "/etc/subgid-", "/etc/.pwd.lock",
}

// fileLines returns names, modes and sizes. It reads no file: other programs may keep
// very large ones in these trees.
func fileLines(ctx context.Context, h *host.Host) ([]string, error) {
	mounts, err := mountPoints(h)
	if err != nil {
		return nil, err
	}
	l := lister{host: h, mounts: make(map[string]bool, len(mounts))}
	for _, m := range mounts {
		l.mounts[m] = true
	}
	for _, w := range watched {
		if err := l.list(ctx, w.root, w.levels, w.living); err != nil {
			return nil, err
		}
	}
	// Administrators create these before an install, as links or mount points.
	for _, dir := range units.DataDirs() {
		if err := l.list(ctx, dir, 1, true); err != nil {
			return nil, err
		}
	}
	slices.Sort(l.lines)
	return slices.Compact(l.lines), nil
}

// lister describes trees. It does not even stat what is mounted in them: that may be a
// network share whose server no longer answers.
type lister struct {
	host   *host.Host
	mounts map[string]bool
	lines  []string
}

// list describes a directory and the given number of levels below it. The directory may
// be a link or a mount point.
func (l *lister) list(ctx context.Context, name string, levels int, living bool) error {
	info, err := os.Lstat(l.host.Path(name))
	if err != nil {
		return ignoreGone(err)
	}
	if err := l.describe(name, info, living); err != nil {
		return err
	}
	real, err := l.host.Real(name)
	if err != nil {
		return err
	}
	return l.below(ctx, name, real, levels, living)
}

func (l *lister) below(ctx context.Context, name, real string, levels int, living bool) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	entries, err := os.ReadDir(l.host.Path(real))
	if err != nil {
		return ignoreGone(err)
	}
	for _, e := range entries {
		path, real := filepath.Join(name, e.Name()), filepath.Join(real, e.Name())
		if slices.Contains(ignored, path) || l.mounts[real] {
			continue
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := l.describe(path, info, living); err != nil {
			return err
		}
		if info.IsDir() && levels > 1 {
			if err := l.below(ctx, path, real, levels-1, living); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *lister) describe(name string, info fs.FileInfo, living bool) error {
	line := fmt.Sprintf("file %s %s", name, info.Mode())
	switch {
	case info.Mode()&fs.ModeSymlink != 0:
		target, err := os.Readlink(l.host.Path(name))
		if err != nil {
			return ignoreGone(err)
		}
		line = fmt.Sprintf("file %s -> %s", name, target)
	case info.Mode().IsRegular() && !living:
		line += fmt.Sprintf(" %d bytes", info.Size())
	}
	l.lines = append(l.lines, line)
	return nil
}

// ignoreGone ignores the error of a file that was deleted, or replaced by one of another
// type, while it was read. Reading a file of a deleted control group returns ENODEV.
func ignoreGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ENODEV) {
		return nil
	}
	return err
}

// Snapshots of earlier versions have checksums of files instead of sizes, and other
// levels of some trees.
var (
	oldFile   = regexp.MustCompile(`^file .* -\S{9,} [0-9a-f]{16}$`)
	content   = regexp.MustCompile(`^(file .* -\S{9,}) ([0-9a-f]{16}|[0-9]+ bytes)$`)
	otherwise = regexp.MustCompile(`^file /(opt|usr)/`)
)

// comparable reduces the lines of a snapshot to what all versions record.
func comparable(lines []string) []string {
	var all []string
	for _, line := range lines {
		if !otherwise.MatchString(line) {
			all = append(all, content.ReplaceAllString(line, "$1"))
		}
	}
	slices.Sort(all)
	return all
}
