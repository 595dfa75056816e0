// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
)

// running makes and starts a container.
func running(t *testing.T, c *shimtest.Containerd, s shimtest.Spec) *shimtest.Container {
	t.Helper()
	ct := must[*shimtest.Container](t)(c.Start(s))
	must[uint32](t)(ct.Create())
	must[uint32](t)(ct.Begin(""))
	return ct
}

// remove ends a container.
func remove(t *testing.T, ct *shimtest.Container) {
	t.Helper()
	if err := ct.Kill("", uint32(unix.SIGKILL)); err != nil && !is(err, api.NotFound) {
		t.Error(err)
	}
	must[api.WaitResponse](t)(ct.Wait(""))
	must[api.DeleteResponse](t)(ct.Delete(""))
	ok(t, ct.Call("Shutdown", &api.ProcessRequest{ID: ct.ID}, &api.Empty{}))
	ct.Disconnect()
}

func is(err error, c api.Code) bool {
	var s *api.Status
	return errors.As(err, &s) && s.Code == c
}

var forever = []string{"sleep", "1000000"}

func TestExec(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		ct := running(t, c, shimtest.Spec{ID: "one", Args: forever})
		out, text := fifo(t, c, "out")
		ok(t, ct.Exec("init", out, "sh", "-c", "echo in; exit 3")) // a name that nobody may take for the first process
		if err := ct.Exec("init", out, "true"); !is(err, api.AlreadyExists) {
			t.Errorf("a second of the same name: %v", err)
		}
		must[uint32](t)(ct.Begin("init"))
		if exit := must[api.WaitResponse](t)(ct.Wait("init")); exit.ExitStatus != 3 {
			t.Errorf("ended with %+v", exit)
		}
		if got := text(); got != "in\n" {
			t.Errorf("wrote %q", got)
		}
		must[api.DeleteResponse](t)(ct.Delete("init"))
		if _, err := ct.State("init"); !is(err, api.NotFound) {
			t.Errorf("after delete: %v", err)
		}
		ok(t, ct.Exec("no", "", "no-such-program"))
		if _, err := ct.Begin("no"); err == nil || !strings.Contains(err.Error(), "no-such-program") {
			t.Errorf("a program that is not there: %v", err)
		}
		if s := must[api.StateResponse](t)(ct.State("no")); s.Status != api.StatusCreated || s.PID != 0 {
			t.Errorf("what could not be started is %+v", s)
		}
		must[api.WaitResponse](t)(ct.Wait("no")) // for nothing
		must[api.DeleteResponse](t)(ct.Delete("no"))
		if s := must[api.StateResponse](t)(ct.State("")); s.Status != api.StatusRunning {
			t.Errorf("the container is %+v", s)
		}
		remove(t, ct)
	})
}

// Clients take the end of the first process for the end of the container
// (containerd#10603): those of the others come before it.
func TestFirstProcessIsTheLastToEnd(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		ct := running(t, c, shimtest.Spec{ID: "one", Args: forever})
		for _, id := range []string{"a", "b"} {
			ok(t, ct.Exec(id, "", forever...))
			must[uint32](t)(ct.Begin(id))
		}
		remove(t, ct)
		got := c.AwaitEvents("one", 10)
		last := slices.Index(got, "exit")
		for _, e := range []string{"exit:a", "exit:b"} {
			if i := slices.Index(got, e); i < 0 || i > last {
				t.Errorf("%s does not come before exit: %v", e, got)
			}
		}
		if got[len(got)-1] != "delete" {
			t.Errorf("the last event is not delete: %v", got)
		}
	})
}

func TestSignals(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		out := c.Dir + "/out"
		ct := running(t, c, shimtest.Spec{ID: "one", Stdout: "file://" + out, Args: []string{"sh", "-c", "trap 'exit 9' TERM; echo ready; while :; do sleep 0.01; done"}})
		within(t, "it takes signals", func() bool {
			text, _ := os.ReadFile(out)
			return string(text) == "ready\n"
		})
		if _, err := ct.Delete(""); !is(err, api.FailedPrecondition) {
			t.Errorf("delete while it runs: %v", err)
		}
		ok(t, ct.Kill("", uint32(unix.SIGTERM)))
		if exit := must[api.WaitResponse](t)(ct.Wait("")); exit.ExitStatus != 9 {
			t.Errorf("ended with %+v", exit)
		}
		if err := ct.Kill("", uint32(unix.SIGTERM)); !is(err, api.NotFound) {
			t.Errorf("signal after its end: %v", err)
		}
		must[api.DeleteResponse](t)(ct.Delete(""))
	})
}

