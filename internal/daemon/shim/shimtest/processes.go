// SPDX-License-Identifier: Apache-2.0

package shimtest

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Processes returns the directories in /proc of this containerd's shims,
// including the service.
func (c *Containerd) Processes() []string {
	var found []string
	all, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range all {
		line, err := os.ReadFile(dir + "/cmdline")
		if err == nil && strings.HasPrefix(string(line), c.Program+"\x00") && strings.Contains(string(line), c.Dir) {
			found = append(found, dir)
		}
	}
	return found
}

// endProcesses kills shims that were not shut down: they would wait some minutes
// for a containerd.
func (c *Containerd) endProcesses() {
	for _, dir := range c.Processes() {
		if pid, err := strconv.Atoi(filepath.Base(dir)); err == nil {
			unix.Kill(pid, unix.SIGKILL) //nolint:errcheck // it has ended just now
		}
	}
}
