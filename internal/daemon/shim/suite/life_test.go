// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
)

// fifo makes a fifo with a reader, which gives all that was written to it when
// its writers have ended.
func fifo(t *testing.T, c *shimtest.Containerd, name string) (path string, text func() string) {
	t.Helper()
	path = filepath.Join(c.Dir, name)
	ok(t, unix.Mkfifo(path, 0o600))
	f := must[*os.File](t)(os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0))
	return path, func() string {
		defer f.Close()
		return string(must[[]byte](t)(io.ReadAll(f)))
	}
}

func TestLife(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		out, text := fifo(t, c, "out")
		ct := must[*shimtest.Container](t)(c.Start(shimtest.Spec{ID: "one", Args: []string{"sh", "-c", "echo hello; exit 7"}, Stdout: out}))
		pid := must[uint32](t)(ct.Create())
		if s := must[api.StateResponse](t)(ct.State("")); s.Status != api.StatusCreated || s.PID != pid {
			t.Errorf("created: %+v", s)
		}
		if again := must[uint32](t)(ct.Begin("")); again != pid {
			t.Errorf("started as process %d, created as %d", again, pid)
		}
		if exit := must[api.WaitResponse](t)(ct.Wait("")); exit.ExitStatus != 7 || exit.ExitedAt.IsZero() {
			t.Errorf("ended with %+v", exit)
		}
		if got := text(); got != "hello\n" {
			t.Errorf("wrote %q", got)
		}
		if exit := must[api.DeleteResponse](t)(ct.Delete("")); exit.ExitStatus != 7 || exit.PID != pid {
			t.Errorf("deleted with %+v", exit)
		}
		if exit, err := ct.Delete(""); err != nil || exit.ExitStatus != 7 {
			t.Errorf("deleted again: %+v, %v; the first answer may have been lost", exit, err)
		}
		ok(t, ct.Call("Shutdown", &api.ProcessRequest{ID: "one"}, &api.Empty{}))
		ct.Disconnect()
		if got, want := c.AwaitEvents("one", 4), []string{"create", "start", "exit", "delete"}; !slices.Equal(got, want) {
			t.Errorf("events %v, want %v", got, want)
		}
	})
}

func TestShimEndsWithItsPod(t *testing.T) {
	c := newContainerd(t, "pod")
	ct := running(t, c, shimtest.Spec{ID: "one", Args: forever})
	if n := len(c.Processes()); n != 1 {
		t.Errorf("%d shims for one pod", n)
	}
	remove(t, ct)
	within(t, "the shim has ended", func() bool { return len(c.Processes()) == 0 })
}

// Whoever has the answer to Start may send signals to the container's program,
// and not to the runtime's that makes way for it. With crun it may be that yet, as
// its own start does not wait.
func TestSignalsAreForTheProgram(t *testing.T) {
	if filepath.Base(os.Getenv("MUSTER_TEST_RUNTIME")) == "crun" {
		t.Skip("not so with crun")
	}
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		for n := range 10 {
			ct := must[*shimtest.Container](t)(c.Start(shimtest.Spec{ID: fmt.Sprint("c", n), Args: forever}))
			pid := must[uint32](t)(ct.Create())
			must[uint32](t)(ct.Begin(""))
			ok(t, ct.Call("Kill", &api.KillRequest{ID: ct.ID, Signal: uint32(unix.SIGWINCH), All: n%2 == 1}, &api.Empty{})) // which ends nothing
			if name := must[[]byte](t)(os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))); string(name) != "sleep\n" {
				t.Errorf("a signal after its start went to %q", name)
			}
			remove(t, ct)
		}
	})
}

// A Delete that takes longer than its caller waits is followed by another, which
// has the same answer and does nothing (containerd#7496).
func TestDeleteTwiceAtATime(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		for n := range 5 {
			id := fmt.Sprint("c", n)
			ct := running(t, c, shimtest.Spec{ID: id, Args: []string{"sh", "-c", "exit 6"}})
			must[api.WaitResponse](t)(ct.Wait(""))
			var callers sync.WaitGroup
			for range 3 {
				again := must[*shimtest.Container](t)(ct.Again())
				callers.Go(func() {
					defer again.Disconnect()
					if exit, err := again.Delete(""); err != nil || exit.ExitStatus != 6 {
						t.Errorf("deleted with %+v, %v", exit, err)
					}
				})
			}
			callers.Wait()
			ct.Disconnect()
			liveOnce(t, c, id+"-next", 1) // events have an order, so there are no more of the first
			if got, want := c.Topics(id), []string{"create", "start", "exit", "delete"}; !slices.Equal(got, want) {
				t.Errorf("events %v, want %v", got, want)
			}
		}
	})
}
