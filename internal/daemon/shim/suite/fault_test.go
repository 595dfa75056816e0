// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
)

// workerOf finds the process that does the service's work; 0 between two.
func workerOf(service int) int {
	paths, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", service))
	for _, path := range paths {
		data, _ := os.ReadFile(path)
		for _, child := range strings.Fields(string(data)) {
			line, _ := os.ReadFile("/proc/" + child + "/cmdline")
			if strings.Contains(string(line), "\x00worker\x00") {
				pid, _ := strconv.Atoi(child)
				return pid
			}
		}
	}
	return 0
}

// killWorkers kills one worker after the other and counts them, until stop is closed.
// Workers may live longer while no container ends: on a busy machine they take long to
// start.
func killWorkers(service int, lives, kills *atomic.Int32, stop chan struct{}) {
	const shortest = 60 * shimtest.Slowness * time.Millisecond
	longest, before := shortest, lives.Load()
	for {
		select {
		case <-stop:
			return
		case <-time.After(rand.N(longest)):
		}
		if pid := workerOf(service); pid == 0 || unix.Kill(pid, unix.SIGKILL) != nil {
			continue
		}
		kills.Add(1)
		if now := lives.Load(); now == before {
			longest = min(2*longest, 5*time.Second)
		} else {
			longest, before = shortest, now
		}
	}
}

// A worker can be killed at any time: no container, exit status, event or byte of
// output is lost. MUSTER_TEST_KILLS says how often; the soak has a thousand.
func TestWorkersAreKilled(t *testing.T) {
	wanted, _ := strconv.Atoi(os.Getenv("MUSTER_TEST_KILLS"))
	wanted = max(wanted, 50)
	c := newContainerd(t, "none")
	service := startService(t, c)
	steady := running(t, c, shimtest.Spec{ID: "steady", Args: forever})
	stop := make(chan struct{})
	var kills, lives atomic.Int32
	var killer, clients sync.WaitGroup
	killer.Go(func() { killWorkers(service.Process.Pid, &lives, &kills, stop) })
	enough := time.Now().Add(time.Duration(wanted) * 200 * time.Millisecond) // for a slow machine
	for client := range 3 {
		clients.Go(func() {
			for n := 0; !t.Failed() && int(kills.Load()) < wanted && time.Now().Before(enough); n++ {
				lives.Add(1)
				id := fmt.Sprintf("c%d-%d", client, n)
				liveOnce(t, c, id, uint32(n%200+1))
				if err := execWithOutput(steady, c.Dir, id); err != nil {
					t.Errorf("exec %s: %v", id, err)
				}
			}
		})
	}
	clients.Wait()
	close(stop)
	killer.Wait()
	t.Logf("%d workers killed during the lives of %d containers", kills.Load(), lives.Load())
	if kills.Load() < 5 {
		t.Error("that is too few to show anything")
	}
	if s := must[api.StateResponse](t)(steady.State("")); s.Status != api.StatusRunning {
		t.Errorf("the container that was there all the time is %+v", s)
	}
	remove(t, steady)
}

// liveOnce makes a container that writes and ends, and looks at all that is to be
// seen of it.
func liveOnce(t *testing.T, c *shimtest.Containerd, id string, status uint32) {
	path := filepath.Join(c.Dir, id+".out")
	if err := unix.Mkfifo(path, 0o600); err != nil {
		t.Error(err)
		return
	}
	text := make(chan [32]byte, 1)
	go func() {
		sum := sha256.New()
		if f, err := os.Open(path); err == nil {
			io.Copy(sum, f) //nolint:errcheck // the sum tells
			f.Close()
		}
		text <- [32]byte(sum.Sum(nil))
	}()
	script := fmt.Sprintf("seq 1 3000; exit %d", status)
	ct, err := c.Start(shimtest.Spec{ID: id, Args: []string{"sh", "-c", script}, Stdout: path})
	if err != nil {
		t.Errorf("%s: %v", id, err)
		return
	}
	defer ct.Disconnect()
	exit, err := life(ct)
	if err != nil || exit.ExitStatus != status {
		t.Errorf("%s: %v, ended with %+v, want %d", id, err, exit, status)
		return
	}
	if got := <-text; got != numbers {
		t.Errorf("%s: its output is not what it wrote", id)
	}
	if got, want := c.AwaitEvents(id, 4), []string{"create", "start", "exit", "delete"}; !slices.Equal(got, want) {
		t.Errorf("%s: events %v, want %v", id, got, want)
	}
}

