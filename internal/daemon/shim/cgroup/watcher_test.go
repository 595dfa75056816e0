// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"fmt"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// told collects what a Watcher says.
type told chan string

func (c told) oom(key string, kills uint64) { c <- fmt.Sprintf("%s %d", key, kills) }

func (c told) want(t *testing.T, want string) {
	t.Helper()
	select {
	case got := <-c:
		if got != want {
			t.Errorf("told %q, want %q", got, want)
		}
	case <-time.After(10 * time.Second):
		t.Errorf("not told of %q", want)
	}
}

func (c told) nothing(t *testing.T) {
	t.Helper()
	select {
	case got := <-c:
		t.Errorf("told %q", got)
	case <-time.After(50 * time.Millisecond):
	}
}

// Plain files stand for those of cgroup v2: inotify is the same for both.
func TestWatcherV2(t *testing.T) {
	h := &layout{unified: t.TempDir()}
	c := make(told, 10)
	w, err := h.watcher(c.oom)
	if err != nil {
		t.Fatal(err)
	}
	kills := func(group string, n int) {
		write(t, h.unified+"/"+group+"/memory.events", fmt.Sprintf("max %d\noom_kill %d\n", 10*n, n))
	}
	add := func(group string, known uint64) {
		g, err := h.group("0::/" + group)
		if err != nil {
			t.Fatal(err)
		}
		if err := w.Add(group, g, known); err != nil {
			t.Fatal(err)
		}
	}
	kills("a", 0)
	kills("b", 3)
	add("a", 0)
	add("b", 2)
	c.want(t, "b 3") // while nobody watched
	kills("a", 1)
	c.want(t, "a 1")
	kills("a", 1)
	c.nothing(t) // the file changed, the count did not
	kills("a", 5)
	c.want(t, "a 5")

	w.Remove("a")
	kills("a", 6)
	w.Check("a")
	c.nothing(t)
	kills("b", 4)
	w.Check("b")
	if len(c) != 1 {
		t.Error("Check returned before oom was told")
	}
	c.want(t, "b 4")
	c.nothing(t) // once for each increase

	if err := w.Close(); err != nil {
		t.Error(err)
	}
	kills("b", 5)
	c.nothing(t)
}

// systemd can be quicker than the Watcher.
func TestWatcherKnowsOfGroupsThatAreGone(t *testing.T) {
	h := &layout{unified: t.TempDir()}
	c := make(told, 10)
	w, err := h.watcher(c.oom)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	kills := func(group string, n int) {
		write(t, h.unified+"/"+group+"/memory.events", fmt.Sprintf("oom_kill %d\n", n))
	}
	const pod = "kubepods.slice/kubepods-pod1.slice"
	kills(pod, 3) // of containers that were removed
	for _, name := range []string{"hungry", "greedy", "fed"} {
		kills(pod+"/"+name, 0)
		g, err := h.group("0::/" + pod + "/" + name)
		if err != nil {
			t.Fatal(err)
		}
		if err := w.Add(name, g, 0); err != nil {
			t.Fatal(err)
		}
	}
	end := func(name string, killed int) {
		kills(pod, killed)
		if err := os.RemoveAll(h.unified + "/" + pod + "/" + name); err != nil {
			t.Fatal(err)
		}
		w.Check(name)
	}
	end("hungry", 4)
	c.want(t, "hungry 1")
	end("greedy", 6)
	c.want(t, "greedy 2")
	end("fed", 6)
	w.Check("hungry")
	c.nothing(t)
}

// A shell without memory, on the cgroups that this machine has.
func TestWatcherSeesTheKernelKill(t *testing.T) {
	h := hosts(t)
	for name, on := range h {
		if this, _ := thisHost(); on != this {
			continue // the memory controller is with the other
		}
		t.Run(name, func(t *testing.T) {
			g := on.newGroup(t)
			if err := g.EnableControllers(); err != nil {
				t.Log(err)
			}
			dir, err := g.dir("memory")
			if err != nil {
				t.Skip(err)
			}
			limit, swap := dir+"/memory.limit_in_bytes", dir+"/memory.memsw.limit_in_bytes"
			if on.unified != "" {
				limit, swap = dir+"/memory.max", dir+"/memory.swap.max"
			}
			if err := writeFile(limit, fmt.Sprint(16<<20)); err != nil {
				t.Fatal(err)
			}
			if _, err := os.Stat(swap); err == nil {
				if err := writeFile(swap, fmt.Sprint(16<<20)); err != nil {
					t.Fatal(err)
				}
			}
			c := make(told, 10)
			w, err := on.watcher(c.oom)
			if err != nil {
				t.Fatal(err)
			}
			defer w.Close()
			if err := w.Add("c", g, 0); err != nil {
				t.Fatal(err)
			}
			for _, want := range []string{"c 1", "c 2"} {
				// tail keeps the last line, and /dev/zero has no end of line.
				if s := endedBy(t, run(t, "exec tail /dev/zero", g.top(), dir)); s != unix.SIGKILL {
					t.Errorf("ended by %v", s)
				}
				c.want(t, want)
			}
			c.nothing(t)
		})
	}
}
