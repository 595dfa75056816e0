// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/muster-project/muster/internal/agent/compact"
	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

// StateDir is muster's own directory on a host. It has the journal, the files that the
// install has replaced, and stamps of imported images.
const StateDir = "/var/lib/muster"

// Journal records, before a step runs, the state of everything that the step may
// overwrite. It keeps the first state of each file, unit or setting: the one from before
// muster, which a reset restores.
type Journal struct {
	host *host.Host

	mu       sync.Mutex
	file     *os.File
	known    map[touchKey]Before
	unsynced bool // an entry of known may not be on disk yet
}

// touchKey identifies what a step.Touch names.
type touchKey struct {
	kind step.TouchKind
	name string
}

func keyOf(t step.Touch) touchKey { return touchKey{t.Kind, t.Name} }

// Entry is one line of the journal.
type Entry struct {
	// Format is increased, from 0, for an entry that older programs would undo wrongly.
	Format int       `json:"Format,omitempty"`
	Time   time.Time `json:"Time"`
	step.Ref
	Before *Before `json:"Before,omitempty"` // nil: the step was done
}

// Before is the former state of one file, unit, user or setting.
type Before struct {
	step.Touch
	Existed bool        `json:"Existed"`
	Mode    fs.FileMode `json:"Mode,omitempty"`
	UID     int         `json:"UID,omitempty"`
	GID     int         `json:"GID,omitempty"`
	Target  string      `json:"Target,omitempty"`  // of a link
	Saved   string      `json:"Saved,omitempty"`   // name below StateDir/before
	Value   string      `json:"Value,omitempty"`   // of a sysctl
	Enabled bool        `json:"Enabled,omitempty"` // of a unit
	Active  bool        `json:"Active,omitempty"`
	// Returned marks the entry that a reset writes before it restores a path that
	// was moved aside: earlier entries of the path, and of paths below it, are undone.
	Returned bool `json:"Returned,omitempty"`
	// Holds lists what a directory held before the cluster owned it, as paths below it.
	// A path that ends in a slash stands for everything in that directory. Holds is nil
	// if the directory was not read.
	Holds []string `json:"Holds,omitzero"`
}

func journalPath(h *host.Host) string { return h.Path(step.JournalPath) }

// OpenJournal reads the host's journal. It creates no file: the first entry does.
func OpenJournal(h *host.Host) (*Journal, error) {
	j := &Journal{host: h}
	return j, j.reload()
}

// reload reads the journal again, as another session may have written to it before this
// one had the host's lock.
func (j *Journal) reload() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	entries, err := ReadJournal(j.host)
	if err := errors.Join(err, j.close()); err != nil { // that session may have replaced the file
		return err
	}
	j.known = make(map[touchKey]Before)
	for _, e := range notReturned(entries) {
		if e.Before != nil && !e.Before.Returned {
			j.known[keyOf(e.Before.Touch)] = *e.Before
		}
	}
	return nil
}

// notReturned leaves out the entries of paths whose original an interrupted reset has
// moved back. The original has the path of the cluster's file again, so undoing these
// entries once more would delete it.
func notReturned(entries []Entry) []Entry {
	var all []Entry
	for _, e := range entries {
		if e.Before != nil && e.Before.Returned {
			all = slices.DeleteFunc(all, func(old Entry) bool { return old.Before != nil && old.Before.within(e.Before.Name) })
		}
		all = append(all, e)
	}
	return all
}

// within reports whether b is the state of path, or of a file below it.
func (b Before) within(path string) bool {
	return (b.Kind == step.TouchPath || b.Kind == step.TouchMoved) && (b.Name == path || strings.HasPrefix(b.Name, path+"/"))
}

// noteReturned records that the file moved aside from path is about to be moved back.
func (j *Journal) noteReturned(path string) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	note := Before{Touch: step.Touch{Kind: step.TouchMoved, Name: path}, Existed: true, Returned: true}
	if err := j.append(Entry{Time: j.host.Now(), Ref: step.Ref{Step: "reset"}, Before: &note}); err != nil {
		return err
	}
	maps.DeleteFunc(j.known, func(_ touchKey, b Before) bool { return b.within(path) })
	return j.file.Sync()
}

// ReadJournal returns all entries, oldest first. It drops an incomplete last line, which
// a crash leaves: the step of that line had not begun.
func ReadJournal(h *host.Host) ([]Entry, error) {
	f, err := os.Open(journalPath(h))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var entries []Entry
	lines := bufio.NewReader(f)
	for {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return entries, nil
		}
		if err != nil {
			return nil, err
		}
		var e Entry
		err = json.Unmarshal(line, &e)
		// Earlier versions appended to a line that was incomplete because of a full disk.
		if i := bytes.LastIndex(line, []byte(`{"Time":`)); err != nil && i > 0 {
			err = json.Unmarshal(line[i:], &e)
		}
		if err == nil {
			err = e.understood()
		}
		if err != nil {
			return nil, fmt.Errorf("%s: line %d: %w", journalPath(h), len(entries)+1, err)
		}
		entries = append(entries, e)
	}
}

