// SPDX-License-Identifier: Apache-2.0

package supervisor

import (
	"errors"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/protocol"
)

// processes is the parent of all processes: of the programs that it starts, and
// of the orphans that containers leave. Only it waits for them, so no process ID
// is reused while its lock is held.
type processes struct {
	mu       sync.Mutex
	number   uint64               // of the last exit
	children map[uint32]*child    // running processes that start started
	ended    map[uint32]time.Time // all, for a while after their end
	exited   func(protocol.Exit)  // called for processes that are not in children
}

// child is a process that start started.
type child struct {
	pid   uint32
	after uint64 // number of the last exit before it
	exit  protocol.Exit
	done  chan struct{} // closed when exit is set
}

// newProcesses makes this process the subreaper, which adopts orphans below it,
// and reaps processes until stop is closed.
func newProcesses(exited func(protocol.Exit)) (*processes, error) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return nil, err
	}
	handIgnoredSignals()
	p := &processes{children: map[uint32]*child{}, ended: map[uint32]time.Time{}, exited: exited}
	signals := make(chan os.Signal, 1) // one is enough: reap handles all ended processes
	signal.Notify(signals, unix.SIGCHLD)
	go func() {
		for { // once before the first signal: after an upgrade, some may have ended before the handler was set
			for p.reap() {
			}
			<-signals
		}
	}()
	return p, nil
}

// handIgnoredSignals ensures that containers do not ignore signals because this
// process was started so, by nohup or in the background of a script. A program
// inherits ignored signals, and shells do not even trap them. Signals with a
// handler here have their default in a new process; Go sets none for these two if
// they are ignored (os/signal).
func handIgnoredSignals() {
	for _, s := range []os.Signal{unix.SIGHUP, unix.SIGINT} {
		if signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s)
		}
	}
}

// reap reaps one process that has ended, and reports whether there was one.
func (p *processes) reap() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	var status unix.WaitStatus
	pid, err := unix.Wait4(-1, &status, unix.WNOHANG, nil)
	if errors.Is(err, unix.EINTR) {
		return true
	}
	if err != nil || pid <= 0 {
		return false
	}
	p.number++
	e := protocol.Exit{Number: p.number, PID: uint32(pid), Status: exitStatus(status), At: time.Now()}
	p.remember(e.PID, e.At)
	if c, ok := p.children[e.PID]; ok {
		delete(p.children, e.PID)
		c.exit = e
		close(c.done)
		return true
	}
	p.exited(e)
	return true
}

// disown makes the end of a child an Exit, as for processes that start did not
// start.
func (p *processes) disown(c *child) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.children[c.pid] == c {
		delete(p.children, c.pid)
		return
	}
	p.exited(c.exit)
}

// forgetAfter is how long after the end of a process a client may still send it a
// signal.
const forgetAfter = 10 * time.Second

func (p *processes) remember(pid uint32, now time.Time) {
	for old, at := range p.ended {
		if now.Sub(at) > forgetAfter {
			delete(p.ended, old)
		}
	}
	p.ended[pid] = now
}

// exitStatus converts a wait status as shells and containerd do.
func exitStatus(s unix.WaitStatus) uint32 {
	if s.Signaled() {
		return 128 + uint32(s.Signal())
	}
	return uint32(s.ExitStatus())
}

// start starts the program at path in a session of its own, with exactly these
// files.
func (p *processes) start(path string, args []string, dir string, env []string, fds []int) (*child, error) {
	attr := syscall.ProcAttr{Dir: dir, Env: env, Sys: &syscall.SysProcAttr{Setsid: true}}
	for _, fd := range fds {
		attr.Files = append(attr.Files, uintptr(fd))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	pid, err := syscall.ForkExec(path, args, &attr)
	if err != nil {
		return nil, &os.PathError{Op: "run", Path: path, Err: err}
	}
	delete(p.ended, uint32(pid))
	c := &child{pid: uint32(pid), after: p.number, done: make(chan struct{})}
	p.children[c.pid] = c
	return c, nil
}

// kill kills a child unless it has ended. Exits are reported while holding the
// lock that it takes, so the caller must hold no lock that their receiver takes.
func (p *processes) kill(c *child) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c != nil && p.children[c.pid] == c {
		unix.Kill(int(c.pid), unix.SIGKILL) //nolint:errcheck // an unreaped child can be killed
	}
}

// signal sends a signal to a process, but not to another one that reused its ID.
func (p *processes) signal(pid uint32, s unix.Signal) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, ended := p.ended[pid]; ended || pid == 0 {
		return unix.ESRCH
	}
	return unix.Kill(int(pid), s)
}
