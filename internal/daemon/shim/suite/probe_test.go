// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
	"github.com/muster-project/muster/internal/testutil/needtest"
)

// A probe whose program is missing fails every few seconds for as long as the
// pod lives.
func TestExecThatCannotStartLeavesNoFile(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		ct := running(t, c, shimtest.Spec{ID: "one", Args: forever})
		before := filesOf(t, ct)
		ok(t, ct.Exec("probe", "", "/no/such/program"))
		if _, err := ct.Begin("probe"); err == nil {
			t.Fatal("a program that does not exist was started")
		}
		must[api.DeleteResponse](t)(ct.Delete("probe"))
		if after := filesOf(t, ct); after != before {
			t.Errorf("files before: %s\nand after: %s", before, after)
		}
		remove(t, ct)
	})
}

func filesOf(t *testing.T, ct *shimtest.Container) string {
	t.Helper()
	var names []string
	for _, e := range must[[]os.DirEntry](t)(os.ReadDir(ct.Bundle)) {
		names = append(names, e.Name())
	}
	return strings.Join(names, " ")
}

// commandLines has those of the container's processes.
func commandLines(t *testing.T, ct *shimtest.Container) string {
	t.Helper()
	var pids api.PidsResponse
	ok(t, ct.Call("Pids", &api.ProcessRequest{ID: ct.ID}, &pids))
	var all strings.Builder
	for _, p := range pids.Processes {
		line, _ := os.ReadFile(filepath.Join("/proc", fmt.Sprint(p.PID), "cmdline")) // it may have ended
		all.WriteString(strings.ReplaceAll(string(line), "\x00", " ") + "\n")
	}
	return all.String()
}

// probed runs a probe in a new container until it ends with status 3. text returns its
// output when that has ended.
func probed(t *testing.T, c *shimtest.Containerd, command string) (ct *shimtest.Container, text func() string) {
	t.Helper()
	ct = running(t, c, shimtest.Spec{ID: "one", Args: forever})
	out, text := fifo(t, c, "out")
	ok(t, ct.Exec("probe", out, "sh", "-c", command))
	must[uint32](t)(ct.Begin("probe"))
	if exit := must[api.WaitResponse](t)(ct.Wait("probe")); exit.ExitStatus != 3 {
		t.Errorf("ended with %+v", exit)
	}
	return ct, text
}

// A probe that leaves a process in the background has ended all the same: its
// output ends, and with it what it left.
func TestExecLeavesAProcess(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		ct, text := probed(t, c, "sleep 98765 & setsid sleep 56789 >/dev/null 2>&1 & echo ready; until pidof -q sleep; do :; done; exit 3")
		if got := text(); got != "ready\n" {
			t.Errorf("wrote %q", got)
		}
		must[api.DeleteResponse](t)(ct.Delete("probe"))
		within(t, "what the probe left has ended", func() bool { return !strings.Contains(commandLines(t, ct), "98765") })
		if all := commandLines(t, ct); !strings.Contains(all, "56789") {
			t.Errorf("a daemon with a session of its own has ended; left are %s", all)
		}
		remove(t, ct)
	})
}

// A process that the probe has left behind keeps writing. containerd waits for its
// output up to drain_exec_sync_io_timeout, and then deletes the exec.
func TestExecLeavesAWriter(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		ct, text := probed(t, c, "while :; do echo 43210; sleep 0.1; done & exit 3")
		must[api.DeleteResponse](t)(ct.Delete("probe"))
		text() // ends
		within(t, "the writer has ended", func() bool { return !strings.Contains(commandLines(t, ct), "43210") })
		remove(t, ct)
	})
}

// containerd kills a probe that takes too long, and waits for its output.
func TestKilledExecTakesItsChildrenAlong(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		ct := running(t, c, shimtest.Spec{ID: "one", Args: forever})
		out, text := fifo(t, c, "out")
		ok(t, ct.Exec("probe", out, "sh", "-c", "sleep 98765; true"))
		must[uint32](t)(ct.Begin("probe"))
		within(t, "the probe runs", func() bool { return strings.Contains(commandLines(t, ct), "sleep 98765 \n") })
		ok(t, ct.Kill("probe", uint32(unix.SIGKILL)))
		must[api.WaitResponse](t)(ct.Wait("probe"))
		text()
		must[api.DeleteResponse](t)(ct.Delete("probe"))
		within(t, "its child has ended", func() bool { return !strings.Contains(commandLines(t, ct), "98765") })
		remove(t, ct)
	})
}

// `kubectl exec -i POD -- sh -c 'cat > file'`: containerd closes the input when
// the output ends, which therefore must not be before the process has.
func TestOutputEndsWithTheProcess(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		ct := running(t, c, shimtest.Spec{ID: "one", Args: forever})
		out, text := fifo(t, c, "out")
		gate := filepath.Join(c.Dir, "gate")
		ok(t, ct.Exec("cat", out, "sh", "-c", "exec >/dev/null 2>&1; until test -e "+gate+"; do sleep 0.02; done"))
		must[uint32](t)(ct.Begin("cat"))
		ended := make(chan struct{})
		go func() { text(); close(ended) }()
		select {
		case <-ended:
			t.Error("the output has ended while the process runs")
		case <-time.After(300 * time.Millisecond):
		}
		write(t, gate, "")
		<-ended
		must[api.WaitResponse](t)(ct.Wait("cat"))
		must[api.DeleteResponse](t)(ct.Delete("cat"))
		remove(t, ct)
	})
}

// Lines are lost when the disk of a log is full. The container goes on, and
// writes again when there is room.
func TestLogOnAFullDisk(t *testing.T) {
	needtest.Root(t)
	smallDisk(t)
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		log, first, second := filepath.Join(c.Dir, "log"), filepath.Join("/dev/shm", filepath.Base(c.Dir)+"-1"), filepath.Join("/dev/shm", filepath.Base(c.Dir)+"-2")
		t.Cleanup(func() { os.Remove(first); os.Remove(second) })
		ct := running(t, c, shimtest.Spec{
			ID: "one", Stdout: "file://" + log,
			Args: []string{"sh", "-c", "until test -e " + first + "; do sleep 0.02; done; head -c 1000000 /dev/zero || exit 1; rm " + first +
				"; until test -e " + second + "; do sleep 0.02; done; echo again; exit 7"},
		})
		free := fill(t, c.Dir)
		write(t, first, "")
		within(t, "the container has written", func() bool { _, err := os.Stat(first); return os.IsNotExist(err) })
		free()
		write(t, second, "")
		if exit := must[api.WaitResponse](t)(ct.Wait("")); exit.ExitStatus != 7 {
			t.Errorf("ended with %+v", exit)
		}
		must[api.DeleteResponse](t)(ct.Delete(""))
		if data := must[[]byte](t)(os.ReadFile(log)); !strings.HasSuffix(string(data), "again\n") {
			t.Errorf("the log of %d bytes does not end with the last line", len(data))
		}
		ct.Disconnect()
	})
}
