// SPDX-License-Identifier: Apache-2.0

package records

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/plan/history"
)

// Dir has the records.
const Dir = "/var/lib/muster/history"

// Limits of the records of one host. Older runs are deleted when a new one is recorded.
const (
	maxRuns     = 100
	maxBytes    = 8 << 20 // of all earlier runs
	maxRunBytes = 4 << 20 // the install of 1,000 hosts writes 1.5 MB on a control plane
	maxText     = 1000    // bytes of an error
)

// line is one line of a record. It has one of Run, Task and Change.
type line struct {
	Run *history.Run `json:"run,omitempty"` // at its start, and again at its end
	// Task is written when the task begins, and with only its ID and its error when it ends.
	Task *history.Task `json:"task,omitempty"`
	// Change is a step of the task Of, and is written before the step is executed.
	Change string         `json:"change,omitempty"`
	Of     history.TaskID `json:"of,omitempty"`
	At     float64        `json:"at,omitempty"` // seconds since the run has begun
}

// file is the record of one run. Files are numbered, as clocks may be wrong.
type file struct {
	number int
	run    string
	size   int64
}

func (f file) path() string { return fmt.Sprintf("%s/%06d_%s", Dir, f.number, f.run) }

// files returns the records of a host, newest first.
func files(h *host.Host) ([]file, error) {
	entries, err := os.ReadDir(h.Path(Dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var all []file
	for _, e := range entries {
		prefix, run, _ := strings.Cut(e.Name(), "_")
		number, noNumber := strconv.Atoi(prefix)
		if info, deleted := e.Info(); noNumber == nil && deleted == nil && history.IsID(run) {
			all = append(all, file{number, run, info.Size()})
		}
	}
	slices.SortFunc(all, func(a, b file) int { return cmp.Compare(b.number, a.number) })
	return all, err
}

// prune deletes the oldest records, so that there is room for a new one.
func prune(h *host.Host, all []file) error {
	var size int64
	var errs []error
	for i, f := range all {
		if size += f.size; i >= maxRuns-1 || size > maxBytes {
			errs = append(errs, os.Remove(h.Path(f.path())))
		}
	}
	return errors.Join(errs...)
}

// Read returns the host's records, newest first: all, or that of the run with the given ID. Once the records
// have more than budget bytes, the older ones are returned without their tasks.
func Read(h *host.Host, id string, budget int) ([]history.Run, error) {
	all, err := files(h)
	if err != nil {
		return nil, err
	}
	var runs []history.Run
	for _, f := range all {
		if id != "" && f.run != id {
			continue
		}
		run, err := f.read(h)
		if err != nil {
			return nil, err
		}
		if budget -= int(f.size); budget < 0 {
			run.Tasks, run.Shortened = nil, true
		}
		if run.ID != "" {
			runs = append(runs, run)
		}
	}
	return runs, nil
}

// read returns a run without an ID if the file was deleted or lacks its first line. It skips lines that a
// crash or a full disk has left incomplete.
func (f file) read(h *host.Host) (history.Run, error) {
	text, err := os.ReadFile(h.Path(f.path()))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return history.Run{}, err
	}
	r := reader{index: make(map[history.TaskID]int)}
	for raw := range bytes.Lines(text) {
		var l line
		if json.Unmarshal(raw, &l) == nil {
			r.add(l)
		}
	}
	run := r.run
	run.Seconds, run.Changed, run.Tasks, run.Shortened = max(run.Seconds, r.last), r.changed, r.tasks, f.size >= maxRunBytes
	return run, nil
}

// reader collects the lines of a record.
type reader struct {
	run     history.Run
	tasks   []history.Task
	index   map[history.TaskID]int // in tasks
	changed int
	last    float64 // time of the latest line
}

func (r *reader) add(l line) {
	r.last = max(r.last, l.At)
	if l.Run != nil {
		r.run = *l.Run
		return
	}
	if l.Task != nil {
		l.Of = l.Task.ID
	}
	i, begun := r.index[l.Of]
	if !begun {
		if l.Task != nil && l.Task.Unfinished {
			r.index[l.Of], r.tasks = len(r.tasks), append(r.tasks, *l.Task)
		}
		return
	}
	t := &r.tasks[i]
	t.Seconds = rounded(l.At - t.Begin)
	if l.Task != nil { // its end, or its continuation after a reboot
		t.Unfinished, t.Error = l.Task.Unfinished, l.Task.Error
		return
	}
	t.Changes = append(t.Changes, l.Change)
	r.changed++
}