// Intend records the state of what s is about to overwrite, and returns when it is on
// disk. Before the first step of an install it also saves a snapshot of the host and k.
func (j *Journal) Intend(ctx context.Context, h *host.Host, k Kernel, s step.Step) error {
	return j.note(ctx, h, k, step.RefOf(s), s.Touches())
}

// Claim records the directories that the cluster owns entirely from now on, for a step
// that had nothing to change in them.
func (j *Journal) Claim(ctx context.Context, h *host.Host, k Kernel, s step.Step) error {
	whole := wholeTouches(s)
	if len(whole) == 0 {
		return nil
	}
	return j.note(ctx, h, k, step.RefOf(s), whole)
}

func wholeTouches(s step.Step) []step.Touch {
	return slices.DeleteFunc(s.Touches(), func(t step.Touch) bool { return !t.Whole })
}

func (j *Journal) note(ctx context.Context, h *host.Host, k Kernel, by step.Ref, touches []step.Touch) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	touches, err := j.realPaths(touches)
	if err != nil {
		return err
	}
	if len(j.known) == 0 {
		if err := keepSnapshot(ctx, h, k); err != nil {
			return err
		}
	}
	for _, t := range j.missingParents(touches) {
		before, err := j.changesSince(ctx, h, t)
		if err != nil {
			return fmt.Errorf("record the state of %s %s: %w", t.Kind, t.Name, err)
		}
		if before == nil {
			continue
		}
		if err := j.append(Entry{Time: h.Now(), Ref: by, Before: before}); err != nil {
			return err
		}
		j.known[keyOf(t)] = *before
		j.unsynced = true
	}
	if !j.unsynced {
		return nil
	}
	if err := j.open(); err != nil {
		return err
	}
	err = j.file.Sync()
	j.unsynced = err != nil
	return err
}

// realPaths resolves the symbolic links in each path, so that a file has one entry, which
// stays correct if a link above the file changes.
func (j *Journal) realPaths(touches []step.Touch) ([]step.Touch, error) {
	all := make([]step.Touch, 0, len(touches))
	for _, t := range touches {
		if t.Kind != step.TouchPath && t.Kind != step.TouchMoved {
			all = append(all, t)
			continue
		}
		dir, err := j.host.Real(filepath.Dir(t.Name))
		if err != nil {
			return nil, err
		}
		t.Name = filepath.Join(dir, filepath.Base(t.Name))
		if t.Whole || t.Follow {
			if t.Name, err = j.host.Real(t.Name); err != nil {
				return nil, err
			}
		}
		if _, known := j.known[keyOf(t)]; t.Whole && !known {
			all = append(all, j.elsewhere(t.Name)...)
		}
		all = append(all, t)
	}
	return all, nil
}

// changesSince returns the entry to add for t, or nil if the journal has it. A directory
// that was first recorded as the parent of a file may later be owned entirely by the
// cluster, which is another entry.
func (j *Journal) changesSince(ctx context.Context, h *host.Host, t step.Touch) (*Before, error) {
	before, known := j.known[keyOf(t)]
	switch {
	case j.belowInherited(t):
		return nil, nil
	case !known && t.Inherited:
		return j.inherit(t)
	case !known:
		return j.capture(ctx, h, t)
	case t.Whole && !before.Whole && !before.Existed:
		before.Touch = t
		return &before, nil
	case t.Whole && !before.Whole && before.Mode.IsDir():
		var err error
		before.Touch = t
		before.Holds, err = j.foreignFiles(ctx, t.Name)
		return &before, err
	}
	return nil, nil
}

// missingParents adds, before each path, the parent directories that do not exist yet, so
// that a reset removes them.
func (j *Journal) missingParents(touches []step.Touch) []step.Touch {
	var all []step.Touch
	for _, t := range touches {
		if t.Kind == step.TouchPath {
			var parents []step.Touch
			for dir := filepath.Dir(t.Name); dir != "/"; dir = filepath.Dir(dir) {
				if _, err := os.Lstat(j.host.Path(dir)); err == nil {
					break
				}
				parents = append([]step.Touch{{Kind: step.TouchPath, Name: dir}}, parents...)
			}
			all = append(all, parents...)
		}
		all = append(all, t)
	}
	return all
}

// forget closes the journal, whose file is about to be deleted. A later step creates a
// new one.
func (j *Journal) forget() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	clear(j.known)
	return j.close()
}

