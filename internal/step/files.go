// SPDX-License-Identifier: Apache-2.0

package step

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/text/mask"
)

// Files writes the files of the inventory. One that was removed from it gets its former state again.
type Files struct {
	All []File `json:",omitempty"`
}

var _ = Declare[Files]("files", Inverted)

// formerFiles has the step that restores each of them, by its path.
const formerFiles = "/var/lib/muster/files.json"

func (Files) String() string { return "files of the inventory" }

// Touches returns the files.
func (f Files) Touches() []Touch {
	var all []Touch
	for _, file := range f.All {
		all = append(all, file.Touches()...)
	}
	return all
}

func (f Files) Reviewed() Step {
	f.All = slices.Clone(f.All)
	for i, file := range f.All {
		if isPrivate(file) {
			f.All[i].Data = mask.Masked
		}
	}
	return f
}

// on returns the step with the modes that it gives the files on a host. Git, for one, does not keep a source private.
func (f Files) on(h *host.Host) Files {
	f.All = slices.Clone(f.All)
	for i, file := range f.All {
		info, err := os.Lstat(h.Path(file.Path))
		if file.DefaultMode && isPublic(file.Mode) && err == nil && info.Mode().IsRegular() && !isPublic(info.Mode()) {
			f.All[i].Mode = info.Mode().Perm()
		}
	}
	return f
}

// Describe names the files that programs of other users can read now, and no longer afterwards.
func (f Files) Describe(_ context.Context, h *host.Host) string {
	var text strings.Builder
	for _, warning := range f.closes(h) {
		text.WriteString(Remark(warning))
	}
	return text.String()
}

// closes returns a warning for each public file that becomes private because its source is.
func (f Files) closes(h *host.Host) []string {
	var warnings []string
	for _, file := range f.All {
		if info, err := os.Stat(h.Path(file.Path)); file.DefaultMode && file.Private && err == nil && isPublic(info.Mode()) {
			warnings = append(warnings, "only root will be able to read "+file.Path+", because its source is private. If other users need it, add `mode: 0644` to its entry")
		}
	}
	return warnings
}

func (f Files) Changes(ctx context.Context, h *host.Host) ([]Change, error) {
	f = f.on(h)
	former, err := readFormerFiles(h)
	if err != nil {
		return nil, err
	}
	all, err := AllChanges(ctx, h, f.steps(former))
	for i, c := range all {
		if isPrivate(c.back) || isPrivate(c.forth) {
			all[i].before, all[i].after = mask.Masked, mask.Masked
		}
	}
	note, errNote := FileChanges(ctx, h, formerFiles, nil)
	for _, c := range note {
		all = append(all, Change{Target: c.Target, back: c.back})
	}
	return all, errors.Join(err, errNote)
}

// UndoOn treats a private file as a password.
func (f Files) UndoOn(ctx context.Context, h *host.Host) Reason {
	all, _ := f.Changes(ctx, h) // Invert reports the error
	if slices.ContainsFunc(all, func(c Change) bool { _, existed := c.back.(File); return existed && c.before == mask.Masked }) {
		return ReasonKeys
	}
	return Inverted
}

// Released returns the paths that a step is about to restore for good, and that a reset has to leave alone.
func Released(h *host.Host, s Step) []string {
	f, is := s.(Files)
	if !is {
		return nil
	}
	former, _ := readFormerFiles(h) // Do reports the error
	return slices.DeleteFunc(slices.Sorted(maps.Keys(former)), f.has)
}

func isPrivate(s Step) bool {
	f, is := s.(File)
	return is && (f.Private || !isPublic(f.Mode))
}

func (f Files) has(name string) bool {
	return slices.ContainsFunc(f.All, func(file File) bool { return file.Path == name })
}

// steps returns those that restore what is no longer wanted, and those that write the files.
func (f Files) steps(former map[string]List) (steps List) {
	for _, name := range slices.Sorted(maps.Keys(former)) {
		if !f.has(name) {
			steps = append(steps, former[name]...)
		}
	}
	for _, file := range f.All {
		steps = append(steps, file)
	}
	return steps
}

