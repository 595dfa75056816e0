// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/system/sysctl"
	"github.com/muster-project/muster/templates"
)

// replay undoes the journal, last entry first. It starts no units: their files must be
// restored before.
func (a *Agent) replay(ctx context.Context, entries []Entry) error {
	for _, e := range slices.Backward(notReturned(entries)) {
		if e.Before == nil {
			continue
		}
		if err := a.restore(ctx, *e.Before); err != nil {
			return fmt.Errorf("restore %s %s: %w", e.Before.Kind, e.Before.Name, err)
		}
	}
	return nil
}

// installed returns the entries of the install, of which the first is that of muster's
// directory. Those before are of `muster check --fix`.
func installed(entries []Entry) []Entry {
	first := slices.IndexFunc(entries, func(e Entry) bool { return e.Before != nil && e.Before.Name == templates.ConfigDir })
	return entries[max(first, 0):]
}

// understood returns an error for an entry of a newer muster. A reset would skip it, and then delete the journal.
func (e Entry) understood() error {
	const next = "a newer muster has changed this host: use that version"
	kinds := []step.TouchKind{step.TouchPath, step.TouchMoved, step.TouchSysctl, step.TouchUser, step.TouchUnit}
	switch {
	case e.Format > 0:
		return fmt.Errorf("unknown format %d: %s", e.Format, next)
	case e.Before != nil && !slices.Contains(kinds, e.Before.Kind):
		return fmt.Errorf("unknown kind %q: %s", e.Before.Kind, next)
	}
	return nil
}

func (a *Agent) restore(ctx context.Context, b Before) error {
	switch b.Kind {
	case step.TouchPath:
		return a.restorePath(ctx, b)
	case step.TouchMoved:
		return a.moveBack(b)
	case step.TouchSysctl:
		if sysctl.Unused(b.Name, b.Value) {
			return nil // its counterpart has an entry
		}
		path := a.Host.Path(step.SysctlPath(b.Name))
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			return nil // its kernel module or device was removed
		}
		return os.WriteFile(path, []byte(b.Value), 0o644)
	case step.TouchUser:
		if !b.Existed {
			return hoststep.RemoveUser(ctx, a.Host, b.Name)
		}
	case step.TouchUnit:
		return nil // see startUnits
	}
	return nil
}

