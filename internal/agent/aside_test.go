// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
)

// What a check has put aside is back after a reset, also when the cluster has
// made a folder of its own in the place.
func TestResetMovesBack(t *testing.T) {
	h := newHost(t)
	h.Write("/var/lib/etcd/member/snap/db", 0o600, "another cluster's")
	h.Write("/etc/cni/net.d/10-flannel.conflist", 0o644, "{}")
	before := h.Tree()
	h.mustApply(hoststep.Aside{Path: "/var/lib/etcd"}, step.Absent{Path: "/etc/cni/net.d/10-flannel.conflist"})
	if h.Exists("/var/lib/etcd") || h.Exists("/etc/cni/net.d/10-flannel.conflist") {
		t.Fatal("not put aside")
	}
	h.open()
	h.mustApply(step.Directory{Path: "/var/lib/etcd", Mode: 0o700, Whole: true}, step.File{Path: "/var/lib/etcd/member/snap/db", Mode: 0o600, Data: "ours"})
	h.open()
	h.reset()
	if after := h.Tree(); after != before {
		t.Errorf("before\n%s\nafter\n%s", before, after)
	}
}

// A reset that brought a leftover back and was cut after that is done again, or an
// install is: neither takes the leftover for what the cluster had in its place.
func TestResetMovesBackTwice(t *testing.T) {
	install := step.List{
		step.Directory{Path: "/var/lib/etcd", Mode: 0o700, Whole: true},
		step.File{Path: "/var/lib/etcd/member/snap/db", Mode: 0o600, Data: "ours"},
		step.File{Path: "/etc/kubernetes/admin.conf", Mode: 0o600, Data: "ours"},
	}
	for name, meanwhile := range map[string]step.List{"reset": nil, "install": install} {
		for first := range 12 {
			h := newHost(t)
			mkdir(h, "/data", 0o755)
			if err := os.Rename(h.Host.Path("/var"), h.Host.Path("/data/var")); err != nil {
				t.Fatal(err)
			}
			link(h, "/var", "data/var")
			h.Write("/var/lib/etcd/member/snap/db", 0o600, "another cluster's")
			h.Write("/etc/kubernetes/admin.conf", 0o600, "another cluster's")
			before := h.Tree("/run")
			h.mustApply(hoststep.Aside{Path: "/var/lib/etcd"}, hoststep.Aside{Path: "/etc/kubernetes"})
			h.mustApply(install...)
			if err := h.agent.ReplayFrom(t.Context(), first); err != nil {
				t.Fatal(err)
			}
			h.open()
			h.mustApply(meanwhile...)
			h.open()
			h.reset()
			if after := h.Tree("/run"); after != before {
				t.Fatalf("%s after a reset down to entry %d: got\n%s\nwant\n%s", name, first, after, before)
			}
		}
	}
}

// A host without a cluster of muster's may have another one, or Docker: its
// containers run on, also when a check has put something aside there.
func TestResetLeavesOthersAlone(t *testing.T) {
	for name, steps := range map[string]step.List{
		"never installed": nil,
		"after a check":   {hoststep.Aside{Path: "/var/lib/etcd"}},
	} {
		h := newHost(t)
		h.Write("/var/lib/etcd/member/snap/db", 0o600, "another cluster's")
		h.Write("/run/flannel/subnet.env", 0o644, "FLANNEL_NETWORK=10.42.0.0/16\n")
		h.Write("/sys/fs/cgroup/kubepods.slice/cgroup.kill", 0o600, "")
		h.Write("/sys/fs/cgroup/system.slice/containerd.service/cgroup.kill", 0o600, "")
		h.kernel.links = append(h.kernel.links, "cni0")
		h.kernel.routes = []netip.Prefix{netip.MustParsePrefix("10.42.1.0/24")}
		h.tables = []string{"ip cni_hostport"}
		h.kernel.mount("/var/lib/kubelet/pods/1/volumes/x")
		before := h.Tree("/run/muster")
		h.mustApply(steps...)
		h.open()
		h.reset()
		if after := h.Tree("/run/muster"); after != before {
			t.Errorf("%s: got\n%s\nwant\n%s", name, after, before)
		}
		if len(h.kernel.links) != 3 || len(h.kernel.routes) != 1 || len(h.tables) != 1 {
			t.Errorf("%s: left %v %v %v", name, h.kernel.links, h.kernel.routes, h.tables)
		}
	}
}

// Something else has the name that a leftover would get: it is not taken for the
// leftover by a reset.
func TestAsideNameTaken(t *testing.T) {
	h := newHost(t)
	h.Write("/var/lib/etcd.before-muster/db", 0o600, "of an earlier life")
	mkdir(h, "/srv/etcd", 0o700)
	link(h, "/var/lib/etcd", "/srv/etcd")
	before := h.Tree("/run")
	events, err := h.apply(hoststep.Aside{Path: "/var/lib/etcd"})
	if err == nil || !strings.Contains(events[0].Cause, "/var/lib/etcd.before-muster exists already: move it away first") {
		t.Errorf("got %v, %+v", err, events)
	}
	h.reset()
	if after := h.Tree("/run"); after != before {
		t.Errorf("got\n%s\nwant\n%s", after, before)
	}
}

// What has come to the place of a leftover meanwhile does not keep the host from
// being reset, and nothing of either is lost.
func TestResetPathTaken(t *testing.T) {
	for name, take := range map[string]func(h *testHost){
		"a file in it": func(h *testHost) { h.Write("/etc/kubernetes/audit.yaml", 0o600, "new") },
		"a link":       func(h *testHost) { link(h, "/etc/kubernetes", "../srv") },
		"a file":       func(h *testHost) { h.Write("/etc/kubernetes", 0o600, "new") },
	} {
		h := newHost(t)
		h.Write("/etc/kubernetes/admin.conf", 0o600, "another cluster's")
		h.mustApply(hoststep.Aside{Path: "/etc/kubernetes"})
		take(h)
		before := h.Tree("/run", "/var/lib/muster")
		left := strings.Join(h.resetLeaves(), "\n")
		if after := h.Tree("/run"); after != before {
			t.Errorf("%s: got\n%s\nwant\n%s", name, after, before)
		}
		if !strings.Contains(left, "/etc/kubernetes was not restored from /etc/kubernetes.before-muster") {
			t.Errorf("%s: left %s", name, left)
		}
	}
}
