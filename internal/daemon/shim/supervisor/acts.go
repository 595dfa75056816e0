// SPDX-License-Identifier: Apache-2.0

package supervisor

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/protocol"
)

// act is an action on a process for a call.
type act struct {
	done chan struct{} // closed when err is set
	err  error
}

// Signal sends a signal, once for a call and process. A signal that a process can
// handle or ignore waits until the container's program runs.
func (s *Supervisor) Signal(m protocol.Signal) error {
	return s.once(m.Call, m.PID, func() error {
		if unix.Signal(m.Signal) != unix.SIGKILL {
			s.awaitBegun(m.PID)
		}
		return s.processes.signal(m.PID, unix.Signal(m.Signal))
	})
}

// ReleaseExecFifo opens runc's exec.fifo for reading, once for a call, and so
// starts the process that waits there. The error is ESRCH if the process has
// ended or was started before.
//
// The reader must stay until the process has written, or the write fails. A
// worker might end before that.
func (s *Supervisor) ReleaseExecFifo(m protocol.ExecFifo) error {
	return s.once(m.Call, m.PID, func() error { return s.releaseExecFifo(m) })
}

func (s *Supervisor) once(id uint64, pid uint32, do func() error) error {
	s.mu.Lock()
	c := s.calls[id]
	if c == nil || !s.config.Keep {
		s.mu.Unlock()
		return do()
	}
	if a := c.acts[pid]; a != nil {
		s.mu.Unlock()
		<-a.done
		return a.err
	}
	a := &act{done: make(chan struct{})}
	if c.acts == nil {
		c.acts = map[uint32]*act{}
	}
	c.acts[pid] = a
	s.mu.Unlock()
	a.err = do()
	close(a.done)
	return a.err
}

// execFifoPoll is the interval, in milliseconds, at which it is checked whether
// the awaited process still exists.
const execFifoPoll = 20

func (s *Supervisor) releaseExecFifo(m protocol.ExecFifo) error {
	before, _ := look(m.PID)
	fd, err := unix.Open(m.Path, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd) //nolint:errcheck // only read from
	for n := 0; n <= 0; {
		n, err = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, execFifoPoll)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
		if n <= 0 {
			if err := s.processes.signal(m.PID, 0); err != nil {
				return err
			}
		}
	}
	if n, err := unix.Read(fd, make([]byte, 1)); n < 1 || err != nil {
		return unix.ESRCH
	}
	os.Remove(m.Path)
	begun := make(chan struct{})
	s.mu.Lock()
	s.beginning[m.PID] = begun
	s.mu.Unlock()
	go func() {
		awaitProgram(m.PID, before)
		s.mu.Lock()
		delete(s.beginning, m.PID)
		s.mu.Unlock()
		close(begun)
	}()
	return nil
}

// awaitBegun waits for a process that was just released from its exec.fifo.
func (s *Supervisor) awaitBegun(pid uint32) {
	s.mu.Lock()
	begun := s.beginning[pid]
	s.mu.Unlock()
	if begun != nil {
		<-begun
	}
}

const (
	// execTime is the maximum wait for a released process to execute the
	// container's program: the runtime's hooks may run before.
	execTime = 50 * time.Millisecond
	// settleTime is the maximum wait for that program to sleep for the first
	// time.
	settleTime = 5 * time.Millisecond
)

// awaitProgram waits until the process has executed another program than before,
// and that program has slept: by then a shell has set its traps, and most others
// their signal handlers. Some clients stop a container right after starting it,
// and the first process of a PID namespace does not receive signals without a
// handler. With containerd's shim a program has the time in which `runc start`
// ends.
func awaitProgram(pid uint32, before string) {
	tick := time.NewTicker(100 * time.Microsecond)
	defer tick.Stop()
	end := time.Now().Add(execTime)
	for name, _ := look(pid); name == before && time.Now().Before(end); name, _ = look(pid) {
		<-tick.C
	}
	end = time.Now().Add(settleTime)
	for _, runs := look(pid); runs && time.Now().Before(end); _, runs = look(pid) {
		<-tick.C
	}
}

// look returns the name of a process's program, and whether the process runs at
// this moment (proc_pid_stat(5)). The name is empty if the process has ended.
func look(pid uint32) (program string, runs bool) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)) // the process may have ended
	_, rest, _ := strings.Cut(string(stat), "(")
	end := strings.LastIndex(rest, ") ")
	if end < 0 {
		return "", false
	}
	return rest[:end], strings.ContainsAny(rest[end+2:end+3], "RD")
}
