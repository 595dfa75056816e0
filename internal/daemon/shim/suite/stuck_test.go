// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
	"github.com/muster-project/muster/internal/testutil/needtest"
)

// hungDisk is a folder into which nobody can write and come back, not even to
// be killed, until heal is called.
func hungDisk(t *testing.T) (dir string, heal func()) {
	t.Helper()
	needtest.Program(t, "mke2fs")
	dir = must[string](t)(os.MkdirTemp("", "hung"))
	image := dir + ".img"
	ok(t, os.WriteFile(image, nil, 0o600))
	ok(t, os.Truncate(image, 4<<20))
	for _, line := range [][]string{{"mke2fs", "-q", "-F", image}, {"mount", "-o", "loop", image, dir}, {"fsfreeze", "--freeze", dir}} {
		if out, err := exec.Command(line[0], line[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", line, err, out)
		}
	}
	heal = func() { exec.Command("fsfreeze", "--unfreeze", dir).Run() } //nolint:errcheck // it may be healed
	t.Cleanup(func() {
		heal()
		within(t, "nobody uses the disk", func() bool { return unix.Unmount(dir, 0) == nil })
		os.Remove(dir)
		os.Remove(image)
	})
	return dir, heal
}

// A process that hangs in the kernel cannot be killed. Nobody else of its pod or
// node has to wait for it.
func TestProcessHangsInTheKernel(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		dir, heal := hungDisk(t)
		if len(c.Rootfs) > 0 {
			c.Rootfs = []api.Mount{{Type: "bind", Source: "/", Options: []string{"rbind"}}} // with the disk
		}
		stuck := running(t, c, shimtest.Spec{ID: "stuck", Args: []string{"sh", "-c", "echo > " + dir + "/file"}})
		pid := must[api.StateResponse](t)(stuck.State("")).PID
		looks := 0 // any program hangs for a moment while it is loaded
		within(t, "it hangs", func() bool {
			stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
			if looks++; !strings.Contains(string(stat), ") D ") {
				looks = 0
			}
			return looks > 20
		})
		ok(t, stuck.Kill("", uint32(unix.SIGKILL)))
		other := must[*shimtest.Container](t)(stuck.Join(shimtest.Spec{ID: "other", Args: []string{"sh", "-c", "exit 3"}}))
		if exit, err := life(other); err != nil || exit.ExitStatus != 3 {
			t.Errorf("another of its pod: %+v, %v", exit, err)
		}
		if s := must[api.StateResponse](t)(stuck.State("")); s.Status != api.StatusRunning {
			t.Errorf("it is %+v", s)
		}
		if _, err := stuck.Delete(""); !is(err, api.FailedPrecondition) {
			t.Errorf("delete: %v", err)
		}
		heal()
		if exit := must[api.WaitResponse](t)(stuck.Wait("")); exit.ExitStatus != 137 {
			t.Errorf("it ended with %+v", exit)
		}
		must[api.DeleteResponse](t)(stuck.Delete(""))
	})
}

// A containerd that starts gives each shim five seconds to answer, and else takes
// its containers for lost (containerd#13848). A worker that hangs is replaced in
// less.
func TestWorkerHangs(t *testing.T) {
	c := newContainerd(t, "none")
	service := startService(t, c)
	ct := running(t, c, shimtest.Spec{ID: "one", Args: forever})
	worker := workerOf(service.Process.Pid)
	ok(t, unix.Kill(worker, unix.SIGSTOP))
	if s := must[api.StateResponse](t)(ct.State("")); s.Status != api.StatusRunning {
		t.Errorf("it is %+v", s)
	}
	if now := workerOf(service.Process.Pid); now == worker {
		t.Error("it answered while it was stopped")
	}
	remove(t, ct)
}

// A start that hangs holds up no other container, and not even the end of one
// after another worker has taken it over.
func TestStartHangs(t *testing.T) {
	c := newContainerd(t, "none")
	service := startService(t, c)
	logger, pid := filepath.Join(c.Dir, "logger"), filepath.Join(c.Dir, "logger.pid")
	ok(t, os.WriteFile(logger, fmt.Appendf(nil, "#!/bin/sh\necho $$ > %s\nexec sleep 1000\n", pid), 0o700)) // never says that it is ready
	ct := running(t, c, shimtest.Spec{ID: "one", Args: forever})
	ok(t, ct.Exec("hangs", "binary-v2://"+logger, "true"))
	other := must[*shimtest.Container](t)(ct.Again())
	started := make(chan error)
	go func() {
		_, err := other.Begin("hangs")
		started <- err
	}()
	read := func() int {
		text, _ := os.ReadFile(pid)
		n, _ := strconv.Atoi(strings.TrimSpace(string(text)))
		return n
	}
	within(t, "it hangs", func() bool { return read() != 0 })
	worker := workerOf(service.Process.Pid)
	ok(t, unix.Kill(worker, unix.SIGKILL))
	within(t, "another worker works", func() bool { now := workerOf(service.Process.Pid); return now != 0 && now != worker })
	liveOnce(t, c, "two", 8)
	ok(t, unix.Kill(read(), unix.SIGKILL))
	if err := <-started; err == nil || !strings.Contains(err.Error(), "ready") {
		t.Errorf("the start that hung: %v", err)
	}
	must[api.DeleteResponse](t)(ct.Delete("hangs"))
	remove(t, ct)
}
