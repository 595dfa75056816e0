// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/testutil/needtest"
)

// These tests use the cgroups of this machine, whichever version it has.

// hosts are the ways to cgroups here: on a hybrid machine v2 has few
// controllers, but its files to kill and to freeze are there.
func hosts(t *testing.T) map[string]*layout {
	t.Helper()
	h, err := thisHost()
	if err != nil || !needtest.IsRoot() {
		t.Skip("needs root and cgroups: ", err)
	}
	if h.unified != "" {
		return map[string]*layout{"v2": h}
	}
	all := map[string]*layout{"v1": h}
	var st unix.Statfs_t
	if err := unix.Statfs(mountPoint+"/unified", &st); err == nil && st.Type == unix.CGROUP2_SUPER_MAGIC {
		all["v2"] = &layout{unified: mountPoint + "/unified", pages: h.pages}
	}
	return all
}

// newGroup makes a cgroup in every hierarchy, and removes it after the test.
func (h *layout) newGroup(t testing.TB) Group {
	t.Helper()
	name := fmt.Sprintf("/muster-test-%d-%d", os.Getpid(), time.Now().UnixNano())
	text := "0::" + name + "\n"
	dirs := []string{h.unified + name}
	if h.unified == "" {
		text, dirs = "", nil
		for _, m := range h.v1 {
			if dir := m.dir + name; os.Mkdir(dir, 0o755) == nil {
				text += "1:" + strings.TrimPrefix(m.controllers, "rw,") + ":" + name + "\n"
				dirs = append(dirs, dir)
			}
		}
	} else if err := os.Mkdir(dirs[0], 0o755); err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() {
		for _, dir := range dirs {
			remove(t, dir)
		}
	})
	g, err := h.group(text)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// remove waits until the last process has left the group and those below.
func remove(t testing.TB, dir string) {
	t.Helper()
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() {
			remove(t, dir+"/"+e.Name())
		}
	}
	for range 200 {
		if err := os.Remove(dir); err == nil || errors.Is(err, fs.ErrNotExist) {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Errorf("%s still has processes", dir)
}

// run starts a shell that waits until it is in the groups' folders.
func run(t *testing.T, script string, dirs ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "read line; "+script)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	for _, dir := range dirs {
		if err := writeFile(dir+"/cgroup.procs", fmt.Sprint(cmd.Process.Pid)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := io.WriteString(in, "go\n"); err != nil {
		t.Fatal(err)
	}
	return cmd
}

// endedBy waits for a process and says which signal ended it.
func endedBy(t *testing.T, cmd *exec.Cmd) syscall.Signal {
	t.Helper()
	slow := time.AfterFunc(10*time.Second, func() { t.Errorf("%s does not end", cmd); _ = cmd.Process.Kill() })
	defer slow.Stop()
	_ = cmd.Wait()
	return cmd.ProcessState.Sys().(syscall.WaitStatus).Signal()
}

func TestKill(t *testing.T) {
	for name, h := range hosts(t) {
		t.Run(name, func(t *testing.T) {
			g := h.newGroup(t)
			below := g.top() + "/below"
			if err := os.Mkdir(below, 0o755); err != nil {
				t.Fatal(err)
			}
			// A process that starts others, and one whose group was frozen
			// from inside of the container.
			crowd := run(t, "while :; do sleep 100 & done", g.top())
			frozen := run(t, "sleep 100", below)
			if err := g.freeze(below, true); err != nil {
				t.Fatal(err)
			}
			if err := g.Kill(); err != nil {
				t.Error(err)
			}
			for _, cmd := range []*exec.Cmd{crowd, frozen} {
				if s := endedBy(t, cmd); s != unix.SIGKILL {
					t.Errorf("%s was ended by %v", cmd, s)
				}
			}
		})
	}
}

// Kernels before 5.14 have no cgroup.kill.
func TestKillOneByOne(t *testing.T) {
	for name, h := range hosts(t) {
		t.Run(name, func(t *testing.T) {
			g := h.newGroup(t)
			cmd := run(t, "sleep 100 & sleep 100", g.top())
			if err := g.killEach(map[int]bool{}); err != nil {
				t.Error(err)
			}
			if s := endedBy(t, cmd); s != unix.SIGKILL {
				t.Errorf("ended by %v", s)
			}
		})
	}
}

func TestSignalAndThaw(t *testing.T) {
	for name, h := range hosts(t) {
		t.Run(name, func(t *testing.T) {
			g := h.newGroup(t)
			cmd := run(t, "exec sleep 100", g.top())
			if err := g.freeze(g.top(), true); err != nil {
				t.Fatal(err)
			}
			if err := g.Signal(unix.SIGTERM); err != nil {
				t.Error(err)
			}
			if err := g.Thaw(); err != nil {
				t.Error(err)
			}
			if s := endedBy(t, cmd); s != unix.SIGTERM {
				t.Errorf("ended by %v", s)
			}
		})
	}
}

// A container without a cgroup of its own is where its shim is.
func TestSignalsDoNotReachTheCaller(t *testing.T) {
	for name, h := range hosts(t) {
		t.Run(name, func(t *testing.T) {
			g := h.newGroup(t)
			before, err := os.ReadFile("/proc/self/cgroup")
			if err != nil {
				t.Fatal(err)
			}
			self := fmt.Sprint(os.Getpid())
			if err := writeFile(g.top()+"/cgroup.procs", self); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				home := Group{h, string(before)}
				if err := writeFile(home.top()+"/cgroup.procs", self); err != nil {
					t.Error(err)
				}
			})
			if err := g.Kill(); !errors.Is(err, ErrShared) {
				t.Errorf("Kill: %v", err)
			}
			if err := g.Signal(unix.SIGTERM); !errors.Is(err, ErrShared) {
				t.Errorf("Signal: %v", err)
			}
		})
	}
}

