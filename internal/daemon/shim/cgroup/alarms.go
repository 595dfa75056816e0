// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"encoding/binary"
	"io/fs"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// fileEvents are the alarms of cgroup v2: inotify reports changes of files with
// counters. An alarm is a watch descriptor (inotify(7)).
type fileEvents struct {
	file *os.File
	conn syscall.RawConn
	buf  [64 * unix.SizeofInotifyEvent]byte
}

func newFileEvents() (alarms, error) {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return nil, os.NewSyscallError("inotify_init1", err)
	}
	// The Go runtime's poller waits for it, so no thread is blocked.
	f := os.NewFile(uintptr(fd), "inotify")
	conn, err := f.SyscallConn()
	return &fileEvents{file: f, conn: conn}, err
}

func (e *fileEvents) add(g Group) (watch int, err error) {
	name := g.top() + "/memory.events"
	closed := e.conn.Control(func(fd uintptr) {
		watch, err = unix.InotifyAddWatch(int(fd), name, unix.IN_MODIFY)
	})
	if closed != nil {
		return 0, closed
	}
	if err != nil {
		return 0, &fs.PathError{Op: "watch", Path: name, Err: err}
	}
	return watch, nil
}

func (e *fileEvents) remove(watch int) {
	_ = e.conn.Control(func(fd uintptr) { // if it is closed, the watch has been removed
		_, _ = unix.InotifyRmWatch(int(fd), uint32(watch)) // the file may have been deleted
	})
}

func (e *fileEvents) next() ([]int, error) {
	n, err := e.file.Read(e.buf[:])
	if err != nil {
		return nil, err
	}
	var watches []int
	for b := e.buf[:n]; len(b) >= unix.SizeofInotifyEvent; {
		// -1 if events were lost.
		watches = append(watches, int(int32(binary.NativeEndian.Uint32(b))))
		name := binary.NativeEndian.Uint32(b[12:]) // its length; the events of files have none
		b = b[unix.SizeofInotifyEvent+name:]
	}
	return watches, nil
}

func (e *fileEvents) close() error { return e.file.Close() }

func (e *fileEvents) early() bool { return false }

// notices are the alarms of cgroup v1
// (Documentation/admin-guide/cgroup-v1/memory.rst, "OOM Control"). An alarm is an
// eventfd; one epoll descriptor waits for all.
type notices struct {
	file   *os.File
	conn   syscall.RawConn
	events [64]unix.EpollEvent
}

func newNotices() (alarms, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	// The Go runtime's poller only accepts non-blocking descriptors.
	if err := unix.SetNonblock(fd, true); err != nil {
		unix.Close(fd)
		return nil, os.NewSyscallError("fcntl", err)
	}
	f := os.NewFile(uintptr(fd), "epoll")
	conn, err := f.SyscallConn()
	return &notices{file: f, conn: conn}, err
}

func (e *notices) add(g Group) (int, error) {
	dir, err := g.dir("memory")
	if err != nil {
		return 0, err
	}
	event, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return 0, os.NewSyscallError("eventfd", err)
	}
	if err := e.register(dir, event); err != nil {
		unix.Close(event)
		return 0, err
	}
	return event, nil
}

func (e *notices) register(dir string, event int) error {
	about, err := os.Open(dir + "/memory.oom_control")
	if err != nil {
		return err
	}
	defer about.Close()
	names := strconv.Itoa(event) + " " + strconv.Itoa(int(about.Fd()))
	if err := writeFile(dir+"/cgroup.event_control", names); err != nil {
		return err
	}
	closed := e.conn.Control(func(fd uintptr) {
		// Edge-triggered, so that the eventfd need not be read: its number may
		// belong to another file when an event arrives.
		ev := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET, Fd: int32(event)}
		err = unix.EpollCtl(int(fd), unix.EPOLL_CTL_ADD, event, &ev)
	})
	if closed != nil {
		return closed
	}
	return os.NewSyscallError("epoll_ctl", err)
}

func (e *notices) remove(event int) { unix.Close(event) }

func (e *notices) next() (events []int, err error) {
	closed := e.conn.Read(func(fd uintptr) bool {
		var n int
		n, err = unix.EpollWait(int(fd), e.events[:], 0)
		for _, ev := range e.events[:max(n, 0)] {
			events = append(events, int(ev.Fd))
		}
		return n != 0
	})
	if closed != nil {
		return nil, closed
	}
	return events, os.NewSyscallError("epoll_wait", err)
}

func (e *notices) close() error { return e.file.Close() }

// early: the notice is sent before the kernel selects a process to kill.
func (e *notices) early() bool { return true }
