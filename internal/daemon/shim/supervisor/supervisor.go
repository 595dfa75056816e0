// SPDX-License-Identifier: Apache-2.0

// Package supervisor is the part of a shim that must not end: it is the parent of
// all processes, and has the connections to containerd, the open files and the
// events. It has no logic for containers, which keeps it simple; that is in a
// Worker, which may be another process.
package supervisor

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/daemon/shim/protocol"
)

// Worker receives calls and events. Its methods do not block.
type Worker interface {
	Call(protocol.Call)
	Hangup(protocol.Hangup)
	Exited(protocol.Exit)
}

// Config configures a supervisor.
type Config struct {
	// Events is containerd's ttrpc socket.
	Events string
	// Keep reports whether the worker is another process: then all state and
	// files are kept for its successor.
	Keep bool
	Log  *slog.Logger
}

// Supervisor has the state that must survive a worker.
type Supervisor struct {
	config    Config
	processes *processes
	events    *events
	suspended bool // from Suspend to Resume

	mu       sync.Mutex
	worker   Worker
	lastCall uint64
	calls    map[uint64]*call
	clients  map[*client]struct{}
	exits    []protocol.Exit // not handled yet
	records  map[string][]byte
	held     map[string]int // descriptors of open files
	// beginning has the processes that were released from their exec.fifo, until
	// they run the container's program.
	beginning map[uint32]chan struct{}
}

// call is a request without a response, and the actions done for it.
type call struct {
	client  *client // nil if it disconnected before an upgrade
	stream  uint32
	request []byte
	runs    map[string]*run // by step
	acts    map[uint32]*act // by process ID

	delivered bool // a worker received it
}

// New starts a supervisor. It does nothing until it has a worker.
func New(c Config) (*Supervisor, error) {
	s := &Supervisor{
		config: c, events: newEvents(c.Events, c.Log),
		calls: map[uint64]*call{}, clients: map[*client]struct{}{}, records: map[string][]byte{}, held: map[string]int{},
		beginning: map[uint32]chan struct{}{},
	}
	var err error
	s.processes, err = newProcesses(s.exited)
	return s, err
}

// SetWorker sets the worker that receives calls.
func (s *Supervisor) SetWorker(w Worker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.worker = w
}

func (s *Supervisor) exited(e protocol.Exit) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.config.Keep {
		s.exits = append(s.exits, e)
	}
	if s.worker != nil {
		s.worker.Exited(e)
	}
}

// Commit applies a change of a worker in this process, which holds its files
// itself.
func (s *Supervisor) Commit(m protocol.Commit) { s.commit(m, nil) }

// commit applies a change. Responses are sent last: a client that has one may
// rely on the rest.
func (s *Supervisor) commit(m protocol.Commit, fds []int) {
	s.mu.Lock()
	for _, r := range m.Records {
		if len(r.Data) == 0 {
			delete(s.records, r.Name)
		} else if s.config.Keep {
			s.records[r.Name] = r.Data
		}
	}
	s.hold(m.Hold, fds)
	s.release(m.Release)
	s.forget(m.Exits)
	for _, e := range m.Events {
		s.events.add(e.Request)
	}
	var answered []*call
	for _, a := range m.Answers {
		if c := s.calls[a.Call]; c != nil {
			delete(s.calls, a.Call)
			c.request = a.Response
			answered = append(answered, c)
		}
	}
	s.mu.Unlock()
	for _, c := range answered {
		if c.client != nil {
			c.client.answer(c.stream, c.request)
		}
	}
}

// forget drops exits that were handled. There are few at any time.
func (s *Supervisor) forget(numbers []uint64) {
	if len(numbers) == 0 {
		return
	}
	kept := s.exits[:0]
	for _, e := range s.exits {
		if !slices.Contains(numbers, e.Number) {
			kept = append(kept, e)
		}
	}
	s.exits = kept
}

// Numbers are the sizes of a supervisor's state, for metrics.
type Numbers struct {
	Containers, Connections, Calls, Events, Files int
	CallsTotal                                    uint64
}

// Numbers returns the current sizes.
func (s *Supervisor) Numbers() Numbers {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Numbers{len(s.records), len(s.clients), len(s.calls), s.events.len(), len(s.held), s.lastCall}
}

// Flush waits until responses and events were sent to containerd, up to a limit.
// Call it before the shim ends.
func (s *Supervisor) Flush() {
	s.mu.Lock()
	clients := slices.Collect(maps.Keys(s.clients))
	s.mu.Unlock()
	for _, c := range clients {
		c.flush(time.Second)
	}
	s.events.flush(forwardTimeout)
}
