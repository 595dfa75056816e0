// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
)

// Probes run a process every few seconds for as long as a pod lives. Shims have
// kept something of each (containerd#13561, ttrpc#236). MUSTER_TEST_EXECS says
// how many there are; the soak has a hundred thousand.
func TestExecsLeaveNothing(t *testing.T) {
	execs, _ := strconv.Atoi(os.Getenv("MUSTER_TEST_EXECS"))
	execs = max(execs, 200)
	const warm = 200
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		ct := running(t, c, shimtest.Spec{ID: "one", Args: forever})
		out := filepath.Join(c.Dir, "out")
		ok(t, shimtest.Fifo(out))
		runExecs(t, ct, out, "warm", warm) // until the heap has its size
		before := resourcesOf(c)
		runExecs(t, ct, out, "more", execs)
		after := resourcesOf(c)
		t.Logf("after %d execs %s, after %d more %s", warm, before, execs, after)
		// A kilobyte for each would be a gigabyte after two weeks of probes.
		if after.memory > before.memory+shimtest.Slowness*(2<<20+int64(execs)*32) {
			t.Error("memory has grown")
		}
		if after.files > before.files+2 || after.threads > before.threads+8 {
			t.Error("files or threads are left")
		}
		remove(t, ct)
	})
}

func runExecs(t *testing.T, ct *shimtest.Container, out, name string, n int) {
	t.Helper()
	const atATime = 4
	var all sync.WaitGroup
	for w := range atATime {
		all.Go(func() {
			for i := range n / atATime {
				id := fmt.Sprintf("%s-%d-%d", name, w, i)
				if err := execOnce(ct, id, out); err != nil {
					t.Errorf("%s: %v", id, err)
					return
				}
			}
		})
	}
	all.Wait()
}

func execOnce(ct *shimtest.Container, id, out string) error {
	if err := ct.Exec(id, out, "true"); err != nil {
		return err
	}
	if _, err := ct.Begin(id); err != nil {
		return err
	}
	if exit, err := ct.Wait(id); err != nil || exit != (api.WaitResponse{ExitedAt: exit.ExitedAt}) {
		return fmt.Errorf("ended with %+v, %w", exit, err)
	}
	_, err := ct.Delete(id)
	return err
}

type resources struct {
	memory         int64 // bytes that belong to the shim's processes alone
	files, threads int
}

func (r resources) String() string {
	return fmt.Sprintf("%.1f MB, %d files, %d threads", float64(r.memory)/1e6, r.files, r.threads)
}

// resourcesOf adds up what the shim's processes have.
func resourcesOf(c *shimtest.Containerd) (r resources) {
	for _, dir := range c.Processes() {
		status, _ := os.ReadFile(dir + "/status")
		_, anon, _ := strings.Cut(string(status), "\nRssAnon:")
		if fields := strings.Fields(anon); len(fields) > 0 {
			kb, _ := strconv.ParseInt(fields[0], 10, 64)
			r.memory += kb << 10
		}
		files, _ := filepath.Glob(dir + "/fd/*")
		threads, _ := filepath.Glob(dir + "/task/*")
		r.files, r.threads = r.files+len(files), r.threads+len(threads)
	}
	return r
}
