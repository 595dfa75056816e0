// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"flag"
	"fmt"
	"os/exec"
	"runtime"
	"testing"
)

var loadPercent = flag.Int("load", 0, "`percent` of each second for which a busy loop competes with the machines, on each core")

// loadCores runs the loops of -load until the test ends, or until its process does.
func loadCores(t *testing.T) {
	t.Helper()
	if *loadPercent == 0 {
		return
	}
	if *loadPercent < 0 || *loadPercent > 99 {
		t.Fatalf("-load %d: want 0 to 99", *loadPercent)
	}
	script := fmt.Sprintf(`while kill -0 $PPID; do timeout 0.%02d sh -c 'while :; do :; done'; sleep 0.%02d; done`, *loadPercent, 100-*loadPercent)
	for range runtime.NumCPU() {
		loop := exec.CommandContext(t.Context(), "sh", "-c", script)
		must(t, loop.Start())
		t.Cleanup(func() { _ = loop.Wait() }) // it ends by a signal
	}
}
