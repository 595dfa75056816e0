// SPDX-License-Identifier: Apache-2.0

package task

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// endSession kills a process that Exec added, and the processes in its session:
// the runtime creates a session for each (runc, nsexec.c). Otherwise a probe that
// times out would leave a process in the container each time. A daemon with a
// session of its own (setsid) continues.
//
// ended reports whether the process itself has ended: then its ID may belong to a
// new process, whose session must not be killed. The kernel does not reuse the ID
// while the old session has processes.
func (s *Service) endSession(ct *container, p *process, ended bool) {
	group, err := ct.group()
	if err != nil {
		return
	}
	id := int(p.PID)
	if _, state := sessionOf(id); ended && state != "" && state != "Z" {
		return
	}
	// A process may have started another just before it was killed, but none
	// after that (kernel/fork.c, copy_process).
	killed := map[int]bool{id: true}
	for range sessionRounds {
		pids, err := group.Pids()
		if err != nil {
			return
		}
		before := len(killed)
		for _, pid := range pids {
			if session, _ := sessionOf(pid); session == id && !killed[pid] {
				unix.Kill(pid, unix.SIGKILL) //nolint:errcheck // it may have ended
				killed[pid] = true
			}
		}
		if len(killed) == before {
			return
		}
	}
}

// sessionRounds limits the work if processes keep starting others; they end with
// the container.
const sessionRounds = 100

// sessionOf returns the session of a process and its state, Z for a process that
// has ended but was not reaped (proc_pid_stat(5)). Both are zero if the process
// does not exist.
func sessionOf(pid int) (session int, state string) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, ""
	}
	// The name before the last parenthesis may contain any characters.
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	if len(fields) < 4 {
		return 0, ""
	}
	session, err = strconv.Atoi(fields[3])
	if err != nil {
		return 0, ""
	}
	return session, fields[0]
}