func TestOf(t *testing.T) {
	h := hosts(t)
	for name, on := range h {
		if this, _ := thisHost(); on != this {
			continue
		}
		t.Run(name, func(t *testing.T) {
			g := on.newGroup(t)
			cmd := run(t, "exec sleep 100", g.top())
			got, err := Of(cmd.Process.Pid)
			if err != nil || got.top() != g.top() {
				t.Errorf("%v, %v, want %s", got, err, g.top())
			}
			if again, err := Parse(got.String()); again != got || err != nil {
				t.Errorf("Parse(String()): %v, %v", again, err)
			}
			if err := g.Kill(); err != nil {
				t.Error(err)
			}
			endedBy(t, cmd)
			if _, err := Of(cmd.Process.Pid); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("of a process that is gone: %v", err)
			}
		})
	}
}

func BenchmarkStatsHere(b *testing.B) {
	h, err := thisHost()
	if err != nil || !needtest.IsRoot() {
		b.Skip("needs root and cgroups: ", err)
	}
	g := h.newGroup(b)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := g.Stats(); err != nil {
			b.Fatal(err)
		}
	}
}

// The machine's other options stay, and it ends as it began.
func TestFavorDynmods(t *testing.T) {
	needtest.Root(t)
	read := func() []string {
		info, err := os.Open("/proc/self/mountinfo")
		if err != nil {
			t.Fatal(err)
		}
		defer info.Close()
		_, options, err := unifiedMount(info)
		if err != nil {
			t.Fatal(err)
		}
		return options
	}
	began := read()
	first, err := FavorDynmods(true)
	if err != nil {
		t.Fatal(err)
	}
	if now := read(); !slices.Contains(now, dynmods) || len(now) < len(began) {
		t.Errorf("options %v, before %v", now, began)
	}
	for _, on := range []bool{false, first} {
		if _, err := FavorDynmods(on); err != nil {
			t.Fatal(err)
		}
		if now := read(); slices.Contains(now, dynmods) != on {
			t.Errorf("options %v after %t", now, on)
		}
	}
}

func TestUnifiedMount(t *testing.T) {
	const info = "25 30 0:23 / /sys rw,nosuid shared:7 - sysfs sysfs rw\n" +
		"32 25 0:27 / /sys/fs/cgroup rw,nosuid,nodev shared:9 - cgroup2 cgroup2 rw,seclabel,nsdelegate,memory_recursiveprot\n"
	dir, options, err := unifiedMount(strings.NewReader(info))
	if err != nil || dir != "/sys/fs/cgroup" || !slices.Equal(options, []string{"nsdelegate", "memory_recursiveprot"}) {
		t.Errorf("found %q with %v, %v", dir, options, err)
	}
}
