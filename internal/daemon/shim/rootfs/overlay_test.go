// SPDX-License-Identifier: Apache-2.0

package rootfs

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
)

// overlay makes an overlay of n layers, each with a file, as containerd's
// snapshotter asks for it.
func overlay(t testing.TB, n int, options ...string) api.Mount {
	t.Helper()
	dir := folder(t, "snapshots/up/fs/new", "snapshots/up/work/x")
	if err := os.Remove(dir + "/snapshots/up/work/x"); err != nil {
		t.Fatal(err)
	}
	var lower []string
	for i := range n {
		layer := dir + "/snapshots/" + strconv.Itoa(i) + "/fs"
		if err := os.MkdirAll(layer, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(layer+"/"+strconv.Itoa(i), nil, 0o644); err != nil {
			t.Fatal(err)
		}
		lower = append(lower, layer)
	}
	return api.Mount{Type: "overlay", Source: "overlay", Options: append([]string{
		"index=off", "workdir=" + dir + "/snapshots/up/work", "upperdir=" + dir + "/snapshots/up/fs",
		"lowerdir=" + strings.Join(lower, ":"),
	}, options...)}
}

func needOverlay(t *testing.T) {
	t.Helper()
	known, err := os.ReadFile("/proc/filesystems")
	if err != nil || !strings.Contains(string(known), "\toverlay\n") {
		t.Skip("no overlay here: ", err)
	}
}

func TestOverlay(t *testing.T) {
	needOverlay(t)
	before, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for _, layers := range []int{1, 3, 200} {
		m, target := overlay(t, layers), bundle(t)
		mountAll(t, target, m)
		if got := len(strings.Fields(list(t, target))); got != layers+1 {
			t.Errorf("%d layers: %d files", layers, got)
		}
		if err := os.WriteFile(target+"/0", []byte("changed"), 0o644); err != nil {
			t.Error(err)
		}
		unmountAll(t, target)
	}
	if after, err := os.Getwd(); after != before || err != nil {
		t.Errorf("the working directory is %s now: %v", after, err)
	}
}

// Kernels give no more than a page to a file system, and cut off the rest.
func TestOverlayOptionsThatAreTooLong(t *testing.T) {
	needOverlay(t)
	m, target := overlay(t, 200, strings.Repeat("x", os.Getpagesize())), bundle(t)
	if err := Mount(target, []api.Mount{m}); err == nil || !strings.Contains(err.Error(), "page") {
		t.Errorf("got %v", err)
	}
}

func owner(t *testing.T, file string) string {
	t.Helper()
	info, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	s := info.Sys().(*syscall.Stat_t)
	return fmt.Sprintf("%d:%d", s.Uid, s.Gid)
}

// Pods with user namespaces see image layers as their own.
func TestOverlayWithOtherOwners(t *testing.T) {
	needOverlay(t)
	for _, n := range []int{1, 200} {
		m, target := overlay(t, n, "uidmap=0:100000:65536", "gidmap=0:200000:1000,1000:300000:1000"), bundle(t)
		if err := Mount(target, []api.Mount{m}); errors.Is(err, unix.EINVAL) {
			t.Skip("overlay on mapped layers needs Linux 5.19: ", err)
		} else if err != nil {
			t.Fatal(err)
		}
		if got := owner(t, target+"/0"); got != "100000:200000" {
			t.Errorf("%d layers: the owner is %s", n, got)
		}
		if got := list(t, target+"/.."); got != "rootfs" {
			t.Errorf("the bundle has %s", got)
		}
		unmountAll(t, target)
	}
}

func TestBindWithOtherOwners(t *testing.T) {
	source, target := folder(t, "a"), bundle(t)
	if err := os.Chown(source+"/a", 7, 8); err != nil {
		t.Fatal(err)
	}
	mountAll(t, target, api.Mount{Type: "bind", Source: source, Options: []string{"rbind", "ro", "uidmap=0:1000:10", "gidmap=0:2000:10"}})
	if got := owner(t, target+"/a"); got != "1007:2008" {
		t.Errorf("the owner is %s", got)
	}
	if err := os.WriteFile(target+"/a", nil, 0o644); !errors.Is(err, unix.EROFS) {
		t.Errorf("write: %v", err)
	}
	if points := mounted(t, target); len(points) != 1 {
		t.Errorf("%d mounts on top of each other", len(points))
	}
	unmountAll(t, target)
}

// Mount can be killed while the layers are in the bundle.
func TestUnmountRemovesWhatMountLeft(t *testing.T) {
	source, target := folder(t, "fs/a"), bundle(t)
	if err := mountMapped(source, layers(target), options{uids: "0:1000:10", gids: "0:1000:10"}); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(layers(target)); err == nil || list(t, source+"/fs") != "a" {
		t.Errorf("removing the bundle removes the layer: %v", err)
	}
	unmountAll(t, target)
	if got := list(t, target+"/.."); got != "rootfs" {
		t.Errorf("the bundle has %s", got)
	}
}

func TestParseMap(t *testing.T) {
	for _, text := range []string{"", "0:1", "0:1:2:3", "a:b:c", "0:-1:5", "0:1:2,"} {
		if m, err := parseMap(text); err == nil {
			t.Errorf("%q: %v", text, m)
		}
	}
}

func TestLoop(t *testing.T) {
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		t.Skip(err)
	}
	image, target := folder(t)+"/image", bundle(t)
	if out, err := exec.CommandContext(t.Context(), "mke2fs", "-q", "-t", "ext2", image, "256k").CombinedOutput(); err != nil {
		t.Skipf("make a file system: %v: %s", err, out)
	}
	for _, options := range [][]string{{"loop", "ro"}, {"loop"}} {
		mountAll(t, target, api.Mount{Type: "ext2", Source: image, Options: options})
		if got := list(t, target); got != "lost+found" {
			t.Errorf("%s: %s", options, got)
		}
		if !backs(t, image) {
			t.Errorf("%s: no loop device has the file", options)
		}
		err := os.WriteFile(target+"/x", nil, 0o644)
		if readOnly := errors.Is(err, unix.EROFS); readOnly != (len(options) == 2) {
			t.Errorf("%s: %v", options, err)
		}
		unmountAll(t, target)
	}
	for range 200 { // the kernel does it when it has time
		if !backs(t, image) {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Error("the loop device stays")
}

// backs tells whether a loop device is made of the file.
func backs(t *testing.T, image string) bool {
	t.Helper()
	names, err := filepath.Glob("/sys/block/loop*/loop/backing_file")
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(names, func(name string) bool {
		file, _ := os.ReadFile(name) // no file: the device has just gone
		return strings.TrimSpace(string(file)) == image
	})
}

// The program of a file system gets what mount.fuse3(8) documents.
func TestFUSE(t *testing.T) {
	programs, target := folder(t), bundle(t)
	script := "#!/bin/sh\nsleep 3 &\necho \"$@\" >" + programs + "/args; exec mount -t tmpfs \"$1\" \"$2\"\n"
	if err := os.WriteFile(programs+"/mount.fuse3", []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", programs+":"+os.Getenv("PATH"))
	mountAll(t, target, api.Mount{Type: "fuse3.fuse-overlayfs", Source: "overlay", Options: []string{"lowerdir=/a:/b", "ro"}})
	args, err := os.ReadFile(programs + "/args")
	if want := "overlay " + target + " -t fuse-overlayfs -o lowerdir=/a:/b -o ro\n"; string(args) != want || err != nil {
		t.Errorf("%q, %v, want %q", args, err, want)
	}
	unmountAll(t, target)
}

func BenchmarkMount(b *testing.B) {
	for name, m := range map[string]api.Mount{
		"5 layers": overlay(b, 5), "100 layers": overlay(b, 100),
		"other owners": overlay(b, 5, "uidmap=0:100000:65536", "gidmap=0:100000:65536"),
	} {
		b.Run(name, func(b *testing.B) {
			target := bundle(b)
			for b.Loop() {
				if err := errors.Join(Mount(target, []api.Mount{m}), Unmount(target)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
