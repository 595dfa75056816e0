// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
	"github.com/muster-project/muster/internal/testutil/needtest"
)

var programs shimtest.Programs

func TestMain(m *testing.M) { os.Exit(shimtest.Main(m, &programs)) }

// modes are the two ways in which a pod can be served. What holds in one has to
// hold in the other.
func modes(t *testing.T, test func(*testing.T, *shimtest.Containerd)) {
	for _, mode := range []string{"pod", "node"} {
		t.Run(mode, func(t *testing.T) { test(t, newContainerd(t, mode)) })
	}
}

func newContainerd(t *testing.T, mode string) *shimtest.Containerd {
	t.Helper()
	needtest.Root(t)
	c := must[*shimtest.Containerd](t)(shimtest.New(programs.Shim))
	t.Cleanup(func() { c.Close() })
	runtime := os.Getenv("MUSTER_TEST_RUNTIME")
	if runtime == "" {
		runtime = programs.Runtime
	} else {
		c.Rootfs = []api.Mount{{Type: "bind", Source: "/", Options: []string{"bind", "ro"}}}
	}
	c.Options = options(c, runtime, modeLine(mode))
	if mode == "node" { // else the test starts it, or none
		startService(t, c)
	}
	return c
}

func options(c *shimtest.Containerd, runtime, more string) api.Any {
	return shimtest.MusterOptions(fmt.Sprintf("BinaryName = %q\nRoot = %q\nService = %q\n%s", runtime, filepath.Join(c.Dir, "runc"), c.ServiceSocket(), more))
}

// startService starts the node's service, and gives its process.
func startService(t *testing.T, c *shimtest.Containerd) *exec.Cmd {
	t.Helper()
	cmd := must[*exec.Cmd](t)(c.StartService(testLog{t}))
	t.Cleanup(func() { shimtest.EndService(cmd) })
	return cmd
}

type testLog struct{ *testing.T }

func (l testLog) Write(p []byte) (int, error) {
	fmt.Fprint(os.Stderr, l.Name(), ": ", string(p)) // after the test's end too
	return len(p), nil
}

func within(t *testing.T, what string, is func() bool) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); !is(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("not within 20s: ", what)
		}
	}
}

func must[T any](t *testing.T) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// modeLine is the option that asks for a mode, if one is asked for.
func modeLine(mode string) string {
	if mode == "none" {
		return ""
	}
	return fmt.Sprintf("Mode = %q\n", mode)
}

func mkfifo(t *testing.T, c *shimtest.Containerd, name string) string {
	t.Helper()
	path := filepath.Join(c.Dir, name)
	ok(t, unix.Mkfifo(path, 0o600))
	return path
}

func write(t *testing.T, path, text string) {
	t.Helper()
	ok(t, os.WriteFile(path, []byte(text), 0))
}
