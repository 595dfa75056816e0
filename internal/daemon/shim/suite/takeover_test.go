// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
)

// execWithOutput runs a process in a container, and expects its output and the end
// of it: containerd does not finish `kubectl exec` or a probe before that.
func execWithOutput(container *shimtest.Container, dir, id string) error {
	path := filepath.Join(dir, id+".exec")
	if err := unix.Mkfifo(path, 0o600); err != nil {
		return err
	}
	out, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer out.Close()
	ct, err := container.Again()
	if err != nil {
		return err
	}
	defer ct.Disconnect()
	if err := ct.Exec(id, path, "echo", id); err != nil {
		return fmt.Errorf("exec: %w", err)
	}
	if _, err := ct.Begin(id); err != nil {
		return fmt.Errorf("start: %w", err)
	}
	if _, err := ct.Wait(id); err != nil {
		return fmt.Errorf("wait: %w", err)
	}
	deadline := out.SetReadDeadline(time.Now().Add(time.Minute))
	text, err := io.ReadAll(out)
	if err := errors.Join(deadline, err); err != nil {
		return fmt.Errorf("output after %q: %w", text, err)
	}
	if string(text) != id+"\n" {
		return fmt.Errorf("output %q, want %q", text, id+"\n")
	}
	_, err = ct.Delete(id)
	return err
}

// The next worker finishes an exec that the runtime is still starting.
func TestWorkerEndsDuringExec(t *testing.T) {
	c := newContainerd(t, "none")
	wrapper, gate := filepath.Join(c.Dir, "runtime"), mkfifo(t, c, "gate")
	script := fmt.Appendf(nil, "#!/bin/sh\ncase \" $* \" in *' exec '*) cat %s;; esac\nexec %s \"$@\"\n",
		gate, cmp.Or(os.Getenv("MUSTER_TEST_RUNTIME"), programs.Runtime))
	ok(t, os.WriteFile(wrapper, script, 0o700))
	c.Options = options(c, wrapper, "")
	service := startService(t, c)
	ct := running(t, c, shimtest.Spec{ID: "one", Args: forever})
	done := make(chan error, 1)
	go func() { done <- execWithOutput(ct, c.Dir, "probe") }()
	var writer *os.File
	within(t, "the runtime waits at the gate", func() bool {
		writer, _ = os.OpenFile(gate, os.O_WRONLY|unix.O_NONBLOCK, 0)
		return writer != nil
	})
	ok(t, unix.Kill(workerOf(service.Process.Pid), unix.SIGKILL))
	must[api.StateResponse](t)(ct.State("")) // from the next worker
	ok(t, writer.Close())
	ok(t, <-done)
	remove(t, ct)
}
