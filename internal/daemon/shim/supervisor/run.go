// SPDX-License-Identifier: Apache-2.0

package supervisor

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/protocol"
)

// run is a program that runs or ran for a call.
type run struct {
	done   chan struct{} // closed when result is set
	result protocol.Result
}

// Run runs a program for a backend in this process, and waits for its end or as
// Command specifies. If it cannot be started, the result has an Error.
func (s *Supervisor) Run(c protocol.Command) protocol.Result {
	given := c.Files[:min(len(c.Files), 3+int(c.Extra))]
	defer func() {
		for _, f := range given {
			f.Close()
		}
	}()
	fds, err := protocol.Descriptors(given)
	if err != nil {
		return protocol.Result{Error: err.Error()}
	}
	opened, err := openAll(c.Open)
	if err != nil {
		return protocol.Result{Error: err.Error()}
	}
	result, terminal := s.execute(c, duplicate(fds))
	for i, o := range c.Open {
		result.Held, result.Files = append(result.Held, o.Name), append(result.Files, os.NewFile(uintptr(opened[i]), o.Path))
	}
	if terminal >= 0 {
		result.Held, result.Files = append(result.Held, c.Terminal), append(result.Files, os.NewFile(uintptr(terminal), "terminal"))
	}
	return result
}

// openAll opens all files or none.
func openAll(files []protocol.Opening) ([]int, error) {
	var fds []int
	for _, o := range files {
		fd, err := unix.Open(o.Path, int(o.Flags)|unix.O_CLOEXEC, 0o644)
		if err != nil {
			closeAll(fds)
			return nil, &os.PathError{Op: "open", Path: o.Path, Err: err}
		}
		fds = append(fds, fd)
	}
	return fds, nil
}

// runOnce runs a program for a worker. If the worker ends, its successor gets the
// same result for the same call and step. fds are the files of the program and
// then those to hold.
func (s *Supervisor) runOnce(c protocol.Command, fds []int) (protocol.Result, []int) {
	r, again := s.runOf(c)
	if again {
		closeAll(fds)
		<-r.done
	} else {
		r.result = s.runAndHold(c, fds)
		close(r.done)
	}
	result := r.result
	result.Again = again
	names := []string{c.Terminal}
	for _, o := range c.Open {
		names = append(names, o.Name)
	}
	if again {
		names = append(names, c.Hold...)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var held []int
	for _, name := range names {
		if fd, ok := s.held[name]; ok {
			result.Held, held = append(result.Held, name), append(held, fd)
		}
	}
	return result, duplicate(held)
}

func (s *Supervisor) runAndHold(c protocol.Command, fds []int) protocol.Result {
	given := min(len(fds), 3+int(c.Extra))
	names, kept := c.Hold, fds[given:]
	opened, err := openAll(c.Open)
	if err != nil {
		closeAll(fds)
		return protocol.Result{Call: c.Call, Step: c.Step, Error: err.Error()}
	}
	for i, o := range c.Open {
		names, kept = append(names, o.Name), append(kept, opened[i])
	}
	s.mu.Lock()
	s.hold(names, kept)
	s.mu.Unlock()
	result, terminal := s.execute(c, fds[:given:given])
	if terminal >= 0 {
		s.mu.Lock()
		s.hold([]string{c.Terminal}, []int{terminal})
		s.mu.Unlock()
	}
	return result
}

// runOf returns the run for the command's call and step, and whether it existed
// before.
func (s *Supervisor) runOf(c protocol.Command) (r *run, again bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r = &run{done: make(chan struct{})}
	call := s.calls[c.Call]
	if call == nil {
		return r, false
	}
	if before := call.runs[c.Step]; before != nil {
		return before, true
	}
	if call.runs == nil {
		call.runs = map[string]*run{}
	}
	call.runs[c.Step] = r
	return r, false
}

// execute starts a program with fds, which it closes, and waits. The terminal
// received on the console socket is -1 if there was none.
func (s *Supervisor) execute(c protocol.Command, fds []int) (result protocol.Result, terminal int) {
	result, terminal = protocol.Result{Call: c.Call, Step: c.Step}, -1
	console, err := listenConsole(c.Console)
	defer console.close()
	var ready *os.File
	if err == nil && c.Ready {
		var end int
		if ready, end, err = readyPipe(); err == nil {
			defer ready.Close()
			fds = append(fds, end)
		}
	}
	var child *child
	if err == nil {
		child, err = s.processes.start(c.Args[0], c.Args, c.Dir, c.Env, fds)
	}
	closeAll(fds)
	if err != nil {
		result.Error = err.Error()
		return result, terminal
	}
	result.PID, result.After = child.pid, child.after
	if ready != nil {
		result.Status = s.waitReady(child, ready, time.Duration(c.Timeout))
		return result, terminal
	}
	result.Status = s.waitEnd(child, time.Duration(c.Timeout))
	if console != nil && result.Status == 0 {
		if terminal, err = console.receive(); err != nil {
			result.Error = "receive the terminal: " + err.Error()
		}
	}
	return result, terminal
}

// readyPipe creates a pipe whose other end only the program has: it ends when the
// program closes it or ends.
func readyPipe() (ready *os.File, end int, err error) {
	var p [2]int
	if err := unix.Pipe2(p[:], unix.O_CLOEXEC|unix.O_NONBLOCK); err != nil {
		return nil, -1, fmt.Errorf("create the pipe on which the program reports that it is ready: %w", err)
	}
	err = unix.SetNonblock(p[1], false)
	return os.NewFile(uintptr(p[0]), "ready"), p[1], err
}

// waitReady waits until a program writes a byte or closes the pipe.
func (s *Supervisor) waitReady(c *child, ready *os.File, limit time.Duration) uint32 {
	ready.SetReadDeadline(time.Now().Add(limit)) //nolint:errcheck // a pipe has deadlines
	n, _ := ready.Read(make([]byte, 1))
	s.processes.disown(c)
	return uint32(max(n, 0))
}

// waitEnd waits for the end of a program, and kills it after the limit.
func (s *Supervisor) waitEnd(c *child, limit time.Duration) uint32 {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-c.done:
	case <-timer.C:
		s.config.Log.Error("killing a program that takes too long", "pid", c.pid, "limit", limit)
		unix.Kill(-int(c.pid), unix.SIGKILL) //nolint:errcheck // it may have ended
		<-c.done
	}
	return c.exit.Status
}
