// SPDX-License-Identifier: Apache-2.0

// Package worker connects the task service to a supervisor in another process.
package worker

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/protocol"
	"github.com/muster-project/muster/internal/daemon/shim/stdio"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// Service handles what the supervisor sends.
type Service interface {
	Restore([]protocol.Record, stdio.Files) error
	Call(protocol.Call)
	Hangup(protocol.Hangup)
	Exited(protocol.Exit)
}

// Client is a task.Backend that uses the supervisor at the other end of a socket.
type Client struct {
	conn *protocol.Conn

	mu      sync.Mutex
	unnamed uint64 // number of runs without a call, to give each a name of its own
	results map[string]chan protocol.Result
	acts    map[string]chan error
}

// Connect returns a Client for the socket, which it closes.
func Connect(f *os.File) (*Client, error) {
	conn, err := protocol.NewConn(f)
	if err != nil {
		return nil, err
	}
	return &Client{conn: conn, results: map[string]chan protocol.Result{}, acts: map[string]chan error{}}, nil
}

// Serve restores the service from the state of the previous one, and then passes
// calls, exits and hangups to it. It returns when the supervisor has ended.
func (s *Client) Serve(service Service) error {
	var records []protocol.Record
	held := stdio.Files{}
	for {
		kind, data, fds, err := s.conn.Receive()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		files := open(fds)
		switch kind {
		case protocol.KindRecord:
			var m protocol.Record
			err = wire.Unmarshal(data, &m)
			records = append(records, m)
		case protocol.KindHeld:
			var m protocol.Held
			if err = wire.Unmarshal(data, &m); err == nil && len(files) == 1 {
				held[m.Name] = files[0]
			}
		case protocol.KindBegin:
			if err = service.Restore(records, held); err == nil {
				err = s.conn.Send(protocol.KindReady, nil)
			}
			records, held = nil, nil
		default:
			err = s.handle(service, kind, data, files)
		}
		if err != nil {
			return err
		}
	}
}

func open(fds []int) []*os.File {
	var files []*os.File
	for _, fd := range fds {
		files = append(files, os.NewFile(uintptr(fd), "held"))
	}
	return files
}

func (s *Client) handle(service Service, kind protocol.Kind, data []byte, files []*os.File) error {
	switch kind {
	case protocol.KindPing:
		return s.conn.Send(protocol.KindReady, nil)
	case protocol.KindCall:
		return protocol.Decode(data, service.Call)
	case protocol.KindHangup:
		return protocol.Decode(data, service.Hangup)
	case protocol.KindExit:
		return protocol.Decode(data, service.Exited)
	case protocol.KindResult:
		return protocol.Decode(data, func(m protocol.Result) {
			m.Files = files
			deliver(&s.mu, s.results, runName(m.Call, m.Step), m)
		})
	case protocol.KindDone:
		return protocol.Decode(data, func(m protocol.Done) {
			var err error
			if m.Errno != 0 {
				err = unix.Errno(m.Errno)
			}
			deliver(&s.mu, s.acts, actName(m.Call, m.PID), err)
		})
	}
	return fmt.Errorf("the supervisor sent a message of kind %d", kind)
}

// deliver passes an answer to the goroutine that waits under the name.
func deliver[T any](mu *sync.Mutex, waiting map[string]chan T, name string, answer T) {
	mu.Lock()
	defer mu.Unlock()
	if c := waiting[name]; c != nil {
		delete(waiting, name)
		c <- answer
	}
}

// expect registers a name for deliver.
func expect[T any](mu *sync.Mutex, waiting map[string]chan T, name string) chan T {
	mu.Lock()
	defer mu.Unlock()
	c := make(chan T, 1)
	waiting[name] = c
	return c
}

func runName(call uint64, step string) string { return fmt.Sprintf("%d %s", call, step) }

func actName(call uint64, pid uint32) string { return fmt.Sprintf("%d %d", call, pid) }

// Run lets the supervisor run a program.
func (s *Client) Run(c protocol.Command) protocol.Result {
	if c.Call == 0 {
		s.mu.Lock()
		s.unnamed++
		c.Step = fmt.Sprintf("%s %d", c.Step, s.unnamed)
		s.mu.Unlock()
	}
	answer := expect(&s.mu, s.results, runName(c.Call, c.Step))
	err := s.send(protocol.KindCommand, &c, c.Files)
	for _, f := range c.Files[:min(len(c.Files), 3+int(c.Extra))] {
		f.Close()
	}
	if err != nil {
		return protocol.Result{Error: err.Error()}
	}
	return <-answer
}

// Signal lets the supervisor send a signal.
func (s *Client) Signal(m protocol.Signal) error {
	return s.act(protocol.KindSignal, &m, m.Call, m.PID)
}

// ReleaseExecFifo lets the supervisor open runc's exec.fifo.
func (s *Client) ReleaseExecFifo(m protocol.ExecFifo) error {
	return s.act(protocol.KindExecFifo, &m, m.Call, m.PID)
}

func (s *Client) act(k protocol.Kind, m wire.Message, call uint64, pid uint32) error {
	answer := expect(&s.mu, s.acts, actName(call, pid))
	if err := s.send(k, m, nil); err != nil {
		return err
	}
	return <-answer
}

// Commit sends a change. If that fails, the supervisor has ended, and with it
// every client that could learn of the change.
func (s *Client) Commit(m protocol.Commit) {
	s.send(protocol.KindCommit, &m, m.Files) //nolint:errcheck // see above
}

func (s *Client) send(k protocol.Kind, m wire.Message, files []*os.File) error {
	fds, err := protocol.Descriptors(files)
	if err != nil {
		return err
	}
	// The files must not be garbage collected, and so closed, before they are
	// sent.
	defer runtime.KeepAlive(files)
	return s.conn.Send(k, m, fds...)
}
