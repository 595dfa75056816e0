// SPDX-License-Identifier: Apache-2.0

// Package task implements containerd's task service (containerd.task.v2.Task and
// v3) with an OCI runtime such as runc.
//
// A service can end at any time if its backend keeps what it commits: the next
// service gets that by Restore, and then the calls without a response. To make
// that possible, all external actions of a call can be repeated, or the backend
// remembers their results, and the call ends in one commit. Each change of a
// container is committed under the container's lock, so commits have the order of
// the changes.
package task

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/cgroup"
	"github.com/muster-project/muster/internal/daemon/shim/protocol"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// Backend outlives the service.
type Backend interface {
	// Run runs a program and waits for its end. If it is called again for the
	// same call and step, it only returns the first result.
	Run(protocol.Command) protocol.Result
	// Signal sends a signal, once for a call and process.
	Signal(protocol.Signal) error
	// ReleaseExecFifo opens runc's exec.fifo, once for a call, and so starts the
	// process that waits there. The error is ESRCH if there is none.
	ReleaseExecFifo(protocol.ExecFifo) error
	// Commit applies a change atomically.
	Commit(protocol.Commit)
}

// Config configures a service.
type Config struct {
	// PID is the process ID that containerd gets for the shim.
	PID int
	// Version is returned by Connect.
	Version string
	// Dir is a directory for sockets, with a short path.
	Dir string
	// Events is containerd's ttrpc socket. Start refuses containers of another
	// containerd.
	Events string
	// Successors reports whether another service may continue with the
	// containers, from their records.
	Successors bool
	// Idle is called when containerd shuts the shim down and there are no
	// containers. If nil, the shim continues.
	Idle func()
	Log  *slog.Logger
}

// Service answers calls. It is the worker of a supervisor.
type Service struct {
	config  Config
	backend Backend
	oom     *cgroup.Watcher
	exits   exits

	mu           sync.Mutex
	containers   map[string]*container  // by container.key
	deletedTasks map[string]deletedTask // likewise, for a while after Delete
	open         map[uint64]bool        // calls in progress; true if the client has disconnected
	sockets      uint64                 // number of sockets named so far
}

// New returns a service without containers.
func New(c Config, s Backend) (*Service, error) {
	service := &Service{config: c, backend: s, containers: map[string]*container{}, deletedTasks: map[string]deletedTask{}, open: map[uint64]bool{}}
	service.exits.init()
	var err error
	service.oom, err = cgroup.NewWatcher(service.outOfMemory)
	if err != nil {
		return nil, fmt.Errorf("watch for processes that run out of memory: %w", err)
	}
	return service, nil
}

// call is one request from containerd.
type call struct {
	service   *Service
	id        uint64
	again     bool
	method    string
	namespace string
	payload   []byte
}

// method handles a call, or returns the error to respond with. Wait leaves its
// calls open and responds later.
type method func(*Service, *call) error

// methods are those of the task service, and those that the shim's own program
// calls.
var methods = map[string]method{
	"State": (*Service).state, "Create": (*Service).create, "Start": (*Service).start, "Delete": (*Service).delete,
	"Pids": (*Service).pids, "Pause": (*Service).pause, "Resume": (*Service).resume, "Checkpoint": (*Service).checkpoint,
	"Kill": (*Service).kill, "Exec": (*Service).exec, "ResizePty": (*Service).resizePty, "CloseIO": (*Service).closeIO,
	"Update": (*Service).update, "Wait": (*Service).wait, "Stats": (*Service).stats, "Connect": (*Service).connect,
	"Shutdown": (*Service).shutdown,
}

// ShimService is the service for the shim's own program. Its methods are Start,
// with a StartRequest, and Cleanup, with a ProcessRequest.
const ShimService = "muster.shim.v1.Shim"

var ownMethods = map[string]method{"Start": (*Service).admit, "Cleanup": (*Service).cleanup}

var services = map[string]map[string]method{
	"containerd.task.v2.Task": methods, "containerd.task.v3.Task": methods, ShimService: ownMethods,
}

// Call handles a call and responds to it, possibly later.
func (s *Service) Call(c protocol.Call) {
	var r api.Request
	err := wire.Unmarshal(c.Request, &r)
	s.mu.Lock()
	s.open[c.ID] = false
	s.mu.Unlock()
	answer := func() {
		s.answer(c, &r, err)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.open, c.ID)
	}
	if ct := s.starting(c, &r); ct != nil {
		ct.starts.Go(answer) // the handling of exits waits for it
		return
	}
	go answer()
}

// starting returns the container of a Start that an earlier service may have
// begun.
func (s *Service) starting(c protocol.Call, r *api.Request) *container {
	var on api.ProcessRequest
	if !c.Again || r.Method != "Start" || wire.Unmarshal(r.Payload, &on) != nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.containers[key(r.Namespace(), on.ID)]
}

