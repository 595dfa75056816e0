// SPDX-License-Identifier: Apache-2.0

package supervisor

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/protocol"
)

// A service is upgraded by executing its new program in the same process: it
// stays the parent of all containers, and no connection ends. State is passed
// from the old program to the new one; the files keep their descriptors.

// State is the whole state of a supervisor.
type State struct {
	Listeners []int                `json:"Listeners"` // descriptors, in the order given to Suspend
	LastCall  uint64               `json:"LastCall"`
	LastExit  uint64               `json:"LastExit"`
	Clients   []ClientState        `json:"Clients"`
	Calls     map[uint64]CallState `json:"Calls"`
	Exits     []protocol.Exit      `json:"Exits"`
	Records   map[string][]byte    `json:"Records"`
	Held      map[string]int       `json:"Held"`
	Events    [][]byte             `json:"Events"`
	Workers   int64                `json:"Workers"` // number of workers started
	Dynmods   bool                 `json:"Dynmods"` // the service has set the mount option favordynmods
}

// ClientState is the state of a connection.
type ClientState struct {
	Conn int    `json:"Conn"`
	In   []byte `json:"In"`
	Out  []byte `json:"Out"` // incomplete frames
}

// CallState is a call without a response.
type CallState struct {
	Client    int                        `json:"Client"` // index, or -1 if it has disconnected
	Stream    uint32                     `json:"Stream"`
	Request   []byte                     `json:"Request"`
	Delivered bool                       `json:"Delivered"`
	Runs      map[string]protocol.Result `json:"Runs"`
	Acts      map[uint32]uint32          `json:"Acts"` // error numbers
}

// settleTimeout is how long an upgrade waits for running programs.
const settleTimeout = 2 * time.Minute

// Suspend stops the supervisor and returns its state. The worker must have ended.
// New clients wait at the listeners. After an error the supervisor continues as
// before.
func (s *Supervisor) Suspend(listeners ...*net.UnixListener) (State, error) {
	state := State{Calls: map[uint64]CallState{}}
	if err := s.settle(); err != nil {
		return state, err
	}
	for _, l := range listeners {
		fd, err := descriptor(l)
		if err != nil {
			return state, err
		}
		state.Listeners = append(state.Listeners, fd)
	}
	clients, err := s.clientDescriptors()
	if err != nil {
		return state, err
	}
	for _, l := range listeners {
		l.SetDeadline(time.Unix(1, 0)) //nolint:errcheck // a socket has deadlines
	}
	index := suspend(clients, &state)
	state.Events = s.events.suspend()
	s.suspended = true
	s.mu.Lock()
	defer s.mu.Unlock()
	s.processes.mu.Lock()
	state.LastExit = s.processes.number
	s.processes.mu.Unlock()
	state.LastCall, state.Exits, state.Records, state.Held = s.lastCall, s.exits, s.records, s.held
	for id, c := range s.calls {
		state.Calls[id] = c.state(index)
	}
	return state, nil
}

// settle waits for running actions. Without a worker, no new ones begin.
func (s *Supervisor) settle() error {
	end := time.After(settleTimeout)
	s.mu.Lock()
	var open []chan struct{}
	for _, c := range s.calls {
		for _, r := range c.runs {
			open = append(open, r.done)
		}
		for _, a := range c.acts {
			open = append(open, a.done)
		}
	}
	s.mu.Unlock()
	for _, done := range open {
		select {
		case <-done:
		case <-end:
			return errors.New("a program started by the service does not end")
		}
	}
	return nil
}

// clientDescriptors duplicates the descriptor of each connection. A later
// connection is not answered, and its client tries again.
func (s *Supervisor) clientDescriptors() (map[*client]int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fds := map[*client]int{}
	for c := range s.clients {
		fd, err := descriptor(c.conn)
		if err != nil {
			return nil, err
		}
		fds[c] = fd
	}
	return fds, nil
}

// suspend stops reading and writing, and adds each connection to the state.
func suspend(clients map[*client]int, state *State) map[*client]int {
	index := map[*client]int{}
	for c, fd := range clients {
		c.conn.SetDeadline(time.Unix(1, 0)) //nolint:errcheck // if it has just ended, the new program detects that
		<-c.reading
		c.writes.Wait()
		index[c] = len(state.Clients)
		state.Clients = append(state.Clients, ClientState{Conn: fd, In: c.in.Rest(), Out: c.out})
	}
	return index
}

