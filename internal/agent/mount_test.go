// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/testutil/needtest"
)

// isolated runs a test in a process with mounts of its own, and reports whether
// this is that process.
func isolated(t *testing.T) bool {
	t.Helper()
	const inside = "MUSTER_TEST_ISOLATED"
	if os.Getenv(inside) == t.Name() {
		return true
	}
	needtest.Root(t)
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), inside+"="+t.Name())
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	out, err := cmd.CombinedOutput()
	if errors.Is(err, syscall.EPERM) {
		t.Skip("no mounts here: ", err)
	}
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

// mounter is a kernel whose mounts are real.
type mounter struct {
	*kernel
	root string
}

func (m mounter) Unmount(path string) error {
	return errors.Join(agent.Linux{}.Unmount(m.root+path), m.kernel.Unmount(path))
}

// real makes the host's mounts real ones.
func (h *testHost) real() {
	h.open()
	h.agent.Kernel = mounter{h.kernel, h.Host.Root}
}

// mount mounts a directory of the host on another one. The kernel lists it by
// its real path.
func (h *testHost) mount(from, to string) {
	h.T.Helper()
	mkdir(h, to, 0o755)
	if err := syscall.Mount(h.Host.Path(from), h.Host.Path(to), "", syscall.MS_BIND, ""); err != nil {
		h.T.Fatal(err)
	}
	h.T.Cleanup(func() { _ = syscall.Unmount(h.Host.Path(to), syscall.MNT_DETACH) }) // unless the reset did
	real, err := filepath.EvalSymlinks(h.Host.Path(to))
	if err != nil {
		h.T.Fatal(err)
	}
	h.kernel.mount(strings.TrimPrefix(real, h.Host.Root))
}

const shared = "/srv/share/customers.db"

// A share that a pod has mounted is unmounted, wherever /var lies, and what is
// on it stays.
func TestResetUnmountsShares(t *testing.T) {
	if !isolated(t) {
		return
	}
	h := newHost(t)
	if err := errors.Join(os.Mkdir(h.Host.Path("/data"), 0o755), os.Rename(h.Host.Path("/var"), h.Host.Path("/data/var"))); err != nil {
		t.Fatal(err)
	}
	link(h, "/var", "data/var")
	steps := append(data(h), step.Directory{Path: "/var/lib/kubelet", Mode: 0o750, Whole: true})
	h.Write(shared, 0o600, "data")
	before := h.Tree("/run", "/proc")
	h.real()
	h.mustApply(steps...)
	h.mount("/srv/share", "/var/lib/kubelet/pods/1/volumes/nfs")
	h.mount("/srv/share", "/var/lib/containerd/tmpmounts/containerd-mount1")
	h.real()
	if left := h.resetLeaves(); len(left) > 0 {
		t.Errorf("left %q", left)
	}
	if after := h.Tree("/run", "/proc"); after != before {
		t.Errorf("got\n%s\nwant\n%s", after, before)
	}
}

// Nothing is deleted across a mount: neither one of a person's, nor one of the
// cluster's that could not be undone.
func TestResetNeverCrossesAMount(t *testing.T) {
	if !isolated(t) {
		return
	}
	for _, place := range []string{"/var/lib/etcd/backup", "/var/lib/etcd", "/var/lib/containerd/a/b", "/etc/cni/net.d/x", "/opt/muster/share"} {
		h := newHost(t)
		h.mustApply(data(h)...)
		live(h)
		h.Write(shared, 0o600, "data")
		h.mount("/srv/share", place)
		h.open() // whose kernel only says that it unmounts
		left := strings.Join(h.resetLeaves(), "\n")
		if h.Read(shared) != "data" || !h.Exists(place+"/customers.db") {
			t.Errorf("%s: the share is empty", place)
		}
		if !strings.Contains(left, place+" is left as it is: a file system is mounted there") {
			t.Errorf("%s: left %s", place, left)
		}
		if h.Exists("/var/lib/containerd/io.containerd.content.v1.content") || h.Exists("/var/log/pods") {
			t.Errorf("%s: what is beside it is left, too", place)
		}
	}
}

