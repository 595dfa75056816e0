// SPDX-License-Identifier: Apache-2.0

package shimtest

import (
	"encoding/json"
	"time"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// callTimeout is longer than any call takes on a slow machine.
const callTimeout = 30 * time.Second

// Call makes one call of the task service.
func (c *Container) Call(method string, in, out wire.Message) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	request := api.Request{Service: "containerd.task.v3.Task", Method: method, Payload: wire.Marshal(in)}
	request.SetNamespace(Namespace)
	return c.client.Call(&request, out, callTimeout)
}

func (c *Container) on(exec string) *api.ProcessRequest {
	return &api.ProcessRequest{ID: c.ID, ExecID: exec}
}

// Create creates the container and returns its process ID.
func (c *Container) Create() (uint32, error) {
	var pid api.PID
	err := c.Call("Create", &api.CreateTaskRequest{
		ID: c.ID, Bundle: c.Bundle, Rootfs: c.Rootfs, Terminal: c.Terminal, Stdin: c.Stdin, Stdout: c.Stdout, Stderr: c.Stderr,
		Options: c.Options,
	}, &pid)
	return pid.PID, err
}

// Begin starts the container, or a process that Exec added.
func (c *Container) Begin(exec string) (uint32, error) {
	var pid api.PID
	err := c.Call("Start", c.on(exec), &pid)
	return pid.PID, err
}

// Exec adds a process.
func (c *Container) Exec(id string, stdout string, args ...string) error {
	spec, err := json.Marshal(map[string]any{"args": args, "cwd": "/", "env": []string{"PATH=/usr/bin:/bin"}, "user": map[string]any{"uid": 0, "gid": 0}})
	if err != nil {
		return err
	}
	return c.Call("Exec", &api.ExecProcessRequest{ID: c.ID, ExecID: id, Stdout: stdout, Spec: api.Any{Value: spec}}, &api.Empty{})
}

// Again opens another connection, for concurrent calls.
func (c *Container) Again() (*Container, error) {
	return c.connect(c.Spec, c.Bundle, c.address)
}

// Wait waits for the end of a process without blocking other calls.
func (c *Container) Wait(exec string) (api.WaitResponse, error) {
	other, err := c.Again()
	if err != nil {
		return api.WaitResponse{}, err
	}
	defer other.Disconnect()
	var exit api.WaitResponse
	err = other.Call("Wait", c.on(exec), &exit)
	return exit, err
}

// Delete removes a process that has ended, or the container.
func (c *Container) Delete(exec string) (api.DeleteResponse, error) {
	var exit api.DeleteResponse
	err := c.Call("Delete", c.on(exec), &exit)
	return exit, err
}

// State returns the state of a process.
func (c *Container) State(exec string) (api.StateResponse, error) {
	var state api.StateResponse
	err := c.Call("State", c.on(exec), &state)
	return state, err
}

// Kill sends a signal.
func (c *Container) Kill(exec string, signal uint32) error {
	return c.Call("Kill", &api.KillRequest{ID: c.ID, ExecID: exec, Signal: signal}, &api.Empty{})
}
