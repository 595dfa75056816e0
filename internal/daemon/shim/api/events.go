// SPDX-License-Identifier: Apache-2.0

package api

import (
	"time"

	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// Event is a change of a container, for containerd's subscribers.
type Event interface {
	wire.Message
	// Topic is the topic of containerd's subscribers.
	Topic() string
	// Name is the message's full name, which is also its type URL.
	Name() string
}

// TaskCreate reports a created container.
type TaskCreate struct {
	ContainerID, Bundle string
	Rootfs              []Mount
	IO                  TaskIO
	Checkpoint          string
	PID                 uint32
}

// Fields is the message's table.
func (m *TaskCreate) Fields() []any {
	return []any{&m.ContainerID, &m.Bundle, wire.List(&m.Rootfs), &m.IO, &m.Checkpoint, &m.PID}
}

// Topic is its topic.
func (*TaskCreate) Topic() string { return "/tasks/create" }

// Name is the message's full name.
func (*TaskCreate) Name() string { return "containerd.events.TaskCreate" }

// TaskIO has the paths of a container's input and output.
type TaskIO struct {
	Stdin, Stdout, Stderr string
	Terminal              bool
}

// Fields is the message's table.
func (m *TaskIO) Fields() []any {
	return []any{&m.Stdin, &m.Stdout, &m.Stderr, &m.Terminal}
}

// TaskStart reports that a container's first process runs.
type TaskStart struct {
	ContainerID string
	PID         uint32
}

// Fields is the message's table.
func (m *TaskStart) Fields() []any { return []any{&m.ContainerID, &m.PID} }

// Topic is its topic.
func (*TaskStart) Topic() string { return "/tasks/start" }

// Name is the message's full name.
func (*TaskStart) Name() string { return "containerd.events.TaskStart" }

// TaskDelete reports a deleted container.
type TaskDelete struct {
	ContainerID string
	PID         uint32
	ExitStatus  uint32
	ExitedAt    time.Time
}

// Fields is the message's table.
func (m *TaskDelete) Fields() []any {
	return []any{&m.ContainerID, &m.PID, &m.ExitStatus, &m.ExitedAt}
}

// Topic is its topic.
func (*TaskDelete) Topic() string { return "/tasks/delete" }

// Name is the message's full name.
func (*TaskDelete) Name() string { return "containerd.events.TaskDelete" }

// TaskExit reports that a process of a container ended.
type TaskExit struct {
	ContainerID string
	ID          string // the container's ID again for its first process, or the exec ID
	PID         uint32
	ExitStatus  uint32
	ExitedAt    time.Time
}

// Fields is the message's table.
func (m *TaskExit) Fields() []any {
	return []any{&m.ContainerID, &m.ID, &m.PID, &m.ExitStatus, &m.ExitedAt}
}

// Topic is its topic.
func (*TaskExit) Topic() string { return "/tasks/exit" }

// Name is the message's full name.
func (*TaskExit) Name() string { return "containerd.events.TaskExit" }

// TaskOOM reports that the kernel killed a process of the container because it
// ran out of memory.
type TaskOOM struct{ ContainerID string }

// Fields is the message's table.
func (m *TaskOOM) Fields() []any { return []any{&m.ContainerID} }

// Topic is its topic.
func (*TaskOOM) Topic() string { return "/tasks/oom" }

// Name is the message's full name.
func (*TaskOOM) Name() string { return "containerd.events.TaskOOM" }

// TaskExecAdded reports a process that Exec added and Start has not started.
type TaskExecAdded struct{ ContainerID, ExecID string }

// Fields is the message's table.
func (m *TaskExecAdded) Fields() []any {
	return []any{&m.ContainerID, &m.ExecID}
}

// Topic is its topic.
func (*TaskExecAdded) Topic() string { return "/tasks/exec-added" }

// Name is the message's full name.
func (*TaskExecAdded) Name() string { return "containerd.events.TaskExecAdded" }

// TaskExecStarted reports that a process added by Exec runs.
type TaskExecStarted struct {
	ContainerID, ExecID string
	PID                 uint32
}

// Fields is the message's table.
func (m *TaskExecStarted) Fields() []any {
	return []any{&m.ContainerID, &m.ExecID, &m.PID}
}

// Topic is its topic.
func (*TaskExecStarted) Topic() string { return "/tasks/exec-started" }

// Name is the message's full name.
func (*TaskExecStarted) Name() string { return "containerd.events.TaskExecStarted" }

// TaskPaused reports that a container's processes are frozen.
type TaskPaused struct{ ContainerID string }

// Fields is the message's table.
func (m *TaskPaused) Fields() []any { return []any{&m.ContainerID} }

// Topic is its topic.
func (*TaskPaused) Topic() string { return "/tasks/paused" }

// Name is the message's full name.
func (*TaskPaused) Name() string { return "containerd.events.TaskPaused" }

// TaskResumed reports that a container's processes run again.
type TaskResumed struct{ ContainerID string }

// Fields is the message's table.
func (m *TaskResumed) Fields() []any { return []any{&m.ContainerID} }

// Topic is its topic.
func (*TaskResumed) Topic() string { return "/tasks/resumed" }

// Name is the message's full name.
func (*TaskResumed) Name() string { return "containerd.events.TaskResumed" }

// TaskCheckpointed reports that a container's processes were saved.
type TaskCheckpointed struct{ ContainerID, Checkpoint string }

// Fields is the message's table.
func (m *TaskCheckpointed) Fields() []any {
	return []any{&m.ContainerID, &m.Checkpoint}
}

// Topic is its topic.
func (*TaskCheckpointed) Topic() string { return "/tasks/checkpointed" }

// Name is the message's full name.
func (*TaskCheckpointed) Name() string { return "containerd.events.TaskCheckpointed" }

// ForwardRequest sends an event to containerd.
type ForwardRequest struct{ Envelope Envelope }

// Fields is the message's table.
func (m *ForwardRequest) Fields() []any { return []any{&m.Envelope} }

// Envelope is an event with its time, namespace and topic.
type Envelope struct {
	Timestamp time.Time
	Namespace string
	Topic     string
	Event     Any
}

// Fields is the message's table.
func (m *Envelope) Fields() []any {
	return []any{&m.Timestamp, &m.Namespace, &m.Topic, &m.Event}
}
