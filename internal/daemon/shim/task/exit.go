// SPDX-License-Identifier: Apache-2.0

package task

import (
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/protocol"
)

// watchExit calls ended when the process ends.
func (s *Service) watchExit(ct *container, p *process) {
	s.exits.watch(p.PID, p.After, func(x protocol.Exit) { s.ended(ct, p, x) })
}

// ended handles the end of a process. For clients, the end of a container's first
// process is its last event.
func (s *Service) ended(ct *container, p *process, x protocol.Exit) {
	// A start in progress must send its event first.
	ct.starts.Wait()
	p.op.Lock()
	defer p.op.Unlock()
	if p == ct.Init {
		s.endOthers(ct)
		s.oom.Check(ct.key()) // clients expect no event after the exit
		if err := writeExit(ct.Bundle, x); err != nil {
			s.config.Log.Warn("save a container's exit status", "container", ct.ID, "error", err)
		}
	}
	if streams := ct.streams(p); streams != nil {
		streams.ProcessEnded()
	}
	ct.mu.Lock()
	defer ct.mu.Unlock()
	id := p.ExecID
	if p == ct.Init {
		id = ct.ID
	}
	p.Status, p.Exit, p.ExitedAt = api.StatusStopped, x.Status, x.At
	ct.commit(protocol.Commit{
		Events: []protocol.Event{event(ct.Namespace, &api.TaskExit{
			ContainerID: ct.ID, ID: id, PID: p.PID, ExitStatus: x.Status, ExitedAt: x.At,
		})},
		Answers: p.release(), Exits: []uint64{x.Number},
	})
	close(p.ended)
}

// endOthers waits for the container's other processes, which the kernel kills
// with the first one if they have a PID namespace of their own.
func (s *Service) endOthers(ct *container) {
	ct.mu.Lock()
	ct.ending = true
	ct.mu.Unlock()
	if ct.SharedPIDs {
		if g, err := ct.group(); err == nil {
			if err := g.Kill(); err != nil {
				s.config.Log.Error("end a container's processes", "container", ct.ID, "error", err)
			}
		}
	}
	for {
		ct.mu.Lock()
		var left *process
		for _, p := range ct.Execs {
			if p.starting || p.Status == api.StatusRunning {
				left = p
			}
		}
		ct.mu.Unlock()
		if left == nil {
			return
		}
		<-left.ended
	}
}

// release returns the responses for all calls that wait for the process's end.
func (p *process) release() []protocol.Answer {
	var answers []protocol.Answer
	for _, id := range p.waits {
		answers = append(answers, answerTo(id, &api.WaitResponse{ExitStatus: p.Exit, ExitedAt: p.ExitedAt}))
	}
	p.waits = nil
	return answers
}

// wait responds when the process has ended.
func (s *Service) wait(c *call) error {
	ct, p, err := s.process(c)
	if err != nil {
		return err
	}
	ct.mu.Lock()
	p.waits = append(p.waits, c.id)
	if p.Status == api.StatusStopped {
		s.backend.Commit(protocol.Commit{Answers: p.release()})
	}
	ct.mu.Unlock()
	s.mu.Lock()
	left := s.open[c.id]
	s.mu.Unlock()
	if left {
		ct.forgetWaits([]uint64{c.id})
	}
	return nil
}

// exitFile has the container's exit status, in case the service ends.
const exitFile = "exit.json"

// exitRecord is in the format of containerd's own shim.
type exitRecord struct {
	Timestamp time.Time `json:"Timestamp"`
	Pid       int       `json:"Pid"` //nolint:revive // the key in the file //nolint:revive
	Status    int       `json:"Status"`
}

func writeExit(bundle string, x protocol.Exit) error {
	data, err := json.Marshal(exitRecord{x.At, int(x.PID), int(x.Status)})
	if err != nil {
		return err
	}
	path := filepath.Join(bundle, exitFile)
	if err := os.WriteFile(path+".new", data, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}
