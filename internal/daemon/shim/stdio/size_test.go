// SPDX-License-Identifier: Apache-2.0

package stdio

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// output is a process's pipe and containerd's fifo, with all four ends.
type output struct {
	process, from, to, reader *os.File
}

func newOutput(t *testing.T) output {
	t.Helper()
	t.Parallel()
	var o output
	var err error
	o.process, o.from, err = pipe(false, os.Getuid(), os.Getgid())
	ok(t, err)
	path := filepath.Join(t.TempDir(), "fifo")
	ok(t, unix.Mkfifo(path, 0o600))
	o.to, err = os.OpenFile(path, os.O_RDWR|unix.O_NONBLOCK, 0)
	ok(t, err)
	o.reader, err = os.Open(path)
	ok(t, err)
	t.Cleanup(func() { CloseAll([]*os.File{o.process, o.from, o.to, o.reader}) })
	return o
}

func (o output) copy(t *testing.T) *Streams {
	t.Helper()
	s := Copy(Files{stdoutPipe: o.from, stdoutSink: o.to}, func([]string, Files) {})
	t.Cleanup(s.Close)
	return s
}

// fill makes both pipes large and full, as after a burst that the reader has not
// taken. It returns their content.
func (o output) fill(t *testing.T) []byte {
	t.Helper()
	size := busyPages * os.Getpagesize()
	data := random(2 * size)
	for i, f := range []*os.File{o.to, o.process} {
		ok(t, resize(f, usualPages, busyPages))
		_, err := f.Write(data[i*size:][:size])
		ok(t, err)
	}
	return data
}

func (o output) has(pages int) bool {
	return capacity(o.from) == pages && capacity(o.to) == pages
}

func within(t *testing.T, what string, is func() bool) {
	t.Helper()
	end := time.Now().Add(20 * time.Second)
	for !is() {
		if time.Now().After(end) {
			t.Fatal("not within 20s: ", what)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// expect reads data from the fifo.
func (o output) expect(t *testing.T, data []byte) {
	t.Helper()
	got := make([]byte, len(data))
	_, err := io.ReadFull(o.reader, got)
	ok(t, err)
	if !bytes.Equal(got, data) {
		t.Fatal("the output differs from what was written")
	}
}

func random(size int) []byte {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(data) //nolint:errcheck // it never fails
	return data
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestPipesAreLargeOnlyWhileBusy(t *testing.T) {
	o := newOutput(t)
	o.copy(t)
	data := random(busyBytes + busyBytes/2)
	burst := func() bool {
		written := make(chan error, 1)
		go func() {
			_, err := o.process.Write(data)
			written <- err
		}()
		o.expect(t, data)
		ok(t, <-written)
		return o.has(busyPages)
	}
	for range 2 {
		within(t, "the pipes grow", burst)
		within(t, "the pipes shrink", func() bool { return o.has(usualPages) })
	}
}

func TestSlowOutputKeepsItsSize(t *testing.T) {
	o := newOutput(t)
	s := newSizer(o.to, o.from)
	s.since = s.since.Add(-busyPeriod)
	s.count(busyBytes)
	if !o.has(usualPages) {
		t.Error("the pipes have grown")
	}
}

func TestOnlyBusyOutputPauses(t *testing.T) {
	o := newOutput(t)
	s := newSizer(o.to, o.from)
	if s.gathers(1) {
		t.Error("a new output pauses")
	}
	within(t, "a busy output pauses", func() bool {
		s.count(busyBytes)
		return s.gathers(1)
	})
	if s.gathers(maxSplice) {
		t.Error("an output pauses although its pipe was full")
	}
	s.since = s.since.Add(-busyPeriod)
	if s.gathers(1) {
		t.Error("an output pauses after its burst")
	}
}

func TestSizeThatTheProcessSetIsKept(t *testing.T) {
	o := newOutput(t)
	const own = 2 * usualPages
	ok(t, resize(o.process, usualPages, own))
	s := newSizer(o.to, o.from)
	if s.grow() {
		t.Error("the pipe counts as large")
	}
	within(t, "the fifo shrinks", func() bool { return capacity(o.to) == usualPages })
	if got := capacity(o.from); got != own {
		t.Errorf("the pipe has %d pages, want %d", got, own)
	}
}

// A new worker finds large pipes, which are full because containerd is away.
func TestFullPipesShrinkWhenTheyAreRead(t *testing.T) {
	o := newOutput(t)
	data := o.fill(t)
	o.copy(t)
	time.Sleep(busyPeriod + busyPeriod/2) // the first attempt to shrink has to fail, which nothing shows
	o.expect(t, data)
	within(t, "the pipes shrink", func() bool { return o.has(usualPages) })
}

// Delete closes the process's pipe even if the reader is behind.
func TestLargePipeDrainsWithoutTheReader(t *testing.T) {
	o := newOutput(t)
	data := o.fill(t)
	s := o.copy(t)
	ok(t, o.process.Close())
	s.ProcessEnded()
	within(t, "the fifo has all output", func() bool { return unread(o.reader) == len(data) })
	o.expect(t, data)
}
