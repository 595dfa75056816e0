// SPDX-License-Identifier: Apache-2.0

package task

import (
	"os"
	"path/filepath"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// pause freezes a container's processes.
func (s *Service) pause(c *call) error {
	return s.freeze(c, "pause", api.StatusRunning, api.StatusPausing, api.StatusPaused, func(id string) api.Event {
		return &api.TaskPaused{ContainerID: id}
	})
}

// resume continues them.
func (s *Service) resume(c *call) error {
	return s.freeze(c, "resume", api.StatusPaused, api.StatusPaused, api.StatusRunning, func(id string) api.Event {
		return &api.TaskResumed{ContainerID: id}
	})
}

func (s *Service) freeze(c *call, what string, from, meanwhile, to api.TaskStatus, done func(string) api.Event) error {
	ct, p, err := s.process(c)
	if err != nil {
		return err
	}
	p.op.Lock()
	defer p.op.Unlock()
	ct.mu.Lock()
	status := p.Status
	if status == from {
		p.Status = meanwhile
	}
	ct.mu.Unlock()
	if status != from {
		return api.FailedPrecondition.Error("cannot " + what + " container " + ct.ID + " in this state")
	}
	err = s.run(c, ct, what, what, ct.ID)
	ct.mu.Lock()
	defer ct.mu.Unlock()
	if err != nil {
		p.Status = from
		return err
	}
	p.Status = to
	ct.conclude(c, done(ct.ID), &api.Empty{})
	return nil
}

// update changes the resource limits of a running container.
func (s *Service) update(c *call) error {
	var r api.UpdateTaskRequest
	if err := c.decode(&r); err != nil {
		return err
	}
	ct, err := s.find(c, r.ID)
	if err != nil {
		return err
	}
	ct.Init.op.Lock()
	defer ct.Init.op.Unlock()
	path := filepath.Join(ct.Bundle, "resources.json")
	if err := os.WriteFile(path, r.Resources.Value, 0o600); err != nil {
		return err
	}
	defer os.Remove(path) //nolint:errcheck // the bundle is deleted with the container
	if err := s.run(c, ct, "update", "update", "--resources", path, ct.ID); err != nil {
		return err
	}
	return c.reply(&api.Empty{})
}

// checkpoint saves a container's processes with CRIU.
func (s *Service) checkpoint(c *call) error {
	var r api.CheckpointTaskRequest
	if err := c.decode(&r); err != nil {
		return err
	}
	var o api.CheckpointOptions
	if err := wire.Unmarshal(r.Options.Value, &o); err != nil {
		return api.InvalidArgument.Error(err.Error())
	}
	ct, err := s.find(c, r.ID)
	if err != nil {
		return err
	}
	ct.Init.op.Lock()
	defer ct.Init.op.Unlock()
	if err := s.run(c, ct, "checkpoint", checkpointArgs(ct, &r, &o)...); err != nil {
		return err
	}
	ct.mu.Lock()
	defer ct.mu.Unlock()
	ct.conclude(c, &api.TaskCheckpointed{ContainerID: ct.ID, Checkpoint: r.Path}, &api.Empty{})
	return nil
}

func checkpointArgs(ct *container, r *api.CheckpointTaskRequest, o *api.CheckpointOptions) []string {
	work := o.WorkPath
	if work == "" {
		work = filepath.Join(ct.Bundle, "work", "criu-work")
	}
	args := []string{"checkpoint", "--image-path", r.Path, "--work-path", work}
	// Without options the container continues: containerd only requests an exit
	// for runc's own type (internal/cri/server/container_checkpoint_linux.go).
	for _, flag := range []struct {
		set  bool
		name string
	}{
		{!o.Exit, "--leave-running"}, {o.OpenTCP, "--tcp-established"}, {o.ExternalUnixSockets, "--ext-unix-sk"},
		{o.Terminal, "--shell-job"}, {o.FileLocks, "--file-locks"},
	} {
		if flag.set {
			args = append(args, flag.name)
		}
	}
	for _, ns := range o.EmptyNamespaces {
		args = append(args, "--empty-ns", ns)
	}
	if o.ParentPath != "" {
		args = append(args, "--parent-path", o.ParentPath)
	}
	return append(args, ct.ID)
}

// resizePty changes the size of a process's terminal.
func (s *Service) resizePty(c *call) error {
	var r api.ResizePtyRequest
	if err := c.decode(&r); err != nil {
		return err
	}
	ct, p, err := s.findProcess(c, r.ID, r.ExecID)
	if err != nil {
		return err
	}
	if streams := ct.streams(p); streams != nil {
		if err := streams.Resize(uint16(r.Width), uint16(r.Height)); err != nil {
			return err
		}
	}
	return c.reply(&api.Empty{})
}

// closeIO ends a process's input.
func (s *Service) closeIO(c *call) error {
	var r api.CloseIORequest
	if err := c.decode(&r); err != nil {
		return err
	}
	ct, p, err := s.findProcess(c, r.ID, r.ExecID)
	if err != nil {
		return err
	}
	if streams := ct.streams(p); r.Stdin && streams != nil {
		streams.CloseStdin()
	}
	return c.reply(&api.Empty{})
}
