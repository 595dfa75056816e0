// SPDX-License-Identifier: Apache-2.0

package task

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/cgroup"
	"github.com/muster-project/muster/internal/daemon/shim/protocol"
	"github.com/muster-project/muster/internal/daemon/shim/stdio"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// container is one container. The exported fields are its record, for the next
// service.
type container struct {
	Namespace string          `json:"Namespace"`
	ID        string          `json:"ID"`
	Bundle    string          `json:"Bundle"`
	Options   api.RuncOptions `json:"Options"`
	Cgroup    string          `json:"Cgroup"`
	// SharedPIDs reports whether the container has no PID namespace of its own,
	// so that its other processes do not end with the first.
	SharedPIDs bool `json:"SharedPIDs"`
	// ExecFifo reports whether the first process waits at runc's exec.fifo.
	ExecFifo   bool                `json:"Gate"`     // the key of records that running services have
	OOMKills   uint64              `json:"OOMKills"` // reported to containerd
	Restore    string              `json:"Restore"`  // directory of the checkpoint with which Start begins
	ParentPath string              `json:"ParentPath"`
	Init       *process            `json:"Init"`
	Execs      map[string]*process `json:"Execs"`

	unfinished bool           // being created; guarded by Service.mu
	starts     sync.WaitGroup // calls of Start that an earlier service may have begun
	recorded   bool           // there is a record for another service
	backend    Backend
	mu         sync.Mutex // guards all that changes after the creation
	ending     bool       // the first process has ended: no other may start
	deleted    bool
}

// process is a container's first process, or one that Exec added.
type process struct {
	ExecID   string         `json:"ExecID"`
	PID      uint32         `json:"PID"`
	After    uint64         `json:"After"` // number of the last exit before it started
	Status   api.TaskStatus `json:"Status"`
	Exit     uint32         `json:"Exit"`
	ExitedAt time.Time      `json:"ExitedAt"`
	IO       stdio.Spec     `json:"IO"`
	// Logger is the program that receives its output, and LoggerAfter corresponds
	// to After.
	Logger      uint32 `json:"Logger"`
	LoggerAfter uint64 `json:"LoggerAfter"`

	op       sync.Mutex // held by start, pause, ..., delete and the handling of exits
	starting bool       // it may start at any moment
	streams  *stdio.Streams
	waits    []uint64      // calls that wait for its end
	ended    chan struct{} // closed when its end was committed
}

func newProcess(execID string, io stdio.Spec) *process {
	return &process{ExecID: execID, Status: api.StatusCreated, IO: io, ended: make(chan struct{})}
}

func key(namespace, id string) string { return namespace + "/" + id }

func (c *container) key() string { return key(c.Namespace, c.ID) }

// file returns the name of a file that is held for a process.
func (c *container) file(p *process, name string) string {
	return c.key() + "/" + p.ExecID + "/" + name
}

// path returns a file in the bundle. An exec ID may be any word, even "init", so
// the first process has names of another form.
func (c *container) path(p *process, kind string) string {
	if p.ExecID == "" {
		return filepath.Join(c.Bundle, "init."+kind)
	}
	return filepath.Join(c.Bundle, "exec."+p.ExecID+"."+kind)
}

// process returns the process with an exec ID; the first process has none.
func (c *container) process(execID string) (*process, error) {
	if execID == "" {
		return c.Init, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.Execs[execID]; p != nil {
		return p, nil
	}
	return nil, api.NotFound.Error("process " + execID + " of container " + c.ID + " does not exist")
}

// commit sends a change, with the container's record if successors are possible.
// The caller holds c.mu, so commits have the order of the changes.
func (c *container) commit(m protocol.Commit) {
	if c.recorded {
		m.Records = append(m.Records, c.record())
	}
	c.backend.Commit(m)
}

func (c *container) record() protocol.Record {
	if c.deleted {
		return protocol.Record{Name: c.key()}
	}
	data, err := json.Marshal(c)
	if err != nil {
		panic(fmt.Sprintf("record of container %s: %v", c.ID, err)) // plain data always encodes
	}
	return protocol.Record{Name: c.key(), Data: data}
}

// conclude commits the change of a call, with its event and its response. The
// caller holds c.mu.
func (c *container) conclude(by *call, e api.Event, answer wire.Message) {
	c.commit(protocol.Commit{Events: []protocol.Event{event(c.Namespace, e)}, Answers: []protocol.Answer{answerTo(by.id, answer)}})
}

// processes returns the first process and those that Exec added.
func (c *container) processes() []*process {
	return append([]*process{c.Init}, slices.Collect(maps.Values(c.Execs))...)
}

// group returns the container's cgroup, and an error if it is unknown.
func (c *container) group() (cgroup.Group, error) { return cgroup.Parse(c.Cgroup) }

// forgetWaits drops the waits of these calls, whose clients have disconnected.
func (c *container) forgetWaits(calls []uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var m protocol.Commit
	for _, p := range c.processes() {
		p.waits = slices.DeleteFunc(p.waits, func(id uint64) bool {
			if !slices.Contains(calls, id) {
				return false
			}
			m.Answers = append(m.Answers, protocol.Answer{Call: id})
			return true
		})
	}
	if len(m.Answers) > 0 {
		c.backend.Commit(m)
	}
}

// copyStreams transfers the process's input and output, and lets the supervisor
// hold the files that this needs.
func (c *container) copyStreams(p *process, files stdio.Files) {
	streams := stdio.Copy(files, func(done []string, tail stdio.Files) {
		var m protocol.Commit
		for _, name := range done {
			m.Release = append(m.Release, c.file(p, name))
		}
		for name, f := range tail {
			m.Hold, m.Files = append(m.Hold, c.file(p, name)), append(m.Files, f)
		}
		c.backend.Commit(m)
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	p.streams = streams
}

// streams returns the process's input and output, nil before it was started.
func (c *container) streams(p *process) *stdio.Streams {
	c.mu.Lock()
	defer c.mu.Unlock()
	return p.streams
}
