// SPDX-License-Identifier: Apache-2.0

package stdio

import (
	"errors"
	"math"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Capacities of a pipe, in pages.
const (
	usualPages = 16 // of a new pipe (pipe(7))
	busyPages  = 64
)

// An output is busy while it moves busyBytes within each busyPeriod.
const (
	busyBytes  = 4 << 20
	busyPeriod = time.Second
)

// sizer enlarges both pipes of an output while it is busy. With the usual
// capacity, the process, the shim and the reader wake each other for every few
// pages, and that takes more CPU time than the data does.
//
// The pipes shrink again because their capacity takes kernel memory, and counts
// towards root's fs.pipe-user-pages-soft, which also limits root in containers.
type sizer struct {
	to, from *os.File
	moved    int64 // bytes after since
	since    time.Time
	large    bool        // both pipes were large at since
	shrink   *time.Timer // nil until the pipes have grown
}

// newSizer also takes over pipes that the previous worker has enlarged.
func newSizer(to, from *os.File) sizer {
	s := sizer{to: to, from: from, since: time.Now()}
	if capacity(to) == busyPages {
		s.shrinkLater()
	}
	return s
}

// count adds bytes that were moved.
func (s *sizer) count(n int64) {
	s.moved += n
	if s.moved < busyBytes {
		return
	}
	s.large = time.Since(s.since) < busyPeriod && s.grow()
	s.moved = 0
	s.since = time.Now()
}

// gatherFor is the pause after a small splice. The kernel may add its timer slack,
// which is 50 µs by default.
const gatherFor = 20 * time.Microsecond

// gathering lets one output pause at a time, because a pause occupies a thread.
var gathering sync.Mutex

// gather pauses after a small splice of a busy output. Otherwise each write of the
// process wakes the shim, however large the pipe is. time.Sleep would wait in the
// poller, which those writes wake too, and for up to a millisecond.
func (s *sizer) gather(n int64) {
	if !s.gathers(n) || !gathering.TryLock() {
		return
	}
	defer gathering.Unlock()
	pause := unix.NsecToTimespec(int64(gatherFor))
	unix.Nanosleep(&pause, nil) //nolint:errcheck // a signal only shortens it
}

func (s *sizer) gathers(n int64) bool {
	return s.large && n > 0 && n < maxSplice/2 && time.Since(s.since) < busyPeriod
}

// grow reports whether both pipes are large. It leaves a pipe alone whose size
// another program has set.
func (s *sizer) grow() bool {
	resize(s.to, usualPages, busyPages) //nolint:errcheck // checked by its capacity
	if capacity(s.to) != busyPages {
		return false
	}
	resize(s.from, usualPages, busyPages) //nolint:errcheck // the usual size works too
	s.shrinkLater()
	return capacity(s.from) >= busyPages
}

// shrinkLater restores the usual size after busyPeriod, unless it is called again.
// The kernel refuses with EBUSY while the content does not fit (fs/pipe.c,
// pipe_resize_ring). The timer ends when the pipes have shrunk or are closed.
func (s *sizer) shrinkLater() {
	if s.shrink == nil {
		s.shrink = newShrinkTimer(s.to, s.from)
	}
	s.shrink.Reset(busyPeriod)
}

// newShrinkTimer returns a timer that waits for its Reset.
func newShrinkTimer(to, from *os.File) *time.Timer {
	var timer *time.Timer
	timer = time.AfterFunc(math.MaxInt64, func() {
		err := resize(from, busyPages, usualPages)
		if err == nil {
			err = resize(to, busyPages, usualPages)
		}
		if errors.Is(err, unix.EBUSY) {
			timer.Reset(busyPeriod)
		}
	})
	return timer
}

// makeRoom lets the destination take all that a process has left in an enlarged
// pipe. Otherwise a slow reader would have more to read before Drain gives up.
func makeRoom(to, from *os.File) {
	if capacity(from) == busyPages {
		resize(to, busyPages, 2*busyPages) //nolint:errcheck // the reader still has the time of Drain
	}
}

// capacity returns the pages of a pipe, and 0 for any other, closed or nil file.
func capacity(f *os.File) int {
	size, err := fcntl(f, unix.F_GETPIPE_SZ, 0)
	if err != nil {
		return 0
	}
	return size / os.Getpagesize()
}

// resize changes the capacity of a pipe if it is the expected one.
func resize(f *os.File, expected, pages int) error {
	if capacity(f) != expected {
		return nil
	}
	_, err := fcntl(f, unix.F_SETPIPE_SZ, pages*os.Getpagesize())
	return err
}

func fcntl(f *os.File, command, arg int) (result int, err error) {
	raw, err := f.SyscallConn()
	if err != nil {
		return 0, err
	}
	controlErr := raw.Control(func(fd uintptr) { result, err = unix.FcntlInt(fd, command, arg) })
	return result, errors.Join(controlErr, err)
}
