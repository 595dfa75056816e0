// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"fmt"
	"os"
	"runtime/debug"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/daemon/shim/protocol"
	"github.com/muster-project/muster/internal/daemon/shim/supervisor"
)

const (
	// quiet is the time after the last call when memory is returned.
	quiet = 2 * time.Second
	// garbage is how many bytes must have been allocated since the last time.
	// Returning memory takes 2 ms of CPU time, and containerd requests counters
	// every few seconds.
	garbage = 512 << 10
)

// memoryTrimmer returns memory to the kernel once after each burst of calls.
type memoryTrimmer struct {
	supervisor.Worker
	timer *time.Timer
}

func newMemoryTrimmer(w supervisor.Worker) memoryTrimmer {
	var h heap
	return memoryTrimmer{w, time.AfterFunc(quiet, h.giveBack)}
}

func (f memoryTrimmer) Call(c protocol.Call) {
	f.timer.Reset(quiet)
	f.Worker.Call(c)
}

// heap is the memory of this process.
type heap struct {
	mu   sync.Mutex
	kept int // private bytes when memory was last returned
}

func (h *heap) giveBack() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if private() < h.kept+garbage {
		return
	}
	debug.FreeOSMemory()
	h.kept = private()
}

// private returns how many bytes only this process uses (proc_pid_statm(5)).
// Reading Go's own statistics would take 0.4 MB.
func private() int {
	statm, _ := os.ReadFile("/proc/self/statm") // always exists
	var size, resident, shared int
	fmt.Sscan(string(statm), &size, &resident, &shared) //nolint:errcheck // as said
	return (resident - shared) * os.Getpagesize()
}
