// SPDX-License-Identifier: Apache-2.0

// Package pressure reads how long the tasks of a control group wait for CPU, memory and disks
// (Documentation/accounting/psi.rst in the kernel).
package pressure

import (
	"fmt"
	"os"
	"path/filepath"
)

// Services is the control group of systemd's services.
const Services = "/sys/fs/cgroup/system.slice"

// Stalls are the percentages of the last ten seconds in which a task has waited. They are 0 if the kernel does not measure them.
type Stalls struct{ CPU, Memory, IO float64 }

// Of returns the stalls of the control group in a directory.
func Of(group string) Stalls {
	read := func(resource string) float64 {
		text, _ := os.ReadFile(filepath.Join(group, resource+".pressure"))
		return Percent(text)
	}
	return Stalls{CPU: read("cpu"), Memory: read("memory"), IO: read("io")}
}

// Percent returns the value for Stalls from the content of one file.
func Percent(text []byte) (percent float64) {
	_, _ = fmt.Sscanf(string(text), "some avg10=%f", &percent)
	return percent
}

// High reports whether tasks wait for a resource at least half of the time.
func (s Stalls) High() bool { return max(s.CPU, s.Memory, s.IO) >= 50 }

func (s Stalls) String() string {
	return fmt.Sprintf("%.0f %% of the time for CPU, %.0f %% for memory and %.0f %% for disks", s.CPU, s.Memory, s.IO)
}
