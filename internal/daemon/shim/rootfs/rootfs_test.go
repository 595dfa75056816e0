// SPDX-License-Identifier: Apache-2.0

package rootfs

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/testutil/needtest"
)

// TestMain runs the tests in a mount namespace of their own, with which all that
// they mount disappears.
func TestMain(m *testing.M) {
	if os.Args[0] == "user-namespace" {
		return // who held this process (userNamespace) was killed
	}
	const inside = "MUSTER_TEST_MOUNTS"
	if !needtest.IsRoot() || os.Getenv(inside) != "" {
		os.Exit(m.Run())
	}
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), inside+"=1")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNS}
	var exit *exec.ExitError
	if err := cmd.Run(); errors.As(err, &exit) {
		os.Exit(exit.ExitCode())
	} else if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// folder makes a folder that has files with their own names in them.
func folder(t testing.TB, files ...string) string {
	t.Helper()
	needtest.Root(t)
	dir := t.TempDir()
	for _, name := range files {
		if err := os.MkdirAll(filepath.Dir(dir+"/"+name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(dir+"/"+name, []byte(name), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func mountAll(t *testing.T, target string, mounts ...api.Mount) {
	t.Helper()
	if err := Mount(target, mounts); err != nil {
		t.Fatal(err)
	}
}

// list is what is in a folder.
func list(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return strings.Join(names, " ")
}

func mounted(t *testing.T, dir string) []string {
	t.Helper()
	points, err := mountPoints(dir)
	if err != nil {
		t.Fatal(err)
	}
	return points
}

func unmountAll(t *testing.T, target string) {
	t.Helper()
	if err := Unmount(target); err != nil {
		t.Error(err)
	}
	if left := mounted(t, filepath.Dir(target)); len(left) > 0 {
		t.Errorf("still mounted: %s", left)
	}
}

// bundle is a container's bundle with an empty folder for its root file system.
func bundle(t testing.TB) string {
	t.Helper()
	target := folder(t) + "/rootfs"
	if err := os.Mkdir(target, 0o711); err != nil {
		t.Fatal(err)
	}
	return target
}

func TestBind(t *testing.T) {
	source, target := folder(t, "a", "sub/b"), bundle(t)
	mountAll(t, source+"/sub", api.Mount{Type: "tmpfs", Source: "tmpfs", Options: []string{"nosuid", "size=64k"}})
	mountAll(t, target, api.Mount{Type: "bind", Source: source, Options: []string{"rbind", "ro", "nodev"}})
	if got := list(t, target); got != "a sub" {
		t.Error(got)
	}
	if got := list(t, target+"/sub"); got != "" {
		t.Errorf("the mount below is not there: %s", got)
	}
	if err := os.WriteFile(target+"/a", nil, 0o644); !errors.Is(err, unix.EROFS) {
		t.Errorf("write: %v", err)
	}
	if err := os.WriteFile(source+"/a", nil, 0o644); err != nil {
		t.Errorf("the source became read-only too: %v", err)
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(target, &fs); err != nil || fs.Flags&unix.ST_NODEV == 0 {
		t.Errorf("flags %#x, %v", fs.Flags, err)
	}
	unmountAll(t, target)
	unmountAll(t, source+"/sub")
}

// What is unmounted with the container stays where it came from, also where
// mounts are shared, as systemd has them all.
func TestUnmountLeavesTheSource(t *testing.T) {
	source, target := bundle(t), bundle(t)
	mountAll(t, source, api.Mount{Type: "tmpfs", Source: "tmpfs", Options: []string{"rshared"}})
	below := source + "/below"
	if err := os.Mkdir(below, 0o755); err != nil {
		t.Fatal(err)
	}
	mountAll(t, below, api.Mount{Type: "tmpfs", Source: "tmpfs"})
	mountAll(t, target, api.Mount{Type: "bind", Source: source, Options: []string{"rbind"}})
	unmountAll(t, target)
	if len(mounted(t, below)) != 1 {
		t.Error("the mount below the source is gone")
	}
	unmountAll(t, source)
}

// A read-only view of what forbids more still forbids it.
func TestBindKeepsFlagsOfItsSource(t *testing.T) {
	source, target := bundle(t), bundle(t)
	mountAll(t, source, api.Mount{Type: "tmpfs", Source: "tmpfs", Options: []string{"nosuid", "noexec"}})
	mountAll(t, target, api.Mount{Type: "bind", Source: source, Options: []string{"bind", "ro"}})
	var fs unix.Statfs_t
	const want = unix.ST_RDONLY | unix.ST_NOSUID | unix.ST_NOEXEC
	if err := unix.Statfs(target, &fs); err != nil || fs.Flags&want != want {
		t.Errorf("flags %#x, %v", fs.Flags, err)
	}
	unmountAll(t, target)
	unmountAll(t, source)
}

func TestPropagation(t *testing.T) {
	target := bundle(t)
	mountAll(t, target, api.Mount{Type: "tmpfs", Source: "tmpfs", Options: []string{"rshared"}})
	info, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(strings.Split(string(info), "\n"), func(line string) bool {
		return strings.Contains(line, " "+target+" ") && strings.Contains(line, " shared:")
	})
	if i < 0 {
		t.Error("not shared")
	}
	unmountAll(t, target)
}

func TestAllOrNothing(t *testing.T) {
	source, target := folder(t, "sub/x"), bundle(t)
	err := Mount(target, []api.Mount{
		{Type: "bind", Source: source, Options: []string{"bind"}},
		{Type: "tmpfs", Source: "tmpfs", Target: "sub"},
		{Type: "bind", Source: source + "/missing", Options: []string{"bind"}},
	})
	if !errors.Is(err, unix.ENOENT) || !strings.Contains(err.Error(), "missing") {
		t.Errorf("got %v", err)
	}
	if left := mounted(t, target); len(left) > 0 {
		t.Errorf("still mounted: %s", left)
	}
}

func TestOptionsOfTheMountManager(t *testing.T) {
	target := bundle(t)
	err := Mount(target, []api.Mount{{Type: "bind", Source: "/", Options: []string{"bind", "X-containerd.mkdir.path=/x"}}})
	if err == nil || !strings.Contains(err.Error(), "mount manager") {
		t.Errorf("got %v", err)
	}
}

func TestTargetStaysInside(t *testing.T) {
	source, target := folder(t, "etc/x", "real/x"), bundle(t)
	outside := folder(t, "etc/untouched")
	for link, to := range map[string]string{"absolute": "/real", "up": "../../../../../real", "out": outside + "/etc"} {
		if err := os.Symlink(to, source+"/"+link); err != nil {
			t.Fatal(err)
		}
	}
	root := api.Mount{Type: "bind", Source: source, Options: []string{"bind"}}
	for _, path := range []string{"/real", "real", "absolute", "up", "../../real"} {
		mountAll(t, target, root, api.Mount{Type: "tmpfs", Source: "tmpfs", Target: path})
		if got, want := mounted(t, target), []string{target + "/real", target}; !slices.Equal(got, want) {
			t.Errorf("%s: mounted %s, want %s", path, got, want)
		}
		unmountAll(t, target)
	}
	if err := Mount(target, []api.Mount{root, {Type: "tmpfs", Source: "tmpfs", Target: "out"}}); !errors.Is(err, unix.ENOENT) {
		t.Errorf("a link that leads out: %v", err)
	}
	if got := list(t, outside+"/etc"); got != "untouched" {
		t.Errorf("mounted outside: %s", got)
	}
}

func TestUnmount(t *testing.T) {
	target := bundle(t)
	for range 2 { // nothing is mounted, and again
		unmountAll(t, target)
	}
	tmpfs := api.Mount{Type: "tmpfs", Source: "tmpfs"}
	mountAll(t, target, tmpfs, tmpfs)
	for _, below := range []string{"a", "a/b", "with space"} {
		if err := os.Mkdir(target+"/"+below, 0o755); err != nil {
			t.Fatal(err)
		}
		mountAll(t, target+"/"+below, tmpfs)
	}
	f, err := os.Create(target + "/a/b/in use")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	unmountAll(t, target)
	if _, err := f.WriteString("still there"); err != nil {
		t.Error(err)
	}
	if err := Unmount(target + "/missing"); err != nil {
		t.Error(err)
	}
}