// A signal for the whole container reaches each process once. The first one's end
// is no reason to say that there was nobody to signal.
func TestSignalsForAll(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		out := c.Dir + "/out"
		script := "trap 'echo got' USR1; echo ready; while :; do sleep 0.01; done"
		ct := running(t, c, shimtest.Spec{ID: "one", Stdout: "file://" + out, Args: []string{"sh", "-c", script}})
		wrote := func(want string) func() bool {
			return func() bool {
				text, _ := os.ReadFile(out)
				return string(text) == want
			}
		}
		within(t, "it takes signals", wrote("ready\n"))
		all := func(signal unix.Signal) error {
			return ct.Call("Kill", &api.KillRequest{ID: "one", Signal: uint32(signal), All: true}, &api.Empty{})
		}
		ok(t, all(unix.SIGUSR1))
		within(t, "it has the signal", wrote("ready\ngot\n"))
		for range 20 { // a second one would be on its way
			must[api.StateResponse](t)(ct.State(""))
		}
		ok(t, all(unix.SIGKILL))
		if exit := must[api.WaitResponse](t)(ct.Wait("")); exit.ExitStatus != 137 {
			t.Errorf("ended with %+v", exit)
		}
		if !wrote("ready\ngot\n")() {
			t.Error("it had the signal more than once")
		}
		must[api.DeleteResponse](t)(ct.Delete(""))
	})
}

// A shim may be started by something that ignores signals, as nohup does. The
// container gets them nevertheless.
func TestSignalsThatTheShimIgnores(t *testing.T) {
	signal.Ignore(unix.SIGHUP, unix.SIGINT)
	defer signal.Reset(unix.SIGHUP, unix.SIGINT)
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		for _, s := range []unix.Signal{unix.SIGHUP, unix.SIGINT} {
			// Not the first process: the kernel spares that one.
			script := fmt.Sprintf("sh -c 'kill -%d $$; exit 3'", s)
			ct := running(t, c, shimtest.Spec{ID: fmt.Sprint("s", int(s)), Args: []string{"sh", "-c", script + "; exit $?"}})
			if exit := must[api.WaitResponse](t)(ct.Wait("")); exit.ExitStatus != 128+uint32(s) {
				t.Errorf("%v has not ended a process: %+v", s, exit)
			}
			must[api.DeleteResponse](t)(ct.Delete(""))
		}
	})
}

func TestNeverStarted(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		ct := must[*shimtest.Container](t)(c.Start(shimtest.Spec{ID: "one", Args: forever}))
		must[uint32](t)(ct.Create())
		if exit := must[api.DeleteResponse](t)(ct.Delete("")); exit.ExitStatus != 137 {
			t.Errorf("deleted with %+v", exit)
		}
		if got, want := c.AwaitEvents("one", 3), []string{"create", "exit", "delete"}; !slices.Equal(got, want) {
			t.Errorf("events %v, want %v", got, want)
		}
	})
}

func TestCreateFails(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		ct := must[*shimtest.Container](t)(c.Start(shimtest.Spec{ID: "one", Args: []string{"no-such-program"}}))
		if _, err := ct.Create(); err == nil || !strings.Contains(err.Error(), "no-such-program") {
			t.Errorf("got %v", err)
		}
		if _, err := ct.State(""); !is(err, api.NotFound) {
			t.Errorf("afterwards: %v", err)
		}
		if exit := must[api.DeleteResponse](t)(ct.Remove()); exit.ExitStatus != 137 {
			t.Errorf("removed with %+v", exit)
		}
	})
}

func TestTerminal(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		out, text := fifo(t, c, "out")
		in, _ := fifo(t, c, "in")
		ct := running(t, c, shimtest.Spec{ID: "one", Args: []string{"sh", "-c", "read x; stty size; echo got $x"}, Terminal: true, Stdin: in, Stdout: out})
		ok(t, ct.Call("ResizePty", &api.ResizePtyRequest{ID: "one", Width: 91, Height: 17}, &api.Empty{}))
		ok(t, os.WriteFile(in, []byte("word\n"), 0))
		must[api.WaitResponse](t)(ct.Wait(""))
		if got := text(); !strings.Contains(got, "17 91") || !strings.Contains(got, "got word") {
			t.Errorf("wrote %q", got)
		}
		must[api.DeleteResponse](t)(ct.Delete(""))
	})
}

