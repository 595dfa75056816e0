// SPDX-License-Identifier: Apache-2.0

package task

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/cgroup"
	"github.com/muster-project/muster/internal/daemon/shim/protocol"
	"github.com/muster-project/muster/internal/daemon/shim/stdio"
)

// start starts a container's first process, or a process that Exec added.
func (s *Service) start(c *call) error {
	ct, p, err := s.process(c)
	if err != nil {
		return err
	}
	// The exit of a process that ends at once is handled after this, so that its
	// event follows that of the start.
	p.op.Lock()
	defer p.op.Unlock()
	if err := ct.mayStart(p); err != nil {
		return err
	}
	var started api.Event
	switch {
	case p != ct.Init:
		if err := s.startExec(c, ct, p); err != nil {
			return err
		}
		started = &api.TaskExecStarted{ContainerID: ct.ID, ExecID: p.ExecID, PID: p.PID}
	case ct.Restore != "":
		if err := s.restore(c, ct); err != nil {
			return err
		}
		started = &api.TaskStart{ContainerID: ct.ID, PID: p.PID}
	default:
		if err := s.startInit(c, ct); err != nil {
			return err
		}
		started = &api.TaskStart{ContainerID: ct.ID, PID: p.PID}
	}
	ct.mu.Lock()
	defer ct.mu.Unlock()
	p.Status, p.starting = api.StatusRunning, false
	ct.conclude(c, started, &api.PID{PID: p.PID})
	if p != ct.Init || ct.Restore != "" {
		s.watchExit(ct, p)
	}
	return nil
}

// mayStart returns an error if a process cannot start. Otherwise the container's
// end waits for its end from then on.
func (c *container) mayStart(p *process) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case p.Status != api.StatusCreated:
		return api.FailedPrecondition.Error("the process was started before")
	case p != c.Init && c.ending:
		return api.FailedPrecondition.Error("container " + c.ID + " is not running")
	}
	p.starting = true
	return nil
}

// execFifo returns the fifo at which runc's init waits before it executes the
// container's program (libcontainer/container_linux.go, exec).
func (c *container) execFifo() string { return filepath.Join(c.runtime().root(), c.ID, "exec.fifo") }

// hasExecFifo reports whether the container's runtime is runc. crun has a fifo of
// the same name with the opposite direction (libcrun/status.c), and another file
// for its state.
func (c *container) hasExecFifo() bool {
	for _, path := range []string{c.execFifo(), filepath.Join(filepath.Dir(c.execFifo()), "state.json")} {
		if _, err := os.Stat(path); err != nil {
			return false
		}
	}
	return true
}

// startInit opens the fifo. `runc start` does nothing else, but takes 5 ms to
// begin. Other runtimes are executed.
func (s *Service) startInit(c *call, ct *container) error {
	if !ct.ExecFifo {
		return s.run(c, ct, "start", "start", ct.ID)
	}
	err := s.backend.ReleaseExecFifo(protocol.ExecFifo{Call: c.id, PID: ct.Init.PID, Path: ct.execFifo()})
	if errors.Is(err, unix.ESRCH) {
		return errors.New("OCI runtime start failed: the container's first process has ended")
	}
	if err != nil {
		return fmt.Errorf("OCI runtime start failed: open %s: %w", ct.execFifo(), err)
	}
	return nil
}

// startExec starts an additional process. If that fails, the process counts as
// ended and waiting calls return, as with containerd's own shim.
func (s *Service) startExec(c *call, ct *container, p *process) error {
	err := s.launch(c, ct, p, []string{"exec", "--detach", "--process", ct.path(p, "json")})
	if err == nil {
		return nil
	}
	ct.mu.Lock()
	defer ct.mu.Unlock()
	p.Status, p.starting = api.StatusStopped, false
	ct.commit(protocol.Commit{Answers: p.release()})
	close(p.ended)
	return err
}

// restore starts the container's processes from a checkpoint.
func (s *Service) restore(c *call, ct *container) error {
	work := ct.Options.CriuWorkPath
	if work == "" {
		work = filepath.Join(ct.Bundle, "work")
	}
	args := []string{"restore", "--detach", "--no-subreaper", "--bundle", ct.Bundle, "--image-path", ct.Restore, "--work-path", work}
	if ct.ParentPath != "" {
		args = append(args, "--parent-path", ct.ParentPath)
	}
	if ct.Options.NoPivotRoot {
		args = append(args, "--no-pivot")
	}
	if err := s.launch(c, ct, ct.Init, args); err != nil {
		return err
	}
	if g, err := cgroup.Of(int(ct.Init.PID)); err == nil {
		ct.mu.Lock()
		ct.Cgroup = g.String()
		ct.mu.Unlock()
		go s.watchMemory(ct)
	}
	return nil
}

// exec adds a process, which Start starts. Its specification is stored in the
// bundle until then.
func (s *Service) exec(c *call) error {
	var r api.ExecProcessRequest
	if err := c.decode(&r); err != nil {
		return err
	}
	ct, err := s.find(c, r.ID)
	if err != nil {
		return err
	}
	p := newProcess(r.ExecID, stdio.Spec{Terminal: r.Terminal, Stdin: r.Stdin, Stdout: r.Stdout, Stderr: r.Stderr})
	ct.mu.Lock()
	defer ct.mu.Unlock()
	if r.ExecID == "" || ct.Execs[r.ExecID] != nil {
		return api.AlreadyExists.Error("process " + r.ExecID + " of container " + ct.ID + " exists")
	}
	if ct.Init.Status == api.StatusStopped || ct.Init.Status == api.StatusPaused {
		return api.FailedPrecondition.Error("container " + ct.ID + " is not running")
	}
	if err := writeProcess(ct.path(p, "json"), r.Spec.Value, r.Terminal); err != nil {
		return err
	}
	ct.Execs[r.ExecID] = p
	ct.conclude(c, &api.TaskExecAdded{ContainerID: ct.ID, ExecID: p.ExecID}, &api.Empty{})
	return nil
}

// writeProcess writes the runtime specification's Process for the runtime. The
// request, not the specification, determines whether it has a terminal.
func writeProcess(path string, spec []byte, terminal bool) error {
	var process map[string]json.RawMessage
	if err := json.Unmarshal(spec, &process); err != nil {
		return api.InvalidArgument.Error("the process's specification: " + err.Error())
	}
	process["terminal"] = json.RawMessage(fmt.Sprint(terminal))
	data, err := json.Marshal(process)
	if err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o600)
}
