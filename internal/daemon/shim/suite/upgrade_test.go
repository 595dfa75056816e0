// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
)

// metric reads a value from the service's metrics.
func metric(t *testing.T, c *shimtest.Containerd, name string) string {
	t.Helper()
	conn := must[net.Conn](t)(net.Dial("unix", filepath.Join(c.Dir, "n", "metrics.sock")))
	defer conn.Close()
	must[int](t)(io.WriteString(conn, "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"))
	text := string(must[[]byte](t)(io.ReadAll(conn)))
	_, after, found := strings.Cut(text, "\nmuster_shim_"+name+" ")
	if !found {
		t.Fatalf("no %s in %q", name, text)
	}
	value, _, _ := strings.Cut(after, "\n")
	return value
}

// The service's program can be replaced while pods run. They keep their
// processes, and whoever waits for them goes on waiting.
func TestUpgrade(t *testing.T) {
	c := newContainerd(t, "none")
	service := startService(t, c)
	out, text := fifo(t, c, "out")
	ct := running(t, c, shimtest.Spec{ID: "one", Args: []string{"sh", "-c", "read x; echo after; exit 4"}, Stdin: mkfifo(t, c, "in"), Stdout: out})
	pid := must[api.StateResponse](t)(ct.State("")).PID
	waited := make(chan api.WaitResponse)
	go func() {
		exit, err := ct.Wait("")
		if err != nil {
			t.Error(err)
		}
		waited <- exit
	}()
	within(t, "the wait is open", func() bool { return metric(t, c, "calls_open") == "1" })
	for n := range 5 {
		workers := metric(t, c, "worker_restarts_total")
		ok(t, service.Process.Signal(unix.SIGHUP))
		within(t, "another worker works", func() bool { return metric(t, c, "worker_restarts_total") != workers })
		if s := must[api.StateResponse](t)(ct.State("")); s.PID != pid || s.Status != api.StatusRunning {
			t.Fatalf("after upgrade %d: %+v, before it was process %d", n, s, pid)
		}
	}
	liveOnce(t, c, "two", 8)
	write(t, filepath.Join(c.Dir, "in"), "go\n")
	if exit := <-waited; exit.ExitStatus != 4 {
		t.Errorf("ended with %+v", exit)
	}
	if got := text(); got != "after\n" {
		t.Errorf("wrote %q", got)
	}
	must[api.DeleteResponse](t)(ct.Delete(""))
	if n := metric(t, c, "files_held"); n != "0" {
		t.Errorf("%s files are held for no container", n)
	}
}

// A reload with a program that cannot run, or is another one, changes nothing,
// and the service goes on without the file that it was started from.
func TestUpgradeFails(t *testing.T) {
	c := newContainerd(t, "none")
	good := must[[]byte](t)(os.ReadFile(c.Program))
	c.Program = filepath.Join(c.Dir, "shim")
	install := func(text []byte) {
		os.Remove(c.Program) // it runs
		ok(t, os.WriteFile(c.Program, text, 0o755))
	}
	install(good)
	service := startService(t, c)
	ct := running(t, c, shimtest.Spec{ID: "one", Args: forever})
	pid := must[api.StateResponse](t)(ct.State("")).PID
	for _, text := range []string{"no program", "#!/bin/sh\n", ""} {
		install([]byte(text))
		ok(t, service.Process.Signal(unix.SIGHUP))
		worker := workerOf(service.Process.Pid)
		ok(t, unix.Kill(worker, unix.SIGKILL))
		within(t, "another worker works", func() bool { now := workerOf(service.Process.Pid); return now != 0 && now != worker })
		if s := must[api.StateResponse](t)(ct.State("")); s.PID != pid || s.Status != api.StatusRunning {
			t.Errorf("after a reload with %q: %+v", text, s)
		}
	}
	install(good)
	ok(t, os.Remove(c.ServiceSocket()))
	ok(t, service.Process.Signal(unix.SIGHUP))
	within(t, "the service can be reached again", func() bool { _, err := os.Stat(c.ServiceSocket()); return err == nil })
	liveOnce(t, c, "two", 8)
	remove(t, ct)
}

// A second service would take the containers of the first with it when it ends.
func TestSecondService(t *testing.T) {
	c := newContainerd(t, "node")
	out, err := exec.Command(c.Program, "service", "-events", c.EventSocket(), "-socket", c.ServiceSocket(), "-metrics", filepath.Join(c.Dir, "n", "metrics.sock")).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "address already in use") {
		t.Errorf("a second service: %v: %s", err, out)
	}
	liveOnce(t, c, "one", 8)
}

// A client that waits has left, and the worker has not read of it when the
// service is upgraded. The call must not outlive the upgrade, nor end the
// supervisor and with it all pods of the node when it is answered.
func TestUpgradeAfterAClientLeft(t *testing.T) {
	c := newContainerd(t, "none")
	service := startService(t, c)
	other := running(t, c, shimtest.Spec{ID: "other", Args: forever})
	ct := running(t, c, shimtest.Spec{ID: "one", Args: forever})
	client := must[*shimtest.Container](t)(ct.Again())
	go func() { client.Call("Wait", &api.ProcessRequest{ID: ct.ID}, &api.WaitResponse{}) }() //nolint:errcheck // it is cut off
	within(t, "the wait is open", func() bool { return metric(t, c, "calls_open") == "1" })
	ok(t, unix.Kill(workerOf(service.Process.Pid), unix.SIGSTOP)) // it reads nothing any more
	client.Disconnect()
	within(t, "the client has left", func() bool { return metric(t, c, "connections") == "2" })
	workers := metric(t, c, "worker_restarts_total")
	ok(t, service.Process.Signal(unix.SIGHUP))
	within(t, "another worker works", func() bool { return metric(t, c, "worker_restarts_total") != workers })
	within(t, "the call is forgotten", func() bool { return metric(t, c, "calls_open") == "0" })
	remove(t, ct)
	if s := must[api.StateResponse](t)(other.State("")); s.Status != api.StatusRunning {
		t.Errorf("the other pod is %+v", s)
	}
	remove(t, other)
}