var numbers = func() [32]byte {
	var b strings.Builder
	for i := 1; i <= 3000; i++ {
		fmt.Fprintln(&b, i)
	}
	return sha256.Sum256([]byte(b.String()))
}()

// life takes a container from Create to the end of its shim, if that has no other.
func life(ct *shimtest.Container) (exit api.WaitResponse, err error) {
	if _, err := ct.Create(); err != nil {
		return exit, fmt.Errorf("create: %w", err)
	}
	if _, err := ct.Begin(""); err != nil {
		return exit, fmt.Errorf("start: %w", err)
	}
	if exit, err = ct.Wait(""); err != nil {
		return exit, fmt.Errorf("wait: %w", err)
	}
	if _, err := ct.Delete(""); err != nil {
		return exit, fmt.Errorf("delete: %w", err)
	}
	return exit, ct.Call("Shutdown", &api.ProcessRequest{ID: ct.ID}, &api.Empty{})
}

// Without the service pods get shims of their own.
func TestServiceIsDown(t *testing.T) {
	c := newContainerd(t, "none")
	service := startService(t, c)
	ok(t, service.Process.Kill())
	service.Wait() //nolint:errcheck // it was killed
	liveOnce(t, c, "one", 5)
}

// A service that answers late, as on a busy host, still gets the pod.
func TestServiceIsSlow(t *testing.T) {
	c := newContainerd(t, "none")
	service := startService(t, c)
	within(t, "the service listens", func() bool { // its socket exists before that
		conn, err := net.Dial("unix", c.ServiceSocket())
		return err == nil && conn.Close() == nil
	})
	ok(t, service.Process.Signal(unix.SIGSTOP))
	late := time.AfterFunc(time.Second, func() { _ = service.Process.Signal(unix.SIGCONT) })
	defer late.Stop()
	ct := running(t, c, shimtest.Spec{ID: "one", Args: forever})
	pid := must[api.StateResponse](t)(ct.State("")).PID
	status := string(must[[]byte](t)(os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))))
	if !strings.Contains(status, fmt.Sprintf("PPid:\t%d\n", service.Process.Pid)) {
		t.Errorf("the service %d is not the container's parent:\n%s", service.Process.Pid, status)
	}
	must[api.DeleteResponse](t)(ct.Remove())
}

// A service that hangs keeps no pod from starting.
func TestServiceHangs(t *testing.T) {
	c := newContainerd(t, "none")
	service := startService(t, c)
	ok(t, service.Process.Signal(unix.SIGSTOP))
	liveOnce(t, c, "one", 5)
}

// The end of the service itself is the end of its containers: containerd takes
// the closed connection for that and runs `delete`, which leaves nothing.
func TestServiceIsKilled(t *testing.T) {
	c := newContainerd(t, "none")
	service := startService(t, c)
	ct := running(t, c, shimtest.Spec{ID: "one", Args: forever})
	pid := must[api.StateResponse](t)(ct.State("")).PID
	ok(t, service.Process.Kill())
	service.Wait() //nolint:errcheck // it was killed
	if exit := must[api.DeleteResponse](t)(ct.Remove()); exit.ExitStatus != 137 || exit.PID != pid {
		t.Errorf("removed with %+v", exit)
	}
	within(t, "its process has ended", func() bool { return unix.Kill(int(pid), 0) != nil })
	if out, err := exec.Command("ls", filepath.Join(c.Dir, "runc", "test")).Output(); err != nil || len(out) > 0 {
		t.Errorf("the runtime still has %s", out)
	}
}
