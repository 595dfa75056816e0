// SPDX-License-Identifier: Apache-2.0

package task

import (
	"errors"
	"io/fs"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/protocol"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// Containers returns the number of containers.
func (s *Service) Containers() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.containers)
}

// state returns the state of a process. It never blocks, because containerd waits
// two seconds.
func (s *Service) state(c *call) error {
	ct, p, err := s.process(c)
	if err != nil {
		return err
	}
	ct.mu.Lock()
	defer ct.mu.Unlock()
	status := p.Status
	if i := ct.Init.Status; status == api.StatusRunning && (i == api.StatusPaused || i == api.StatusPausing) {
		status = i
	}
	id := ct.ID
	if p != ct.Init {
		id = p.ExecID
		if p.PID == 0 {
			status = api.StatusCreated // a process that could not be started has not ended
		}
	}
	return c.reply(&api.StateResponse{
		ID: id, Bundle: ct.Bundle, PID: p.PID, Status: status, Stdin: p.IO.Stdin, Stdout: p.IO.Stdout, Stderr: p.IO.Stderr,
		Terminal: p.IO.Terminal, ExitStatus: p.Exit, ExitedAt: p.ExitedAt, ExecID: p.ExecID,
	})
}

// connect is the first call of a restarted containerd. An unknown container is no
// error.
func (s *Service) connect(c *call) error {
	answer := api.ConnectResponse{ShimPID: uint32(s.config.PID), Version: s.config.Version}
	if ct, _, err := s.process(c); err == nil {
		ct.mu.Lock()
		answer.TaskPID = ct.Init.PID
		ct.mu.Unlock()
	}
	return c.reply(&answer)
}

// pids lists the container's processes. The first one stays in the list until it
// is deleted: a restarted containerd discards containers without processes, and
// their exit status with them (containerd#6771).
func (s *Service) pids(c *call) error {
	ct, _, err := s.process(c)
	if err != nil {
		return err
	}
	var found []int
	if g, err := ct.group(); err == nil {
		if found, err = g.Pids(); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	ct.mu.Lock()
	defer ct.mu.Unlock()
	execs := map[uint32]string{}
	for _, p := range ct.Execs {
		if p.Status == api.StatusRunning {
			execs[p.PID] = p.ExecID
		}
	}
	var answer api.PidsResponse
	for _, pid := range found {
		info := api.ProcessInfo{PID: uint32(pid)}
		if id, ok := execs[info.PID]; ok {
			info.Info = api.Any{TypeURL: api.ProcessDetailsURL, Value: wire.Marshal(&api.ProcessDetails{ExecID: id})}
		}
		answer.Processes = append(answer.Processes, info)
	}
	if len(answer.Processes) == 0 && ct.Init.PID != 0 {
		answer.Processes = []api.ProcessInfo{{PID: ct.Init.PID}}
	}
	return c.reply(&answer)
}

// errFinished has the text that clients expect from containerd's own shim.
var errFinished = api.NotFound.Error("process already finished")

// kill sends a signal to a process, or to all of the container.
func (s *Service) kill(c *call) error {
	var r api.KillRequest
	if err := c.decode(&r); err != nil {
		return err
	}
	ct, p, err := s.findProcess(c, r.ID, r.ExecID)
	if err != nil {
		return err
	}
	ct.mu.Lock()
	status, pid, paused := p.Status, p.PID, ct.Init.Status == api.StatusPaused
	ct.mu.Unlock()
	if status == api.StatusStopped && !c.again { // otherwise this call may have ended it
		return errFinished
	}
	if pid == 0 {
		return api.FailedPrecondition.Error("process not created")
	}
	signal := unix.Signal(r.Signal)
	if p == ct.Init && (r.All || ct.SharedPIDs && signal == unix.SIGKILL) {
		err = s.killAll(ct, pid, signal)
	} else {
		err = s.backend.Signal(protocol.Signal{Call: c.id, PID: pid, Signal: r.Signal})
	}
	if errors.Is(err, unix.ESRCH) || errors.Is(err, fs.ErrNotExist) {
		return errFinished
	}
	if err != nil {
		return err
	}
	if p != ct.Init && signal == unix.SIGKILL {
		s.endSession(ct, p, false)
	}
	if paused && signal == unix.SIGKILL {
		// With cgroup v1, SIGKILL has no effect on a frozen process.
		if g, err := ct.group(); err == nil {
			g.Thaw() //nolint:errcheck // otherwise it ends when it is resumed
		}
	}
	return c.reply(&api.Empty{})
}

// killAll signals all processes of the container, including the first.
func (s *Service) killAll(ct *container, pid uint32, signal unix.Signal) error {
	g, err := ct.group()
	if err != nil {
		return err
	}
	if signal == unix.SIGKILL {
		return g.Kill()
	}
	// Signal 0 has no effect, but waits until the first process has begun.
	s.backend.Signal(protocol.Signal{PID: pid}) //nolint:errcheck // the group's processes are signalled next
	return g.Signal(signal)
}

// stats returns the counters of the container's cgroup. After the last process
// has ended, systemd removes the cgroup, while containerd still requests whether
// a process ran out of memory.
func (s *Service) stats(c *call) error {
	ct, _, err := s.process(c)
	if err != nil {
		return err
	}
	g, err := ct.group()
	if err != nil {
		return api.NotFound.Error("container " + ct.ID + " has no cgroup")
	}
	counters, err := g.Stats()
	if errors.Is(err, fs.ErrNotExist) {
		ct.mu.Lock()
		counters, err = g.GoneStats(ct.OOMKills), nil
		ct.mu.Unlock()
	}
	if err != nil {
		return err
	}
	return c.reply(&api.StatsResponse{Stats: counters})
}

// outOfMemory reports killed processes to containerd. kills is their number since
// the container was created.
func (s *Service) outOfMemory(name string, kills uint64) {
	s.mu.Lock()
	ct := s.containers[name]
	s.mu.Unlock()
	if ct == nil {
		return
	}
	ct.mu.Lock()
	defer ct.mu.Unlock()
	ct.OOMKills = kills
	ct.commit(protocol.Commit{Events: []protocol.Event{event(ct.Namespace, &api.TaskOOM{ContainerID: ct.ID})}})
}
