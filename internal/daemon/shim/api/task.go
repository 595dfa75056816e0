// SPDX-License-Identifier: Apache-2.0

package api

import (
	"time"

	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// Mount is containerd.types.Mount.
type Mount struct {
	Type    string // a file system, or "bind"
	Source  string
	Target  string // below the root file system; usually empty
	Options []string
}

// Fields is the message's table.
func (m *Mount) Fields() []any {
	return []any{&m.Type, &m.Source, &m.Target, &m.Options}
}

// CreateTaskRequest creates a container without starting it.
type CreateTaskRequest struct {
	ID               string
	Bundle           string // directory with config.json
	Rootfs           []Mount
	Terminal         bool
	Stdin            string // paths of fifos, or URIs; empty is /dev/null
	Stdout           string
	Stderr           string
	Checkpoint       string // directory with an image to restore
	ParentCheckpoint string
	Options          Any // of the runtime
}

// Fields is the message's table.
func (m *CreateTaskRequest) Fields() []any {
	return []any{
		&m.ID, &m.Bundle, wire.List(&m.Rootfs), &m.Terminal, &m.Stdin, &m.Stdout, &m.Stderr, &m.Checkpoint,
		&m.ParentCheckpoint, &m.Options,
	}
}

// PID is the response to Create and Start.
type PID struct{ PID uint32 }

// Fields is the message's table.
func (m *PID) Fields() []any { return []any{&m.PID} }

// ProcessRequest names a container and, with ExecID, a process in it. It is the
// request of Start, Delete, State, Wait, Pids, Pause, Resume, Stats and Connect,
// of which some only have the ID. That of Shutdown has another second field,
// which a shim does not need.
type ProcessRequest struct {
	ID     string
	ExecID string // empty for the container's first process
}

// Fields is the message's table.
func (m *ProcessRequest) Fields() []any { return []any{&m.ID, &m.ExecID} }

// DeleteResponse is the result of a process.
type DeleteResponse struct {
	PID        uint32
	ExitStatus uint32
	ExitedAt   time.Time
}

// Fields is the message's table.
func (m *DeleteResponse) Fields() []any {
	return []any{&m.PID, &m.ExitStatus, &m.ExitedAt}
}

// ExecProcessRequest adds a process to a container without starting it.
type ExecProcessRequest struct {
	ID, ExecID            string
	Terminal              bool
	Stdin, Stdout, Stderr string
	Spec                  Any // JSON of the runtime specification's Process
}

// Fields is the message's table.
func (m *ExecProcessRequest) Fields() []any {
	return []any{&m.ID, &m.ExecID, &m.Terminal, &m.Stdin, &m.Stdout, &m.Stderr, &m.Spec}
}

// ResizePtyRequest changes the size of a terminal, in characters.
type ResizePtyRequest struct {
	ID, ExecID    string
	Width, Height uint32
}

// Fields is the message's table.
func (m *ResizePtyRequest) Fields() []any {
	return []any{&m.ID, &m.ExecID, &m.Width, &m.Height}
}

// TaskStatus is containerd.v1.types.Status.
type TaskStatus int32

// Values of TaskStatus.
const (
	StatusUnknown TaskStatus = iota
	StatusCreated
	StatusRunning
	StatusStopped
	StatusPaused
	StatusPausing
)

// StateResponse is the state of a process.
type StateResponse struct {
	ID, Bundle            string
	PID                   uint32
	Status                TaskStatus
	Stdin, Stdout, Stderr string
	Terminal              bool
	ExitStatus            uint32
	ExitedAt              time.Time
	ExecID                string
}

// Fields is the message's table.
func (m *StateResponse) Fields() []any {
	return []any{
		&m.ID, &m.Bundle, &m.PID, (*int32)(&m.Status), &m.Stdin, &m.Stdout, &m.Stderr, &m.Terminal,
		&m.ExitStatus, &m.ExitedAt, &m.ExecID,
	}
}

// KillRequest sends a signal.
type KillRequest struct {
	ID, ExecID string
	Signal     uint32
	All        bool // to every process of the container
}

// Fields is the message's table.
func (m *KillRequest) Fields() []any {
	return []any{&m.ID, &m.ExecID, &m.Signal, &m.All}
}

// CloseIORequest ends a process's standard input.
type CloseIORequest struct {
	ID, ExecID string
	Stdin      bool
}

// Fields is the message's table.
func (m *CloseIORequest) Fields() []any {
	return []any{&m.ID, &m.ExecID, &m.Stdin}
}

// PidsResponse lists the processes of a container.
type PidsResponse struct{ Processes []ProcessInfo }

// Fields is the message's table.
func (m *PidsResponse) Fields() []any { return []any{wire.List(&m.Processes)} }

// ProcessInfo is one process.
type ProcessInfo struct {
	PID  uint32
	Info Any // a ProcessDetails, if Exec added the process
}

// Fields is the message's table.
func (m *ProcessInfo) Fields() []any { return []any{&m.PID, &m.Info} }

// CheckpointTaskRequest saves a container's processes with CRIU.
type CheckpointTaskRequest struct {
	ID, Path string
	Options  Any // a CheckpointOptions, or nothing
}

// Fields is the message's table.
func (m *CheckpointTaskRequest) Fields() []any {
	return []any{&m.ID, &m.Path, &m.Options}
}

// UpdateTaskRequest changes the resource limits of a container.
type UpdateTaskRequest struct {
	ID        string
	Resources Any // JSON of the runtime specification's LinuxResources
}

// Fields is the message's table.
func (m *UpdateTaskRequest) Fields() []any { return []any{&m.ID, &m.Resources} }

// WaitResponse is the result of a process.
type WaitResponse struct {
	ExitStatus uint32
	ExitedAt   time.Time
}

// Fields is the message's table.
func (m *WaitResponse) Fields() []any {
	return []any{&m.ExitStatus, &m.ExitedAt}
}

// StatsResponse has the counters of the container's cgroup.
type StatsResponse struct{ Stats Any }

// Fields is the message's table.
func (m *StatsResponse) Fields() []any { return []any{&m.Stats} }

// ConnectResponse has the process IDs of the shim and of the container's first
// process.
type ConnectResponse struct {
	ShimPID, TaskPID uint32
	Version          string
}

// Fields is the message's table.
func (m *ConnectResponse) Fields() []any {
	return []any{&m.ShimPID, &m.TaskPID, &m.Version}
}