// Disks of their own for data are emptied, and stay mounted.
func TestResetEmptiesMounts(t *testing.T) {
	if !isolated(t) {
		return
	}
	h := newHost(t)
	steps := data(h)
	mkdir(h, "/disk/etcd/lost+found", 0o700)
	mkdir(h, "/disk/content", 0o755)
	mkdir(h, "/disk/muster", 0o755)
	h.mount("/disk/etcd", "/var/lib/etcd")
	h.mount("/disk/content", "/var/lib/containerd/io.containerd.content.v1.content")
	h.mount("/disk/muster", "/opt/muster")
	before := h.Tree("/run")
	h.real()
	h.mustApply(steps...)
	live(h)
	h.Write("/opt/muster/bin/muster-node", 0o755, "ELF")
	h.real()
	if left := h.resetLeaves(); len(left) > 0 {
		t.Errorf("left %q", left)
	}
	if after := h.Tree("/run"); after != before {
		t.Errorf("got\n%s\nwant\n%s", after, before)
	}
}

// A disk that is full in the middle of a line of the journal, and has room again
// a moment later, costs that line alone.
func TestJournalOnAFullDisk(t *testing.T) {
	if !isolated(t) {
		return
	}
	signal.Ignore(syscall.SIGXFSZ)
	h := newHost(t)
	h.mustApply(step.File{Path: "/etc/a", Mode: 0o644})
	var old syscall.Rlimit
	room := syscall.Rlimit{Cur: uint64(len(h.Read(journalFile)) + 9)}
	if err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &old); err != nil {
		t.Fatal(err)
	}
	room.Max = old.Max
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &room); err != nil {
		t.Fatal(err)
	}
	if events, err := h.apply(step.File{Path: "/etc/b", Mode: 0o644}); err == nil {
		t.Errorf("a line too many was written: %+v", events)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &old); err != nil {
		t.Fatal(err)
	}
	h.mustApply(step.File{Path: "/etc/c", Mode: 0o644})
	if got := names(befores(h)); got != "/etc/a /etc/c" {
		t.Errorf("got %s", got)
	}
}

// Another program's containers have network namespaces beside those of pods.
func TestResetLeavesNamespacesOfOthers(t *testing.T) {
	if !isolated(t) {
		return
	}
	h := newHost(t)
	const theirs = "/run/netns/cni-podman"
	h.Write(theirs, 0o444, "")
	if err := syscall.Mount("/proc/self/ns/net", h.Host.Path(theirs), "", syscall.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(h.Host.Path(theirs), syscall.MNT_DETACH) })
	h.kernel.mount(theirs)
	h.real()
	h.mustApply(data(h)...)
	h.Write("/run/netns/cni-pod", 0o444, "")
	if left := h.resetLeaves(); len(left) > 0 {
		t.Errorf("left %q", left)
	}
	if !h.Exists(theirs) || h.Exists("/run/netns/cni-pod") {
		t.Error("the wrong one was removed")
	}
}

func TestResetDeletesNothingOnASharedFileSystem(t *testing.T) {
	if !isolated(t) {
		return
	}
	agent.SharedTypes[unix.RAMFS_MAGIC] = "ramfs" // in place of NFS, for this process
	for _, dir := range []string{"/srv/share", "/srv/share/old", "/srv/share/new", "/srv/link"} {
		h := newHost(t)
		mkdir(h, "/srv/share", 0o755)
		if err := syscall.Mount("share", h.Host.Path("/srv/share"), "ramfs", 0, ""); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = syscall.Unmount(h.Host.Path("/srv/share"), syscall.MNT_DETACH) })
		mkdir(h, "/srv/share/old", 0o755)
		link(h, "/srv/link", "share/old")
		h.mustApply(step.Directory{Path: dir, Mode: 0o755, Whole: true})
		h.Write(dir+"/volume/file", 0o600, "of another node")
		left := strings.Join(h.resetLeaves(), "\n")
		if !h.Exists(dir+"/volume/file") || !strings.Contains(left, "other machines may share its file system (ramfs)") {
			t.Errorf("%s: file exists: %t, left: %s", dir, h.Exists(dir+"/volume/file"), left)
		}
	}
}