func (c *call) state(index map[*client]int) CallState {
	s := CallState{
		Client: -1, Stream: c.stream, Request: c.request, Delivered: c.delivered,
		Runs: map[string]protocol.Result{}, Acts: map[uint32]uint32{},
	}
	if i, ok := index[c.client]; ok {
		s.Client = i
	}
	for step, r := range c.runs {
		s.Runs[step] = r.result
	}
	for pid, a := range c.acts {
		s.Acts[pid] = errorNumber(a.err)
	}
	return s
}

// Exec executes a program in this process, with the state as its last file. It
// returns only after an error; then Resume continues in the old program.
func (state State) Exec(program string, args []string) error {
	data, err := json.Marshal(state)
	if err != nil {
		return err
	}
	fd, err := unix.MemfdCreate("state", 0)
	if err != nil {
		return fmt.Errorf("save the state: %w", err)
	}
	file := os.NewFile(uintptr(fd), "state")
	defer file.Close()
	if _, err := file.Write(data); err != nil {
		return fmt.Errorf("save the state: %w", err)
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return fmt.Errorf("save the state: %w", err)
	}
	for _, fd := range state.descriptors() {
		if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETFD, 0); err != nil {
			return fmt.Errorf("keep a file open: %w", err)
		}
	}
	return unix.Exec(program, append(args, fmt.Sprint(fd)), os.Environ())
}

func (state State) descriptors() []int {
	fds := slices.Concat(state.Listeners, slices.Collect(maps.Values(state.Held)))
	for _, c := range state.Clients {
		fds = append(fds, c.Conn)
	}
	return fds
}

// ReadState reads the state that Exec saved, and prevents other programs from
// inheriting the files.
func ReadState(fd int) (State, error) {
	var state State
	f := os.NewFile(uintptr(fd), "state")
	defer f.Close()
	if err := json.NewDecoder(f).Decode(&state); err != nil {
		return state, fmt.Errorf("read the previous program's state: %w", err)
	}
	for _, fd := range state.descriptors() {
		unix.CloseOnExec(fd)
	}
	return state, nil
}

// Resume continues from a state. There must be no worker yet.
func (s *Supervisor) Resume(state State) error {
	clients := make([]*client, len(state.Clients))
	for i, c := range state.Clients {
		conn, err := net.FileConn(os.NewFile(uintptr(c.Conn), "client"))
		if err != nil {
			return fmt.Errorf("take over a connection: %w", err)
		}
		clients[i] = &client{conn: conn.(*net.UnixConn), out: c.Out}
		clients[i].in.SetRest(c.In)
	}
	s.mu.Lock()
	s.lastCall, s.exits, s.clients, s.calls = state.LastCall, state.Exits, map[*client]struct{}{}, map[uint64]*call{}
	maps.Copy(s.records, state.Records)
	maps.Copy(s.held, state.Held)
	for id, c := range state.Calls {
		s.calls[id] = c.call(clients)
	}
	s.mu.Unlock()
	s.processes.mu.Lock()
	s.processes.number = max(s.processes.number, state.LastExit)
	s.processes.mu.Unlock()
	if s.suspended {
		s.events.resume() // it still has the events
	} else {
		s.events.add(state.Events...)
	}
	s.suspended = false
	for _, c := range clients {
		if len(c.out) > 0 {
			c.writing = true
			c.writes.Go(c.write)
		}
		s.add(c)
	}
	return nil
}

func (c CallState) call(clients []*client) *call {
	open := &call{stream: c.Stream, request: c.Request, delivered: c.Delivered, runs: map[string]*run{}, acts: map[uint32]*act{}}
	if c.Client >= 0 {
		open.client = clients[c.Client]
	}
	done := make(chan struct{})
	close(done)
	for step, r := range c.Runs {
		open.runs[step] = &run{done, r}
	}
	for pid, n := range c.Acts {
		a := &act{done: done}
		if n != 0 {
			a.err = unix.Errno(n)
		}
		open.acts[pid] = a
	}
	return open
}

// descriptor returns the descriptor of a connection or listener.
func descriptor(c interface {
	File() (*os.File, error)
}) (int, error) {
	// File returns a duplicate, which stays open: the original is closed on exec.
	f, err := c.File()
	if err != nil {
		return -1, err
	}
	defer f.Close()
	return unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
}
