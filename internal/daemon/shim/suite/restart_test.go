// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
)

// While containerd is away containers go on, and one ends. Afterwards it asks
// each shim for processes, throws away containers that have none, and wants to
// know how the others ended (containerd#6771).
func TestContainerdRestarts(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		var all []*shimtest.Container
		for n := range 100 {
			all = append(all, running(t, c, shimtest.Spec{ID: fmt.Sprint("c", n), Args: forever}))
		}
		ended := all[3]
		pid := must[api.StateResponse](t)(ended.State("")).PID
		c.Leave()
		for _, ct := range all {
			ct.Disconnect()
		}
		ok(t, unix.Kill(int(pid), unix.SIGKILL))
		within(t, "it has ended", func() bool { return unix.Kill(int(pid), 0) != nil })
		ok(t, c.Return())
		for i := range all {
			all[i] = must[*shimtest.Container](t)(all[i].Again())
			var connected api.ConnectResponse
			ok(t, all[i].Call("Connect", &api.ProcessRequest{ID: all[i].ID}, &connected))
			var pids api.PidsResponse
			ok(t, all[i].Call("Pids", &api.ProcessRequest{ID: all[i].ID}, &pids))
			if len(pids.Processes) == 0 || connected.TaskPID == 0 {
				t.Errorf("%s: %+v, %+v", all[i].ID, connected, pids)
			}
		}
		if exit := must[api.WaitResponse](t)(all[3].Wait("")); exit.ExitStatus != 137 {
			t.Errorf("the one that ended meanwhile: %+v", exit)
		}
		for _, ct := range all {
			remove(t, ct)
		}
		if got, want := c.AwaitEvents("c3", 4), []string{"create", "start", "exit", "delete"}; !slices.Equal(got, want) {
			t.Errorf("events %v, want %v", got, want)
		}
	})
}

// A containerd that hangs takes no events. Containers go on and end meanwhile,
// and when it works again it hears of everything (containerd#4546).
func TestContainerdHangs(t *testing.T) {
	modes(t, func(t *testing.T, c *shimtest.Containerd) {
		goOn := c.Stop()
		// After five seconds events are sent again, and the shim of a pod does not wait for ever at its end.
		lives := 0
		for begun := time.Now(); lives < 50 && time.Since(begun) < 2*time.Second; lives++ {
			ct, err := c.Start(shimtest.Spec{ID: fmt.Sprint("c", lives), Args: []string{"true"}})
			if err == nil {
				_, err = life(ct)
			}
			if err != nil {
				goOn()
				t.Fatalf("container %d: %v", lives, err)
			}
			ct.Disconnect()
		}
		goOn()
		for n := range lives {
			if got, want := c.AwaitEvents(fmt.Sprint("c", n), 4), []string{"create", "start", "exit", "delete"}; !slices.Equal(got, want) {
				t.Fatalf("container %d: events %v, want %v", n, got, want) // each further one would wait as long
			}
		}
	})
}