func (s *Service) answer(c protocol.Call, r *api.Request, err error) {
	open := &call{service: s, id: c.ID, again: c.Again}
	defer func() {
		if p := recover(); p != nil {
			s.config.Log.Error("a call ended in a panic", "method", open.method, "panic", p, "stack", string(debug.Stack()))
			open.refuse(api.Internal.Error(fmt.Sprintf("%s: internal error of the shim: %v", open.method, p)))
		}
	}()
	if err != nil {
		open.refuse(api.InvalidArgument.Error(err.Error()))
		return
	}
	open.method, open.namespace, open.payload = r.Method, r.Namespace(), r.Payload
	m := services[r.Service][r.Method]
	if m == nil {
		open.refuse(api.Unimplemented.Error(r.Service + " has no method " + r.Method))
		return
	}
	if err := m(s, open); err != nil {
		open.refuse(err)
	}
}

// decode decodes the request.
func (c *call) decode(m wire.Message) error {
	if err := wire.Unmarshal(c.payload, m); err != nil {
		return api.InvalidArgument.Error(err.Error())
	}
	return nil
}

// refuse responds with an error.
func (c *call) refuse(err error) {
	var status *api.Status
	if !errors.As(err, &status) {
		status = &api.Status{Code: api.Unknown}
	}
	// The code is that of the cause, the text that of the whole error.
	response := api.Response{Status: api.Status{Code: status.Code, Message: err.Error()}}
	c.service.backend.Commit(protocol.Commit{Answers: []protocol.Answer{{Call: c.id, Response: wire.Marshal(&response)}}})
}

// reply responds with a message.
func (c *call) reply(m wire.Message) error {
	c.service.backend.Commit(protocol.Commit{Answers: []protocol.Answer{answerTo(c.id, m)}})
	return nil
}

func answerTo(id uint64, m wire.Message) protocol.Answer {
	return protocol.Answer{Call: id, Response: wire.Marshal(&api.Response{Payload: wire.Marshal(m)})}
}

// event encodes an event for containerd.
func event(namespace string, e api.Event) protocol.Event {
	return protocol.Event{Request: wire.Marshal(&api.ForwardRequest{Envelope: api.Envelope{
		Timestamp: time.Now(), Namespace: namespace, Topic: e.Topic(), Event: api.Any{TypeURL: e.Name(), Value: wire.Marshal(e)},
	}})}
}

// find returns the container of a call.
func (s *Service) find(c *call, id string) (*container, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ct := s.containers[key(c.namespace, id)]
	if ct == nil || ct.unfinished {
		return nil, api.NotFound.Error("container " + id + " does not exist")
	}
	return ct, nil
}

// findProcess returns a process of a container, the first one if exec is empty.
func (s *Service) findProcess(c *call, id, exec string) (*container, *process, error) {
	ct, err := s.find(c, id)
	if err != nil {
		return nil, nil, err
	}
	p, err := ct.process(exec)
	return ct, p, err
}

// process decodes a ProcessRequest and returns what it refers to.
func (s *Service) process(c *call) (*container, *process, error) {
	var r api.ProcessRequest
	if err := c.decode(&r); err != nil {
		return nil, nil, err
	}
	return s.findProcess(c, r.ID, r.ExecID)
}

// Hangup drops the waits of disconnected clients. A call of Wait that has not
// been registered yet drops itself.
func (s *Service) Hangup(m protocol.Hangup) {
	s.mu.Lock()
	for _, id := range m.Calls {
		if _, open := s.open[id]; open {
			s.open[id] = true
		}
	}
	all := slices.Collect(maps.Values(s.containers))
	s.mu.Unlock()
	go func() {
		for _, ct := range all {
			ct.forgetWaits(m.Calls)
		}
	}()
}

// StartRequest asks whether the service accepts containers.
type StartRequest struct {
	Events string // containerd's ttrpc socket
}

// Fields is the message's table.
func (m *StartRequest) Fields() []any { return []any{&m.Events} }

// admit accepts or refuses containers. All events are sent to one containerd, so
// those of another are refused and get shims of their own.
func (s *Service) admit(c *call) error {
	var r StartRequest
	if err := c.decode(&r); err != nil {
		return err
	}
	if r.Events != s.config.Events {
		return api.FailedPrecondition.Error("this service works for the containerd at " + s.config.Events)
	}
	return c.reply(&api.Empty{})
}

// socket returns a new name for a socket.
func (s *Service) socket() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sockets++
	return filepath.Join(s.config.Dir, fmt.Sprintf("tty-%d-%d", os.Getpid(), s.sockets))
}