// Done reports whether the host has these files, and none of an earlier inventory.
func (f Files) Done(ctx context.Context, h *host.Host) (bool, error) {
	former, err := readFormerFiles(h)
	if err != nil || len(former) != len(f.All) {
		return false, err
	}
	for _, file := range f.on(h).All {
		if done, err := file.Done(ctx, h); !done || former[file.Path] == nil {
			return false, err
		}
	}
	return true, nil
}

// Do saves the state of a path before it writes there, and forgets it once it is restored. If a program of the host
// refuses the new files, all get their previous content again.
func (f Files) Do(ctx context.Context, h *host.Host) error {
	ctx = context.WithoutCancel(ctx) // files that are written but not validated would count as done
	note, errNote := present(h, formerFiles, "")
	former, err := f.saveFormer(h)
	if err != nil {
		return err
	}
	steps := f.on(h).steps(former)
	changed := pendingFiles(ctx, h, steps, former)
	validations := validationsOf(ctx, h, changed)
	if err := writeAll(ctx, h, steps); err != nil {
		return err
	}
	if err := validate(ctx, h, validations); err != nil {
		var back List
		for _, c := range changed {
			back = append(back, c.back)
		}
		if errNote == nil {
			back = append(back, note)
		}
		return errors.Join(err, writeAll(ctx, h, back))
	}
	for _, s := range steps {
		NoteWritten(h, s)
	}
	maps.DeleteFunc(former, func(name string, _ List) bool { return !f.has(name) })
	return writeFormerFiles(h, former)
}

// pendingFiles returns the changes of the steps that are not done. A file whose present state cannot be saved, for
// example because it has got another owner, goes back to its state before the inventory had it.
func pendingFiles(ctx context.Context, h *host.Host, steps List, former map[string]List) []Change {
	var all []Change
	for _, s := range steps {
		if done, _ := s.Done(ctx, h); done { // writeAll reports the error
			continue
		}
		name := s.Touches()[0].Name
		back, err := present(h, name, "")
		if err != nil {
			back = former[name][0]
		}
		all = append(all, Change{Target: Target{TargetFile, name}, back: back, forth: s})
	}
	return all
}

func writeAll(ctx context.Context, h *host.Host, steps List) error {
	for _, s := range steps {
		done, err := s.Done(ctx, h)
		if err == nil && !done {
			relabel := Relabel(h, s)
			err = cmp.Or(s.Do(ctx, h), relabel(ctx))
		}
		if err != nil {
			return fmt.Errorf("%s: %w", s, err)
		}
	}
	return nil
}

func (f Files) saveFormer(h *host.Host) (map[string]List, error) {
	former, err := readFormerFiles(h)
	if err != nil {
		return nil, err
	}
	for _, file := range f.All {
		if former[file.Path] != nil {
			continue
		}
		back, err := present(h, file.Path, "")
		if err != nil {
			return nil, fmt.Errorf("replace %s: %w: only a text file of up to 1 MiB that root owns can be replaced: correct the path, or move that file away", file.Path, err)
		}
		former[file.Path] = List{back}
	}
	return former, writeFormerFiles(h, former)
}

func readFormerFiles(h *host.Host) (map[string]List, error) {
	former := make(map[string]List)
	text, err := ReadIfExists(h, formerFiles)
	if err = cmp.Or(err, json.Unmarshal([]byte(cmp.Or(text, "{}")), &former)); err != nil {
		return nil, fmt.Errorf("read %s: %w", formerFiles, err)
	}
	return former, nil
}

func writeFormerFiles(h *host.Host, former map[string]List) error {
	text, err := json.Marshal(former)
	if err != nil {
		return err
	}
	return h.WriteFile(formerFiles, 0o600, "", bytes.NewReader(text))
}

// ClearWay removes a file that may not be a link, before a link replaces it.
func ClearWay(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
