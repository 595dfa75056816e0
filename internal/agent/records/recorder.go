// SPDX-License-Identifier: Apache-2.0

package records

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/text/mask"
	"github.com/muster-project/muster/plan/history"
)

// Recorder writes the records of one session. It keeps a record in memory until a step changes the host. The zero
// value is ready for use.
type Recorder struct {
	mu      sync.Mutex
	current *record
}

// record is that of one run.
type record struct {
	host *host.Host
	run  history.Run

	mu      sync.Mutex
	file    file   // has no number as long as it does not exist
	pending []byte // lines that are not written yet
	changed bool
	order   int // of the last step.Inverse
}

// of returns the record of a run. The host has its file already if it was rebooted by the run.
func (r *Recorder) of(h *host.Host, run history.Run) (*record, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.current != nil && r.current.run.ID == run.ID {
		return r.current, nil
	}
	if !history.IsID(run.ID) {
		return nil, fmt.Errorf("%q is not the ID of a run", run.ID)
	}
	all, err := files(h)
	if err != nil {
		return nil, err
	}
	r.current = &record{host: h, run: run}
	if i := slices.IndexFunc(all, func(f file) bool { return f.run == run.ID }); i >= 0 {
		r.current.file, r.current.changed = all[i], true
	}
	return r.current, r.current.add(line{Run: &run})
}

// Task records one task. The methods of a nil Task do nothing.
type Task struct {
	record *record
	id     history.TaskID
	units  step.List // of the task, whose inverses are not saved yet
	zero   time.Time // when the run began, by this host's monotonic clock
}

// Begin records the start of a task.
func (r *Recorder) Begin(h *host.Host, run history.Run, t history.Task, steps step.List) (*Task, error) {
	record, err := r.of(h, run)
	if err != nil {
		return nil, err
	}
	record.mu.Lock()
	defer record.mu.Unlock()
	t.Begin, t.Unfinished = rounded(t.Begin), true
	task := &Task{record, t.ID, unitsOf(steps), time.Now().Add(-time.Duration(t.Begin * float64(time.Second)))}
	return task, record.add(line{Task: &t, At: t.Begin})
}

func (t *Task) now() float64 { return rounded(time.Since(t.zero).Seconds()) }

// rounded returns seconds that are exact to the millisecond.
func rounded(seconds float64) float64 { return math.Round(seconds*1000) / 1000 }

// Describe returns the text of a step for a record.
func Describe(s step.Step) string {
	if c, is := s.(step.Confidential); is {
		return c.Redacted()
	}
	return s.String()
}

// Change records that a step is about to be executed, and returns when the means to undo it are on disk.
func (t *Task) Change(ctx context.Context, h *host.Host, s step.Step) error {
	if t == nil {
		return nil
	}
	err := t.record.change(line{Change: Describe(s), Of: t.id, At: t.now()})
	if err == nil {
		err = t.keepInverses(ctx, h, s)
	}
	if step.Repairs.Of(s) || len(t.record.run.Undoes) > 0 {
		return nil // these need no inverse, and may be what frees a full disk
	}
	return err
}

func (r *record) change(l line) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.add(l); err != nil {
		return err
	}
	if r.changed {
		return r.write(false)
	}
	// A record of a change without this directory means that the inverses were deleted.
	if err := atomicfile.MkdirAll(r.host.Path(inverseDir(r.run.ID)), 0o700); err != nil {
		return r.explain(err)
	}
	if err := r.write(true); err != nil {
		return err
	}
	if r.changed = true; len(r.run.Undoes) > 0 {
		return nil
	}
	return r.dropInverses()
}

// End records the end of the task, with the text of its error, or "".
func (t *Task) End(cause string) {
	if t == nil {
		return
	}
	cause = mask.Text(cause)
	cause = strings.ToValidUTF8(cause[:min(len(cause), maxText)], "")
	r := t.record
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.add(line{Task: &history.Task{ID: t.id, Error: cause}, At: t.now()}) == nil && r.changed {
		_ = r.write(false) // the lines stay pending, and Recorder.End returns the error
	}
}

// End records the outcome of a run. If the run has not changed the host, a record is written only with keep, or if
// the run has succeeded and the one before has not, which it then has completed. A host without a journal gets
// none: it was reset, or never changed.
func (r *Recorder) End(h *host.Host, run history.Run, keep bool) error {
	record, err := r.of(h, run)
	if err != nil {
		return err
	}
	record.mu.Lock()
	defer record.mu.Unlock()
	if !installed(h) {
		return nil
	}
	if !record.changed && !keep {
		if open, err := lastIsOpen(h); err != nil || !open || run.Outcome != history.Succeeded {
			return err
		}
	}
	if err := record.add(line{Run: &run}); err != nil {
		return err
	}
	if err := record.write(true); err != nil || run.Outcome != history.Succeeded {
		return err
	}
	for _, undone := range run.Undoes {
		if history.IsID(undone) {
			err = errors.Join(err, os.RemoveAll(h.Path(inverseDir(undone))))
		}
	}
	return errors.Join(err, record.dropSecrets())
}

func installed(h *host.Host) bool {
	_, err := os.Lstat(h.Path(step.JournalPath))
	return err == nil
}

// Complete reports whether Recorder.End would write nothing for a run that has changed nothing.
func Complete(h *host.Host) bool {
	open, err := lastIsOpen(h)
	return err == nil && !open
}

// lastIsOpen reports whether the host's last run has not succeeded.
func lastIsOpen(h *host.Host) (bool, error) {
	all, err := files(h)
	if err != nil || len(all) == 0 {
		return false, err
	}
	last, err := all[0].read(h)
	return err == nil && last.Outcome != history.Succeeded, err
}

// add appends a line to the pending ones. A record that is full takes only the run's outcome.
func (r *record) add(l line) error {
	if l.Run == nil && r.file.size+int64(len(r.pending)) >= maxRunBytes {
		return nil
	}
	text, err := json.Marshal(l)
	r.pending = append(append(r.pending, text...), '\n')
	return err
}

// write appends the pending lines to the file.
func (r *record) write(durable bool) error {
	if r.file.number == 0 {
		if err := r.create(); err != nil {
			return r.explain(err)
		}
	}
	f, err := os.OpenFile(r.host.Path(r.file.path()), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if errors.Is(err, os.ErrNotExist) && !installed(r.host) {
		return nil // a reset has deleted the records
	}
	if err != nil {
		return r.explain(err)
	}
	// The newline ends a line that an earlier write has left incomplete.
	n, err := f.Write(append([]byte{'\n'}, r.pending...))
	if r.file.size += int64(n); err == nil {
		r.pending = nil
	}
	if err == nil && durable {
		err = errors.Join(f.Sync(), atomicfile.SyncDir(r.host.Path(Dir)))
	}
	return r.explain(errors.Join(err, f.Close()))
}

func (r *record) explain(err error) error {
	return atomicfile.Explain(err, r.host.Path(Dir), Dir, int64(len(r.pending)))
}

// create chooses the name of the file, and deletes old ones.
func (r *record) create() error {
	all, err := files(r.host)
	if err != nil {
		return err
	}
	if err := errors.Join(prune(r.host, all), atomicfile.MkdirAll(r.host.Path(Dir), 0o700)); err != nil {
		return err
	}
	r.file = file{number: 1, run: r.run.ID}
	if len(all) > 0 {
		r.file.number = all[0].number + 1
	}
	return nil
}
