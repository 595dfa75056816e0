// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
)

// A shim that is to be in a cgroup is one of its own, also where a service
// works: that is in the cgroup of its unit.
func TestShimHasACgroup(t *testing.T) {
	c := newContainerd(t, "none")
	startService(t, c)
	name := "shimtest-" + filepath.Base(c.Dir)
	dir := filepath.Join("/sys/fs/cgroup/pids", name) // v1 need not have it everywhere
	if _, err := os.Stat(filepath.Dir(dir)); err != nil {
		dir = filepath.Join("/sys/fs/cgroup", name)
	}
	ok(t, os.Mkdir(dir, 0o755))
	t.Cleanup(func() { within(t, "the cgroup is empty", func() bool { return os.Remove(dir) == nil }) })
	c.Options = options(c, programs.Runtime, fmt.Sprintf("ShimCgroup = %q\n", "/"+name))
	ct := running(t, c, shimtest.Spec{ID: "one", Args: forever})
	var shim api.ConnectResponse
	ok(t, ct.Call("Connect", &api.ProcessRequest{ID: "one"}, &shim))
	// A runtime that moves no container leaves it in the shim's cgroup.
	in := strings.Fields(string(must[[]byte](t)(os.ReadFile(filepath.Join(dir, "cgroup.procs")))))
	if !slices.Contains(in, fmt.Sprint(shim.ShimPID)) {
		t.Errorf("processes %v are in the cgroup, and the shim, %d, is not", in, shim.ShimPID)
	}
	remove(t, ct)
}

// A misspelt option must not go unnoticed.
func TestUnknownOption(t *testing.T) {
	c := newContainerd(t, "pod")
	c.Options = options(c, programs.Runtime, "SystemdCgruop = true\n")
	if _, err := c.Start(shimtest.Spec{ID: "one", Args: forever}); err == nil || !strings.Contains(err.Error(), "no option SystemdCgruop") {
		t.Errorf("got %v", err)
	}
}

// LimitMEMLOCK in a drop-in of containerd.service is meant for containers, which
// the service starts.
func TestLimitsOfContainerd(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		var before unix.Rlimit
		ok(t, unix.Getrlimit(unix.RLIMIT_MEMLOCK, &before))
		ok(t, unix.Setrlimit(unix.RLIMIT_MEMLOCK, &unix.Rlimit{Cur: 77 << 10, Max: before.Max}))
		defer func() { ok(t, unix.Setrlimit(unix.RLIMIT_MEMLOCK, &before)) }()
		out, text := fifo(t, c, "out")
		ct := running(t, c, shimtest.Spec{ID: "one", Args: []string{"sh", "-c", "ulimit -l"}, Stdout: out})
		if got := text(); got != "77\n" {
			t.Errorf("a container may lock %q KiB of memory, want 77", got)
		}
		remove(t, ct)
	})
}
