// SPDX-License-Identifier: Apache-2.0

package task

import (
	"sync"
	"time"

	"github.com/muster-project/muster/internal/daemon/shim/protocol"
)

// exits passes the end of processes to their watchers. A process may have ended
// before the program that started it has reported its ID.
type exits struct {
	mu        sync.Mutex
	watches   map[uint32]func(protocol.Exit)
	unclaimed []protocol.Exit
}

// keepUnclaimed is how long an exit without a watcher is kept. It is longer than
// any program may take that starts a process.
const keepUnclaimed = runtimeTimeout + time.Minute

func (e *exits) init() { e.watches = map[uint32]func(protocol.Exit){} }

// watch calls f once, when the process ends or if it has already ended. Exits
// with numbers up to after belong to earlier processes with the same ID.
func (e *exits) watch(pid uint32, after uint64, f func(protocol.Exit)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i, x := range e.unclaimed {
		if x.PID == pid && x.Number > after {
			e.unclaimed = append(e.unclaimed[:i:i], e.unclaimed[i+1:]...)
			go f(x)
			return
		}
	}
	e.watches[pid] = f
}

// add passes an exit to its watcher, or keeps it for a while if there is none. It
// returns the numbers of exits that are no longer needed.
func (e *exits) add(x protocol.Exit) (stale []uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if f := e.watches[x.PID]; f != nil {
		delete(e.watches, x.PID)
		go f(x)
		return nil
	}
	e.unclaimed = append(e.unclaimed, x)
	for len(e.unclaimed) > 0 && x.At.Sub(e.unclaimed[0].At) > keepUnclaimed {
		stale = append(stale, e.unclaimed[0].Number)
		e.unclaimed = e.unclaimed[1:]
	}
	return stale
}

// Exited handles the end of a process.
func (s *Service) Exited(x protocol.Exit) {
	if stale := s.exits.add(x); len(stale) > 0 {
		go s.backend.Commit(protocol.Commit{Exits: stale})
	}
}