func TestStandardInput(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		out, text := fifo(t, c, "out")
		in, _ := fifo(t, c, "in")
		ct := running(t, c, shimtest.Spec{ID: "one", Args: []string{"cat"}, Stdin: in, Stdout: out})
		for _, line := range []string{"one\n", "two\n"} { // a client that goes does not end the input
			ok(t, os.WriteFile(in, []byte(line), 0))
		}
		ok(t, ct.Call("CloseIO", &api.CloseIORequest{ID: "one", Stdin: true}, &api.Empty{}))
		if exit := must[api.WaitResponse](t)(ct.Wait("")); exit.ExitStatus != 0 {
			t.Errorf("ended with %+v", exit)
		}
		if got := text(); got != "one\ntwo\n" {
			t.Errorf("wrote %q", got)
		}
		must[api.DeleteResponse](t)(ct.Delete(""))
	})
}

// A containerd that is away when a container ends finds all output when it comes
// back, and then the end of it.
func TestOutputWithoutReader(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		path := c.Dir + "/out"
		ok(t, unix.Mkfifo(path, 0o600))
		ct := running(t, c, shimtest.Spec{ID: "one", Args: []string{"echo", "last words"}, Stdout: path})
		must[api.WaitResponse](t)(ct.Wait(""))
		if got := string(must[[]byte](t)(os.ReadFile(path))); got != "last words\n" {
			t.Errorf("found %q", got)
		}
		must[api.DeleteResponse](t)(ct.Delete(""))
	})
}

// Containerd starts a shim for a pod's first container, and finds it for others.
func TestPodSharesAShim(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		pod := map[string]string{"io.kubernetes.cri.sandbox-id": "pause"}
		first := running(t, c, shimtest.Spec{ID: "pause", Args: forever, Annotations: pod})
		second := must[*shimtest.Container](t)(first.Join(shimtest.Spec{ID: "app", Args: forever, Annotations: pod}))
		must[uint32](t)(second.Create())
		// Older ones start one for each: it has to be the same.
		third := must[*shimtest.Container](t)(c.Start(shimtest.Spec{ID: "app2", Args: forever, Annotations: pod}))
		must[uint32](t)(third.Create())
		shims := map[uint32]bool{}
		for _, ct := range []*shimtest.Container{first, second, third} {
			var answer api.ConnectResponse
			ok(t, ct.Call("Connect", &api.ProcessRequest{ID: ct.ID}, &answer))
			shims[answer.ShimPID] = true
		}
		if len(shims) != 1 {
			t.Errorf("%d shims", len(shims))
		}
		remove(t, second)
		remove(t, third)
		if s := must[api.StateResponse](t)(first.State("")); s.Status != api.StatusRunning {
			t.Errorf("the first is %+v after the others have gone", s)
		}
		remove(t, first)
	})
}

// Output can go to a program (nerdctl's log drivers are one). It says that it is
// ready by closing file 5, or the newer kind by a byte in it, and has the output
// in files 3 and 4.
func TestLoggingProgram(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		for scheme, ready := range map[string]string{"binary": "exec 5>&-", "binary-v2": "echo >&5; exec 5>&-"} {
			program, log := c.Dir+"/"+scheme, c.Dir+"/"+scheme+".log"
			script := fmt.Sprintf("#!/bin/sh\n%s\n{ echo $CONTAINER_NAMESPACE $CONTAINER_ID $1 $2; cat <&3; cat <&4; } > %s.new\nmv %[2]s.new %[2]s\n", ready, log)
			ok(t, os.WriteFile(program, []byte(script), 0o700))
			ct := running(t, c, shimtest.Spec{
				ID: scheme, Args: []string{"sh", "-c", "echo out; echo err >&2"}, Stdout: scheme + "://" + program + "?a=b", Stderr: scheme + "://" + program + "?a=b",
			})
			within(t, "the log is written", func() bool { _, err := os.Stat(log); return err == nil })
			if got, want := string(must[[]byte](t)(os.ReadFile(log))), "test "+scheme+" a b\nout\nerr\n"; got != want {
				t.Errorf("%s: logged %q, want %q", scheme, got, want)
			}
			must[api.WaitResponse](t)(ct.Wait(""))
			must[api.DeleteResponse](t)(ct.Delete(""))
		}
	})
}
