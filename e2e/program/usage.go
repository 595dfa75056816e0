// SPDX-License-Identifier: Apache-2.0

package program

import (
	"os/exec"
	"time"

	"github.com/prometheus/procfs"
)

// Usage is what one run of a program has taken.
type Usage struct {
	Wall, CPU time.Duration
	Memory    int64 // peak of its first process, in bytes
}

// Measure runs a program. It returns the usage also if the program fails.
func Measure(cmd *exec.Cmd) (u Usage, err error) {
	begun := time.Now()
	if err := cmd.Start(); err != nil {
		return u, err
	}
	ended := make(chan error)
	go func() { ended <- cmd.Wait() }()
	for running := true; running; {
		u.Memory = max(u.Memory, PeakMemory(cmd.Process.Pid))
		select {
		case err = <-ended:
			running = false
		case <-time.After(10 * time.Millisecond):
		}
	}
	u.Wall, u.CPU = time.Since(begun), cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()
	return u, err
}

// PeakMemory returns the most bytes that a process has had resident, or 0 if it has ended. ru_maxrss of
// getrusage(2) would include the memory of this process, which it had before execve.
func PeakMemory(pid int) int64 {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return 0
	}
	status, _ := process.NewStatus() // empty after an error
	return int64(status.VmHWM)       //nolint:gosec // far below 2^63
}
