// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// A container goes on where its checkpoint was made.
func TestCheckpoint(t *testing.T) {
	if out, err := exec.Command("criu", "check").CombinedOutput(); err != nil || os.Getenv("MUSTER_TEST_RUNTIME") == "" {
		t.Skipf("needs runc in MUSTER_TEST_RUNTIME, and a CRIU that knows this kernel: %v %s", err, out)
	}
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		count := []string{"sh", "-c", "i=0; while :; do i=$((i+1)); echo $i; sleep 0.01; done"}
		first := running(t, c, shimtest.Spec{ID: "first", Args: count, Stdout: mkfifo(t, c, "first.out")})
		last := readCount(t, filepath.Join(c.Dir, "first.out"), 20)
		images := filepath.Join(c.Dir, "images")
		ok(t, os.Mkdir(images, 0o700))
		ok(t, first.Call("Checkpoint", &api.CheckpointTaskRequest{
			ID: "first", Path: images, Options: api.Any{Value: wire.Marshal(&api.CheckpointOptions{Exit: true})},
		}, &api.Empty{}))
		must[api.WaitResponse](t)(first.Wait(""))
		must[api.DeleteResponse](t)(first.Delete(""))
		second := must[*shimtest.Container](t)(c.Start(shimtest.Spec{ID: "second", Args: count, Stdout: mkfifo(t, c, "second.out")}))
		ok(t, second.Call("Create", &api.CreateTaskRequest{
			ID: "second", Bundle: second.Bundle, Rootfs: c.Rootfs, Stdout: second.Stdout, Options: c.Options, Checkpoint: images,
		}, &api.PID{}))
		must[uint32](t)(second.Begin(""))
		if next := readCount(t, second.Stdout, 1); next <= last || next > last+1000 {
			t.Errorf("after %d it went on with %d", last, next)
		}
		remove(t, second)
	})
}

// readCount reads so many lines of a fifo, and gives the number in the last.
func readCount(t *testing.T, path string, lines int) int {
	t.Helper()
	f := must[*os.File](t)(os.Open(path))
	defer f.Close()
	all := bufio.NewScanner(f)
	for range lines {
		if !all.Scan() {
			t.Fatalf("%s ended: %v", path, all.Err())
		}
	}
	return must[int](t)(strconv.Atoi(all.Text()))
}
