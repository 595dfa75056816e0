// SPDX-License-Identifier: Apache-2.0

package task

import (
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/protocol"
	"github.com/muster-project/muster/internal/daemon/shim/rootfs"
)

const (
	// drainTimeout limits the wait for output that other processes keep open. The
	// kubelet's call has ten seconds for everything.
	drainTimeout = 2 * time.Second
	// endTimeout limits the wait for the end of a killed process.
	endTimeout = 5 * time.Second
)

// deletedTask is the response for a repeated Delete whose first response was
// lost.
type deletedTask struct {
	api.DeleteResponse
	until time.Time
}

const remembered = 5 * time.Minute

// delete removes a process that has ended. With the first process it removes the
// container.
func (s *Service) delete(c *call) error {
	var r api.ProcessRequest
	if err := c.decode(&r); err != nil {
		return err
	}
	ct, err := s.find(c, r.ID)
	if err != nil {
		if r.ExecID == "" {
			return s.deletedBefore(c, r.ID, err)
		}
		return err
	}
	p, err := ct.process(r.ExecID)
	if err != nil {
		return err
	}
	if err := s.endCreated(c, ct, p); err != nil {
		return err
	}
	p.op.Lock()
	defer p.op.Unlock()
	ct.mu.Lock()
	status, deleted := p.Status, ct.deleted
	ct.mu.Unlock()
	if deleted && p == ct.Init { // by an earlier call whose client did not wait
		return s.deletedBefore(c, r.ID, api.NotFound.Error("container "+r.ID+" does not exist"))
	}
	if status == api.StatusRunning || status == api.StatusPaused {
		return api.FailedPrecondition.Error("the process has not ended")
	}
	if streams := ct.streams(p); streams != nil {
		if err := streams.Drain(drainTimeout); err != nil {
			s.config.Log.Warn("delete a process", "container", ct.ID, "exec", p.ExecID, "error", err)
		}
		if p != ct.Init && streams.Cut() {
			s.endSession(ct, p, true)
		}
		streams.Close()
	}
	s.endLogger(p)
	if p != ct.Init {
		return s.removeExec(c, ct, p)
	}
	if err := s.destroy(c, ct); err != nil {
		return err
	}
	if err := rootfs.Unmount(filepath.Join(ct.Bundle, "rootfs")); err != nil {
		return err
	}
	s.remove(c, ct, &api.TaskDelete{ContainerID: ct.ID, PID: p.PID, ExitStatus: p.Exit, ExitedAt: p.ExitedAt})
	return nil
}

// deletedBefore returns the response for a container that was just deleted, and
// err for one that is unknown.
func (s *Service) deletedBefore(c *call, id string, err error) error {
	s.mu.Lock()
	task, ok := s.deletedTasks[key(c.namespace, id)]
	s.mu.Unlock()
	if !ok {
		return err
	}
	return c.reply(&task.DeleteResponse)
}

// destroy deletes a container whose processes have ended from the runtime. It
// does not use --force, with which runc waits 100 ms before it checks that
// (delete.go, killContainer); that is for cleaning up after errors.
func (s *Service) destroy(c *call, ct *container) error {
	if !ct.runtime().has(ct.ID) {
		return nil // the checkpoint removed it too
	}
	err := s.run(c, ct, "delete", "delete", ct.ID)
	if err != nil {
		err = s.run(c, ct, "force-delete", "delete", "--force", ct.ID)
	}
	return err
}

// endCreated kills a first process that was created but never started.
func (s *Service) endCreated(c *call, ct *container, p *process) error {
	ct.mu.Lock()
	created := p == ct.Init && p.Status == api.StatusCreated && p.PID != 0
	ct.mu.Unlock()
	if !created {
		return nil
	}
	s.backend.Signal(protocol.Signal{Call: c.id, PID: p.PID, Signal: uint32(unix.SIGKILL)}) //nolint:errcheck // it may have ended
	return waitFor(p)
}

func waitFor(p *process) error {
	timer := time.NewTimer(endTimeout)
	defer timer.Stop()
	select {
	case <-p.ended:
		return nil
	case <-timer.C:
		return fmt.Errorf("process %d did not end within %v of being killed", p.PID, endTimeout)
	}
}

func (s *Service) removeExec(c *call, ct *container, p *process) error {
	removeFiles(ct.path(p, "pid"), ct.path(p, "json"))
	ct.mu.Lock()
	defer ct.mu.Unlock()
	delete(ct.Execs, p.ExecID)
	ct.commit(protocol.Commit{
		Release: []string{ct.file(p, "")},
		Answers: []protocol.Answer{answerTo(c.id, &api.DeleteResponse{PID: p.PID, ExitStatus: p.Exit, ExitedAt: p.ExitedAt})},
	})
	return nil
}

// remove removes a container. deleted is nil if containerd creates the event
// itself.
func (s *Service) remove(c *call, ct *container, deleted *api.TaskDelete) {
	s.oom.Remove(ct.key())
	answer := api.DeleteResponse{PID: ct.Init.PID, ExitStatus: ct.Init.Exit, ExitedAt: ct.Init.ExitedAt}
	s.mu.Lock()
	now := time.Now()
	for name, task := range s.deletedTasks {
		if now.After(task.until) {
			delete(s.deletedTasks, name)
		}
	}
	s.deletedTasks[ct.key()] = deletedTask{answer, now.Add(remembered)}
	if s.containers[ct.key()] == ct {
		delete(s.containers, ct.key())
	}
	s.mu.Unlock()
	change := protocol.Commit{
		Release: []string{ct.key() + "/"}, Answers: []protocol.Answer{answerTo(c.id, &answer)},
	}
	if deleted != nil {
		change.Events = []protocol.Event{event(ct.Namespace, deleted)}
	}
	ct.mu.Lock()
	defer ct.mu.Unlock()
	ct.deleted = true
	ct.commit(change)
}

// loggerGrace is the time between the end of a logging program's input, SIGTERM
// and SIGKILL, as with containerd's own shim (process/io.go,
// binaryIOProcTermTimeout).
const loggerGrace = 12 * time.Second

// endLogger ensures that the logging program ends, without waiting for it.
func (s *Service) endLogger(p *process) {
	if p.Logger == 0 {
		return
	}
	ended := make(chan struct{})
	s.exits.watch(p.Logger, p.LoggerAfter, func(x protocol.Exit) {
		s.backend.Commit(protocol.Commit{Exits: []uint64{x.Number}})
		close(ended)
	})
	go func() {
		for _, signal := range []unix.Signal{unix.SIGTERM, unix.SIGKILL} {
			select {
			case <-ended:
				return
			case <-time.After(loggerGrace):
				s.backend.Signal(protocol.Signal{PID: p.Logger, Signal: uint32(signal)}) //nolint:errcheck // it may have ended
			}
		}
	}()
}

// shutdown ends a shim without containers. containerd calls it after each Delete.
func (s *Service) shutdown(c *call) error {
	s.mu.Lock()
	last := len(s.containers) == 0
	s.mu.Unlock()
	if err := c.reply(&api.Empty{}); err != nil {
		return err
	}
	if last && s.config.Idle != nil {
		s.config.Idle()
	}
	return nil
}