// release records that paths have their former state again.
func (j *Journal) release(paths []string) error {
	for _, name := range paths {
		dir, err := j.host.Real(filepath.Dir(name))
		if err == nil {
			err = j.noteReturned(filepath.Join(dir, filepath.Base(name)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// moveBack restores a file or directory that the install has moved aside. Earlier entries
// of its path are not undone again after that.
func (a *Agent) moveBack(b Before) error {
	if !b.Returned {
		if err := a.Journal.noteReturned(b.Name); err != nil {
			return fmt.Errorf("journal: %w", err)
		}
	}
	err := hoststep.Return(a.Host, b.Name)
	if errors.Is(err, hoststep.ErrTaken) {
		a.notef("%s was not restored from %s: another file has its path now", b.Name, hoststep.AsidePath(b.Name))
		return nil
	}
	return err
}

// startUnits starts the units that ran before the install, in the order of the journal. It
// reports those that do not start, and continues.
func (a *Agent) startUnits(ctx context.Context, entries []Entry) error {
	for _, e := range entries {
		if e.Before == nil || e.Before.Kind != step.TouchUnit || !e.Before.Active {
			continue
		}
		if err := a.Host.Units.Restart(ctx, e.Before.Name); ctx.Err() != nil {
			return context.Cause(ctx)
		} else if err != nil {
			a.notef("%s ran before the install and does not start now: %v", e.Before.Name, err)
		}
	}
	return nil
}

// restorePath restores a file, link or directory. It can be repeated: the saved file is
// kept until the end of the reset, as an install may follow an interrupted reset.
func (a *Agent) restorePath(ctx context.Context, b Before) error {
	path := a.Host.Path(b.Name)
	if err := a.removeNew(ctx, a.Host.Path(host.Temporary(b.Name)), false); err != nil {
		return err
	}
	if !b.Existed {
		return a.removeNew(ctx, path, b.Whole)
	}
	// A parent that was no directory is restored later, as its entry is an earlier one.
	if info, err := os.Stat(filepath.Dir(path)); err != nil || !info.IsDir() {
		if err := restoreDir(filepath.Dir(path)); err != nil {
			return err
		}
	}
	switch {
	case b.Mode&fs.ModeSymlink != 0:
		return a.restoreLink(ctx, path, b)
	case b.Mode.IsDir():
		if err := restoreDir(path); err != nil {
			return err
		}
		if b.Whole && b.Holds != nil {
			if err := a.removed.empty(ctx, path, b.Holds); err != nil {
				return err
			}
		}
	default:
		saved := filepath.Join(StateDir, "before", b.Saved)
		if _, err := os.Lstat(a.Host.Path(saved)); errors.Is(err, fs.ErrNotExist) {
			a.notef("%s existed before the install and cannot be restored: its copy %s is missing", b.Name, saved)
			return a.removeNew(ctx, path, false)
		}
		if err := a.restoreFile(ctx, a.Host.Path(saved), path); err != nil {
			return err
		}
	}
	// In this order: chown(2) clears the setuid bit.
	err := errors.Join(os.Lchown(path, b.UID, b.GID), os.Chmod(path, b.Mode))
	if err != nil || !b.Mode.IsRegular() {
		return err
	}
	return atomicfile.SyncDir(path) // fsync of a file writes its owner and mode, too
}

func (a *Agent) restoreLink(ctx context.Context, path string, b Before) error {
	if target, err := os.Readlink(path); err != nil || target != b.Target {
		// A directory of this name was created after the install, with all its content.
		if err := a.removed.remove(ctx, path); err != nil {
			return err
		}
		if err := os.Symlink(b.Target, path); err != nil {
			return err
		}
	}
	return os.Lchown(path, b.UID, b.GID)
}

func restoreDir(path string) error {
	info, err := os.Lstat(path)
	if err == nil && !info.IsDir() {
		err = os.Remove(path)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.MkdirAll(path, 0o700)
}

// restoreFile links the saved file to its old path, and keeps the saved one.
func (a *Agent) restoreFile(ctx context.Context, saved, path string) error {
	if info, err := os.Lstat(path); err == nil && info.IsDir() {
		if err := a.removed.remove(ctx, path); err != nil {
			return err
		}
	}
	tmp := path + ".muster-old"
	if err := os.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	err := os.Link(saved, tmp)
	if errors.Is(err, syscall.EXDEV) {
		err = copyFile(saved, tmp)
	}
	if err != nil {
		return err
	}
	// rename(2) does nothing, and leaves tmp, if both are the same file already.
	defer os.Remove(tmp)
	// On disk before the saved file is deleted, which may be on another disk.
	return atomicfile.Rename(tmp, path)
}

// removeNew removes a path that did not exist before the install. A directory is removed
// with its content if the cluster owns it entirely. Otherwise it is removed only if it is
// empty, as other programs may have files in it.
func (a *Agent) removeNew(ctx context.Context, path string, whole bool) error {
	if whole {
		a.noteMoved(path)
		return a.removed.remove(ctx, path)
	}
	err := os.Remove(path)
	for _, stays := range []error{fs.ErrNotExist, syscall.ENOTEMPTY, syscall.ENOTDIR, syscall.EBUSY} {
		if errors.Is(err, stays) {
			return nil
		}
	}
	return err
}

// noteMoved reports data that was moved since the install and replaced by a
// symbolic link. The link's target may hold other files, so it is not deleted.
func (a *Agent) noteMoved(path string) {
	if _, err := os.Readlink(path); err != nil {
		return // no link, which is the usual case
	}
	real, err := filepath.EvalSymlinks(path)
	if err != nil || isEmpty(real) {
		return
	}
	a.notef("%s is left as it is, with the cluster's data: since the install %s was a link to it", a.hostPath(real), a.hostPath(path))
}
