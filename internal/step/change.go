// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"unicode/utf8"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/templates"
)

// TargetKind is the kind of a Target.
type TargetKind string

// Kinds of targets.
const (
	TargetFile      TargetKind = "file" // or link
	TargetDirectory TargetKind = "directory"
	TargetSysctl    TargetKind = "sysctl"
	TargetUnit      TargetKind = "unit"   // or several, see Together
	TargetObject    TargetKind = "object" // the path in the API and, after a space, which part of it
)

// Target is a part of a host, or of the API, that a step changes.
type Target struct {
	Kind TargetKind `json:"Kind"`
	Name string     `json:"Name"`
}

func (t Target) String() string { return string(t.Kind) + " " + t.Name }

// Change is what a step is about to do to one target.
type Change struct {
	Target
	back Step // restores its present state
	// forth is done when the step is; nil if that state is not known.
	forth Step
	// before and after are its content as text, with secrets. They are empty if it does not exist.
	before, after string
}

// NewChange returns the change of a target from the state of back to that of forth, with both as text.
func NewChange(t Target, back, forth Step, before, after string) Change {
	return Change{t, back, forth, before, after}
}

// errNoInverse reports that the state which a step overwrites cannot be expressed as steps.
var errNoInverse = errors.New("the current state cannot be saved")

// invertible is a step whose changes can be shown and undone.
type invertible interface {
	Changes(ctx context.Context, h *host.Host) ([]Change, error)
}

// changes returns what Do would change, target by target. It changes nothing.
func changes(ctx context.Context, h *host.Host, s Step) ([]Change, error) {
	if s, is := s.(invertible); is {
		return s.Changes(ctx, h)
	}
	return nil, errNoInverse
}

// maxKept is the size in bytes of the largest file whose content is kept or compared.
const maxKept = 1 << 20

// inventoryCopies are kept at any size: the inventory has limits of its own.
var inventoryCopies = []string{templates.InventoryPath, templates.InventoryFilesPath, workerpool.RevisionPath}

// FileChanges returns the change of a path by forth, and the directories that are created for it.
func FileChanges(ctx context.Context, h *host.Host, name string, forth Step) ([]Change, error) {
	if forth != nil {
		if done, err := forth.Done(ctx, h); err != nil || done {
			return nil, err
		}
	}
	wanted, _ := forth.(File)
	back, err := present(h, name, wanted.Owner)
	if err != nil {
		return nil, err
	}
	old, _ := back.(File)
	return append(missingDirs(h, path.Dir(name)), Change{Target{TargetFile, name}, back, forth, old.Data, wanted.Data}), nil
}

// present returns the step that creates a path as it is now. Its owner has to be root or the given one.
func present(h *host.Host, name, owner string) (Step, error) {
	info, err := os.Lstat(h.Path(name))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Absent{Path: name}, nil
	case err != nil:
		return nil, err
	case info.Mode()&fs.ModeSymlink != 0:
		target, err := os.Readlink(h.Path(name))
		return Link{Path: name, Target: target}, err
	case !info.Mode().IsRegular() || info.Size() > maxKept && !slices.Contains(inventoryCopies, name) || info.Mode() != info.Mode().Perm():
		return nil, errNoInverse
	}
	data, err := os.ReadFile(h.Path(name))
	if err != nil {
		return nil, err
	}
	if !utf8.Valid(data) {
		return nil, errNoInverse
	}
	owner, err = ownerOf(h, name, info.Mode(), owner)
	return File{Path: name, Mode: info.Mode(), Owner: owner, Data: string(data)}, err
}

// ownerOf returns the owner of a path, if that is the likely one or root.
func ownerOf(h *host.Host, name string, mode fs.FileMode, likely string) (string, error) {
	for _, owner := range []string{likely, ""} {
		if is, err := h.HasAttributes(name, mode, owner); is || err != nil {
			return owner, err
		}
	}
	return "", errNoInverse
}

// missingDirs returns the creation of a directory and of its parents, as far as they do not exist.
func missingDirs(h *host.Host, dir string) []Change {
	var all []Change
	for ; dir != "/"; dir = path.Dir(dir) {
		if _, err := os.Lstat(h.Path(dir)); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		all = append(all, Change{Target: Target{TargetDirectory, dir}, back: Absent{Path: dir}})
	}
	return all
}

// AllChanges returns what some steps would change, in their order.
func AllChanges(ctx context.Context, h *host.Host, steps List) ([]Change, error) {
	var all []Change
	for _, s := range steps {
		some, err := changes(ctx, h, s)
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}

// Checksum returns the SHA-256 of a text, in hex.
func Checksum(format string, args ...any) string {
	sum := sha256.Sum256(fmt.Appendf(nil, format, args...))
	return hex.EncodeToString(sum[:])
}
