// SPDX-License-Identifier: Apache-2.0

package task

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/protocol"
	"github.com/muster-project/muster/internal/daemon/shim/stdio"
)

// Restore continues from the state of a service that has ended: its containers,
// and the files held for them, by name. Calls and exits follow.
func (s *Service) Restore(records []protocol.Record, held stdio.Files) error {
	for _, r := range records {
		ct := &container{recorded: true, backend: s.backend}
		if err := json.Unmarshal(r.Data, ct); err != nil {
			return fmt.Errorf("read the record of container %s: %w", r.Name, err)
		}
		s.containers[ct.key()] = ct
		s.adopt(ct, held)
	}
	// The remaining files belong to containers that are being created and to
	// processes that are being started: their calls are repeated and get them again.
	held.Close()
	return nil
}

// adopt continues with a container's processes.
func (s *Service) adopt(ct *container, held stdio.Files) {
	for _, p := range ct.processes() {
		p.ended = make(chan struct{})
		if p.Status == api.StatusPausing { // the call that pauses is repeated
			p.Status = api.StatusRunning
		}
		if ct.awaitsLaunch(p) {
			// A Start in progress is repeated, and connects and watches the process.
			// A second copy of its streams would keep the output from ending.
			continue
		}
		if files := takeFiles(held, ct.file(p, "")); len(files) > 0 {
			ct.copyStreams(p, files)
		}
		switch {
		case p.Status == api.StatusStopped:
			close(p.ended)
			if p.streams != nil {
				p.streams.ProcessEnded()
			}
		case p.PID != 0:
			s.watchExit(ct, p)
		}
	}
	ct.ending = ct.Init.Status == api.StatusStopped
	if g, err := ct.group(); err == nil && !ct.ending {
		if err := s.oom.Add(ct.key(), g, ct.OOMKills); err != nil {
			s.config.Log.Warn("watch a container's memory", "container", ct.ID, "error", err)
		}
	}
}

// awaitsLaunch reports whether Start creates the process, and has not finished.
func (c *container) awaitsLaunch(p *process) bool {
	return p.Status == api.StatusCreated && (p != c.Init || c.Restore != "")
}

// takeFiles takes the files whose names begin with prefix.
func takeFiles(held map[string]*os.File, prefix string) stdio.Files {
	files := stdio.Files{}
	for name, f := range held {
		if short, ok := strings.CutPrefix(name, prefix); ok && !strings.Contains(short, "/") {
			files[short] = f
			delete(held, name)
		}
	}
	return files
}