func (j *Journal) close() error {
	if j.file == nil {
		return nil
	}
	err := j.file.Close()
	j.file = nil
	return err
}

// Did records that s was executed.
func (j *Journal) Did(s step.Step) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.append(Entry{Time: j.host.Now(), Ref: step.RefOf(s)})
}

// open opens the file if it is not open yet.
func (j *Journal) open() error {
	if j.file != nil {
		return nil
	}
	if err := atomicfile.MkdirAll(j.host.Path(StateDir), 0o700); err != nil {
		return err
	}
	_ = compact.Journal(journalPath(j.host), j.needsEnd) // a long journal works too, and the next step may free a full disk
	f, err := os.OpenFile(journalPath(j.host), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(dropCutLine(f), atomicfile.SyncDir(j.host.Path(StateDir))); err != nil {
		return errors.Join(err, f.Close())
	}
	j.file = f
	return nil
}

func (j *Journal) append(e Entry) error {
	if err := j.open(); err != nil {
		return err
	}
	line, err := json.Marshal(e)
	if err != nil {
		return err
	}
	_, err = j.file.Write(append(line, '\n'))
	if err != nil {
		// The file may end with a part of the line now. No other line may follow it:
		// open removes it.
		err = errors.Join(err, j.file.Close())
		j.file = nil
	}
	return atomicfile.Explain(err, j.host.Path(StateDir), StateDir, int64(len(line)))
}

// dropCutLine truncates the file after its last complete line.
func dropCutLine(f *os.File) error {
	data, err := io.ReadAll(f)
	if err != nil {
		return err
	}
	whole := int64(strings.LastIndexByte(string(data), '\n') + 1)
	if err := f.Truncate(whole); err != nil {
		return err
	}
	_, err = f.Seek(whole, io.SeekStart)
	return err
}

func (j *Journal) capture(ctx context.Context, h *host.Host, t step.Touch) (*Before, error) {
	b := &Before{Touch: t}
	switch t.Kind {
	case step.TouchPath:
		return b, j.capturePath(ctx, b)
	case step.TouchMoved:
		b.Existed = true
		// A file that has the backup name already is not what a reset should restore.
		return b, hoststep.AsideFree(h, t.Name)
	case step.TouchSysctl:
		value, err := os.ReadFile(h.Path(step.SysctlPath(t.Name)))
		if errors.Is(err, fs.ErrNotExist) {
			return nil, errors.New("the kernel does not have it: correct its name, or load its module")
		}
		b.Existed, b.Value = err == nil, strings.TrimSpace(string(value))
		return b, err
	case step.TouchUnit:
		state, err := h.Units.State(ctx, t.Name)
		b.Enabled, b.Active = state.Enabled, state.Active
		return b, err
	case step.TouchUser:
		_, known, err := h.User(t.Name)
		b.Existed = known
		return b, err
	}
	return nil, fmt.Errorf("no such kind %q", t.Kind)
}

func (j *Journal) capturePath(ctx context.Context, b *Before) error {
	info, err := os.Lstat(j.host.Path(b.Name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	b.setAttributes(info)
	switch {
	case info.Mode()&fs.ModeSymlink != 0:
		b.Target, err = os.Readlink(j.host.Path(b.Name))
		return err
	case info.IsDir() && b.Whole:
		b.Holds, err = j.foreignFiles(ctx, b.Name)
		return err
	case info.IsDir():
		return nil
	}
	return j.save(b)
}

// setAttributes records that the file exists, with its mode and owner.
func (b *Before) setAttributes(info fs.FileInfo) {
	st := info.Sys().(*syscall.Stat_t)
	b.Existed, b.Mode, b.UID, b.GID = true, info.Mode(), int(st.Uid), int(st.Gid)
}

// save gives the old file a second name, a hard link: steps replace files by rename,
// which leaves the old inode unchanged, so no data is copied. The link is on disk before
// the journal refers to it.
func (j *Journal) save(b *Before) error {
	dir := j.host.Path(StateDir + "/before")
	if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	b.Saved = url.PathEscape(b.Name) // one name for one path: /a/b_c is not /a_b/c
	saved := filepath.Join(dir, b.Saved)
	if err := os.Remove(saved); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	err := os.Link(j.host.Path(b.Name), saved)
	if errors.Is(err, syscall.EXDEV) {
		err = copyFile(j.host.Path(b.Name), saved)
	}
	if err != nil {
		return err
	}
	return atomicfile.SyncDir(dir)
}

func copyFile(from, to string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() { // reading a pipe may never end
		return fmt.Errorf("%s is not a regular file, and cannot be kept on another file system: move it away", from)
	}
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if _, err := io.Copy(out, in); err != nil {
		return errors.Join(err, out.Close())
	}
	return errors.Join(out.Sync(), out.Close())
}
