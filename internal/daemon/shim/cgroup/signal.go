// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// Signal sends a signal to every process in the group and in those below it. The
// error is fs.ErrNotExist if the group was removed.
func (g Group) Signal(s unix.Signal) error {
	pids, err := g.others()
	if err != nil {
		return err
	}
	return signal(pids, s)
}

// others returns the processes of the group, and ErrShared if this process is
// among them: a runtime can be configured to leave a container in its caller's
// cgroup.
func (g Group) others() ([]int, error) {
	pids, err := g.Pids()
	if err == nil && slices.Contains(pids, os.Getpid()) {
		return nil, fmt.Errorf("signal the processes of %s: %w", g.top(), ErrShared)
	}
	return pids, err
}

func signal(pids []int, s unix.Signal) error {
	var errs []error
	for _, pid := range pids {
		if err := unix.Kill(pid, s); err != nil && err != unix.ESRCH {
			errs = append(errs, fmt.Errorf("send %v to process %d: %w", s, pid, err))
		}
	}
	return errors.Join(errs...)
}

// rounds limits how often Kill signals new processes. The first round stops the
// processes from starting others, unless the kernel is slow to freeze one.
const rounds = 100

// Kill sends SIGKILL to every process in the group and in those below it, even if
// they are frozen. When it returns, all have received the signal, but they may
// not have ended. It is no error if the group was removed.
func (g Group) Kill() error {
	signalled := map[int]bool{}
	for range rounds {
		pids, err := g.others()
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		pids = slices.DeleteFunc(pids, func(pid int) bool { return signalled[pid] })
		if len(pids) == 0 || g.killAtOnce() {
			return nil
		}
		if err := g.killEach(signalled); err != nil {
			return err
		}
	}
	return fmt.Errorf("kill the processes of %s: new processes kept appearing", g.top())
}

// killAtOnce lets the kernel kill all of them, which Linux supports since 5.14 on
// cgroup v2.
func (g Group) killAtOnce() bool {
	return g.on.unified != "" && writeFile(g.top()+"/cgroup.kill", "1") == nil
}

// killEach freezes the processes while it signals them, so that they cannot start
// others.
func (g Group) killEach(signalled map[int]bool) error {
	// Freezing saves rounds; without it more rounds are needed.
	_ = g.freeze(g.top(), true)
	pids, err := g.others()
	for _, pid := range pids {
		signalled[pid] = true
	}
	err = errors.Join(err, signal(pids, unix.SIGKILL))
	// On v1 a frozen process receives the signal when it is thawed. Several
	// groups may be frozen: a container's processes can freeze groups below their
	// own.
	thawed := each(g.top(), func(dir string) error { return g.freeze(dir, false) })
	if err = errors.Join(err, thawed); errors.Is(err, fs.ErrNotExist) {
		return nil // the next round detects a removed group
	}
	return err
}

// Thaw resumes the processes of a frozen group. It does not affect others.
func (g Group) Thaw() error { return g.freeze(g.top(), false) }

func (g Group) freeze(dir string, frozen bool) error {
	switch {
	case g.on.unified != "" && frozen:
		return writeFile(dir+"/cgroup.freeze", "1")
	case g.on.unified != "":
		return writeFile(dir+"/cgroup.freeze", "0")
	case frozen:
		return writeFile(dir+"/freezer.state", "FROZEN")
	default:
		return writeFile(dir+"/freezer.state", "THAWED")
	}
}
