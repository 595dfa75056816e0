// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/step"
)

// data is a directory for a service's data and a unit whose service fills
// others.
func data(h *testHost) step.List {
	h.Write("/etc/systemd/system/app.service", 0o644, "[Service]\n")
	return step.List{
		step.Directory{Path: "/var/lib/etcd", Mode: 0o700, Whole: true},
		step.Unit{Name: "app.service", Leaves: []string{"/var/lib/containerd", "/var/log/pods", "/etc/cni"}},
	}
}

// live is what a cluster leaves in its directories.
func live(h *testHost) {
	for _, path := range []string{
		"/var/lib/etcd/member/snap/db", "/var/lib/containerd/io.containerd.content.v1.content/blobs/sha256/0", "/var/log/pods/web/0.log", "/etc/cni/net.d/10-muster.conflist",
	} {
		h.Write(path, 0o600, "a Secret")
	}
}

// Directories that were made before the install are emptied, and keep what they
// are and what they held.
func TestResetEmptiesDirectories(t *testing.T) {
	for name, make := range map[string]func(h *testHost){
		"none": func(*testHost) {},
		"all, of any mode": func(h *testHost) {
			for _, dir := range []string{"/var/lib/etcd", "/var/lib/containerd", "/var/log/pods", "/etc/cni/net.d"} {
				mkdir(h, dir, 0o711)
			}
		},
		"one that is right as it is": func(h *testHost) { mkdir(h, "/var/lib/etcd", 0o700) },
		"a file system of its own":   func(h *testHost) { mkdir(h, "/var/lib/etcd/lost+found", 0o700) },
		"with what others keep there": func(h *testHost) {
			h.Write("/etc/cni/net.d/87-podman.conflist", 0o644, "{}")
			h.Write("/var/lib/etcd/member/snap/README", 0o600, "not the cluster's")
			mkdir(h, "/var/lib/containerd/opt/bin", 0o755)
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			steps := data(h)
			make(h)
			before := h.Tree("/run")
			h.mustApply(steps...)
			live(h)
			h.open()
			h.mustApply(steps...)
			h.reset()
			if after := h.Tree("/run"); after != before {
				t.Errorf("got\n%s\nwant\n%s", after, before)
			}
		})
	}
}

func mkdir(h *testHost, path string, mode fs.FileMode) {
	h.T.Helper()
	if err := os.MkdirAll(h.Host.Path(path), 0o755); err != nil {
		h.T.Fatal(err)
	}
	h.Chmod(path, mode)
}

func link(h *testHost, path, target string) {
	h.T.Helper()
	if err := os.Symlink(target, h.Host.Path(path)); err != nil {
		h.T.Fatal(err)
	}
}

// Data that lies elsewhere, by a link, is right where it is, and leaves with the
// cluster.
func TestDataBehindLinks(t *testing.T) {
	for name, make := range map[string]func(h *testHost){
		"to a directory": func(h *testHost) {
			mkdir(h, "/data/etcd", 0o750)
			link(h, "/var/lib/etcd", "../../data/etcd")
		},
		"to a directory that is missing": func(h *testHost) {
			mkdir(h, "/data", 0o755)
			link(h, "/var/lib/etcd", "../../data/fast/etcd")
			link(h, "/var/lib/containerd", "../../data/containerd")
		},
		"to a link": func(h *testHost) {
			mkdir(h, "/data/etcd", 0o750)
			link(h, "/data/current", "etcd")
			link(h, "/var/lib/etcd", "../../data/current")
		},
		"from above": func(h *testHost) {
			mkdir(h, "/data", 0o755)
			if err := os.Rename(h.Host.Path("/var"), h.Host.Path("/data/var")); err != nil {
				h.T.Fatal(err)
			}
			link(h, "/var", "data/var")
		},
		"from inside": func(h *testHost) {
			mkdir(h, "/data/content", 0o755)
			mkdir(h, "/var/lib/containerd", 0o755)
			link(h, "/var/lib/containerd/io.containerd.content.v1.content", "../../../data/content")
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			steps := data(h)
			make(h)
			before := h.Tree("/run")
			h.mustApply(steps...)
			if h.Exists("/data/containerd") { // containerd makes it
				t.Error("/data/containerd was made by muster")
			}
			if strings.Contains(name, "missing") {
				mkdir(h, "/data/containerd", 0o711)
			}
			events, err := h.apply(steps...)
			if err != nil || strings.Contains(states(events), "changed") {
				t.Errorf("a second time: %v\n%s", err, states(events))
			}
			live(h)
			h.reset()
			if after := h.Tree("/run"); after != before {
				t.Errorf("got\n%s\nwant\n%s", after, before)
			}
		})
	}
}

// What a reset does not know of the comparison does.
func TestComparisonSeesData(t *testing.T) {
	h := newHost(t)
	mkdir(h, "/data/etcd", 0o700)
	link(h, "/var/lib/etcd", "../../data/etcd")
	h.mustApply(step.File{Path: "/etc/app.conf", Mode: 0o644})
	h.Write("/var/lib/etcd/member/snap/db", 0o600, "a Secret")
	left := h.resetLeaves()
	if len(left) != 1 || left[0] != "+ file /var/lib/etcd/member drwxr-xr-x" {
		t.Errorf("got %q", left)
	}
}

// Data that was moved to another disk after the install is left, but not in silence.
func TestDataMovedAfterTheInstall(t *testing.T) {
	h := newHost(t)
	h.mustApply(data(h)...)
	live(h)
	mkdir(h, "/srv", 0o755)
	if err := os.Rename(h.Host.Path("/var/lib/etcd"), h.Host.Path("/srv/etcd")); err != nil {
		t.Fatal(err)
	}
	link(h, "/var/lib/etcd", "../../srv/etcd")
	h.open()
	left := h.resetLeaves()
	if len(left) != 1 || left[0] != "/srv/etcd is left as it is, with the cluster's data: since the install /var/lib/etcd was a link to it" {
		t.Errorf("left %q", left)
	}
	if !h.Exists("/srv/etcd/member/snap/db") || h.Exists("/var/lib/etcd") {
		t.Error("the wrong one was removed")
	}
}
