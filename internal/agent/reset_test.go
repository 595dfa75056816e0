// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/templates"
)

// install is a small cluster's worth of steps on a host that had some of it.
func install(h *testHost) step.List {
	blob := h.Upstream.AddBlob("ELF")
	return step.List{
		step.Directory{Path: templates.ConfigDir, Mode: 0o755, Whole: true},
		hoststep.User{Name: "etcd"},
		step.Directory{Path: "/var/lib/kubelet", Mode: 0o700, Whole: true},
		step.Install{Path: "/opt/muster/bin/muster-proxier", Mode: 0o755, Blob: blob},
		step.File{Path: "/etc/app.conf", Mode: 0o644, Data: "muster's\n"},
		step.File{Path: "/etc/systemd/system/app.service", Mode: 0o644, Data: "[Service]\nExecStart=/muster\n"},
		step.Sysctl{Key: "net.ipv4.ip_forward", Value: "1"},
		step.Link{Path: "/usr/local/bin/app", Target: "/opt/muster/bin/app"},
		step.Unit{Name: "app.service", Inputs: []string{"/etc/app.conf"}, Leaves: []string{"/var/lib/app"}},
		step.Unit{Name: "kubepods.slice"},
	}
}

// lived is a host that was installed and has run pods since. before is its
// tree from before the install.
func lived(t *testing.T) (h *testHost, before string) {
	t.Helper()
	h = newHost(t)
	h.Exec.Programs["/opt/muster/bin/muster-proxier"] = func(context.Context, io.Reader, []string) (string, error) { return "", nil }
	h.Write("/proc/sys/net/ipv4/ip_forward", 0o644, "0")
	h.Write("/etc/app.conf", 0o640, "before muster\n")
	h.Write("/etc/systemd/system/app.service", 0o644, "[Service]\nExecStart=/before\n")
	h.Write("/etc/systemd/system/kubepods.slice", 0o644, "[Slice]\n")
	if err := h.Units.Restart(t.Context(), "app.service"); err != nil {
		t.Fatal(err)
	}
	before = h.Tree("/run")
	h.mustApply(install(h)...)
	h.Write("/var/lib/kubelet/pods/1/volumes/x", 0o600, "data")
	h.Write("/var/lib/app/db", 0o600, "data")
	h.Write("/run/netns/cni-0123", 0o444, "")
	h.Write("/run/flannel/subnet.env", 0o644, "FLANNEL_NETWORK=10.244.0.0/16\nFLANNEL_SUBNET=10.244.1.1/24\n")
	h.kernel.links = append(h.kernel.links, "cni0", "flannel.1")
	h.kernel.routes = append(h.kernel.routes, netip.MustParsePrefix("10.244.2.0/24"))
	h.kernel.mount("/var/lib/kubelet/pods/1/volumes/a b")
	h.kernel.mount("/run/netns/cni-0123")
	h.tables = append(h.tables, "ip flannel-ipv4", "ip cni_hostport")
	return h, before
}

// gone fails the test if the host is not as before.
func (h *testHost) gone(before string) {
	h.T.Helper()
	if after := h.Tree("/run"); after != before {
		h.T.Errorf("got\n%s\nwant\n%s", after, before)
	}
	if !reflect.DeepEqual(h.kernel.links, []string{"lo", "eth0"}) || len(h.kernel.routes)+len(h.tables) > 0 {
		h.T.Errorf("left %v %v %v", h.kernel.links, h.kernel.routes, h.tables)
	}
	if got := h.Units.StartedOn["app.service"]; got != "[Service]\nExecStart=/before\n" || !reflect.DeepEqual(h.Units.Active(), []string{"app.service"}) {
		h.T.Errorf("app.service runs on %q; active: %v", got, h.Units.Active())
	}
	for _, p := range []string{"/run/muster", "/run/netns/cni-0123", "/opt/muster", "/var/lib/muster"} {
		if h.Exists(p) {
			h.T.Errorf("%s is left", p)
		}
	}
	if h.Users.Has("etcd") {
		h.T.Error("the user is left")
	}
}

func TestReset(t *testing.T) {
	h, before := lived(t)
	h.open()
	h.reset()
	h.gone(before)
	if !strings.Contains(strings.Join(h.Exec.Calls(), "\n"), "/opt/muster/bin/muster-proxier --cleanup\n") {
		t.Error("the proxier was not asked to clean up")
	}
	h.reset() // of a host without muster
	h.gone(before)
}

// The session breaks after each stage: another reset ends it.
func TestResetCutAfterEachStage(t *testing.T) {
	gone := errors.New("the connection is gone")
	for stage := 0; ; stage++ {
		h, before := lived(t)
		left := stage
		err := h.agent.Apply(t.Context(), leave.Steps(), false, func(any) error {
			if left == 0 {
				return gone
			}
			left--
			return nil
		})
		if err == nil {
			if stage < 9 {
				t.Errorf("a reset has only %d stages", stage)
			}
			return
		}
		if !errors.Is(err, gone) {
			t.Fatal(err)
		}
		h.open()
		h.reset()
		h.gone(before)
	}
}

// The replay of the journal is cut at each entry. A reset ends it; so does an
// install followed by a reset.
func TestResetCutAtEachEntry(t *testing.T) {
	h, _ := lived(t)
	entries, err := agent.ReadJournal(h.Host)
	if err != nil {
		t.Fatal(err)
	}
	for first := range entries {
		for _, again := range []bool{false, true} {
			h, before := lived(t)
			if err := h.agent.ReplayFrom(t.Context(), first); err != nil {
				t.Fatalf("from entry %d: %v", first, err)
			}
			h.open()
			if again {
				h.mustApply(install(h)...)
			}
			h.reset()
			h.gone(before)
		}
	}
}

// Whatever part of the system is in trouble, the reset names its stage, goes
// no further, and can be repeated.
func TestResetInTrouble(t *testing.T) {
	trouble := errors.New("device or resource busy")
	cases := map[string]struct{ begin, end func(h *testHost) }{
		"stop services": {func(h *testHost) { h.Units.Fail = trouble }, func(h *testHost) { h.Units.Fail = nil }},
		"run /opt/muster/bin/muster-proxier --cleanup": {func(h *testHost) { h.Exec.Fail = trouble }, func(h *testHost) { h.Exec.Fail = nil }},
		"unmount volumes and containers":               {func(h *testHost) { h.kernel.fail = trouble }, func(h *testHost) { h.kernel.fail = nil }},
		"end pods": {
			func(h *testHost) { h.Write("/sys/fs/cgroup/kubepods.slice/cgroup.kill/x", 0o200, "") },
			func(h *testHost) { h.Remove("/sys") },
		},
	}
	for stage, c := range cases {
		h, before := lived(t)
		c.begin(h)
		err := h.agent.Apply(t.Context(), leave.Steps(), false, h.emit)
		last := h.events[len(h.events)-1]
		if err == nil || last.Text != stage || last.State != step.Failed || last.Cause == "" {
			t.Errorf("%s: got %v, %+v", stage, err, last)
		}
		c.end(h)
		h.open()
		h.reset()
		h.gone(before)
	}
}

// Linux 5.10, which Debian 11 has, ends no control group at once.
func TestResetEndsPodsOfOldKernels(t *testing.T) {
	h, before := lived(t)
	pod := exec.Command("sleep", "1000")
	if err := pod.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- pod.Wait() }()
	h.Write("/sys/fs/cgroup/kubepods.slice/pod1/cgroup.procs", 0o644, fmt.Sprintln(pod.Process.Pid))
	h.reset()
	if err := <-ended; err == nil || err.Error() != "signal: killed" {
		t.Errorf("the pod ended with %v", err)
	}
	h.Remove("/sys")
	h.gone(before)
}

// A reset of a host that has lost its journal fails, and changes nothing.
func TestResetWithoutJournal(t *testing.T) {
	h := newHost(t)
	h.mustApply(step.File{Path: "/etc/muster/cluster", Mode: 0o644, Data: "cluster: demo\n"})
	h.Remove("/var/lib/muster")
	h.open()
	before := h.Tree()
	err := h.agent.Apply(t.Context(), leave.Steps(), false, h.emit)
	last := h.events[len(h.events)-1]
	if err == nil || !strings.Contains(last.Cause, "/var/lib/muster/journal.ndjson is missing") || h.Tree() != before {
		t.Errorf("got %v: %+v", err, last)
	}
}

// A reset reports a saved copy that was deleted, and completes.
func TestResetWithoutACopy(t *testing.T) {
	h := newHost(t)
	h.Write("/etc/app.conf", 0o640, "before muster\n")
	h.mustApply(step.File{Path: "/etc/app.conf", Mode: 0o644, Data: "muster's"})
	h.Remove("/var/lib/muster/before")
	left := h.resetLeaves()
	if len(left) != 2 || !strings.HasPrefix(left[0], "/etc/app.conf existed before the install and cannot be restored: its copy /var/lib/muster/before/") {
		t.Errorf("left %q", left)
	}
	if h.Exists("/var/lib/muster") {
		t.Error("muster is left")
	}
}

// A reset reports a service that ran before the install and fails to start, and
// completes.
func TestResetWithABrokenService(t *testing.T) {
	h, _ := lived(t)
	h.Units.Broken["app.service"] = errors.New("exit 203")
	left := h.resetLeaves()
	if len(left) != 1 || left[0] != "app.service ran before the install and does not start now: start app.service: exit 203" {
		t.Errorf("left %q", left)
	}
	if h.Exists("/var/lib/muster") {
		t.Error("muster is left")
	}
}

// What reset cannot take away it shows.
func TestResetShowsWhatIsLeft(t *testing.T) {
	h, _ := lived(t)
	h.Write("/etc/cron.d/stranger", 0o644, "* * * * *")
	left := h.resetLeaves()
	if len(left) != 2 || !strings.HasPrefix(left[0], "+ file /etc/cron.d drwx") || !strings.HasPrefix(left[1], "+ file /etc/cron.d/stranger -rw-r--r--") {
		t.Errorf("got %q", left)
	}
}

func TestResetWaitsForTheDevicesOfPods(t *testing.T) {
	h, _ := lived(t)
	h.kernel.lingers = 3
	h.reset()
}

// The session that reset the host may install again, and reset that.
func TestResetThenInstall(t *testing.T) {
	h, before := lived(t)
	h.reset()
	h.gone(before)
	h.mustApply(install(h)...)
	h.reset()
	h.gone(before)
}

// A host that loses a role is reset, and installed again in the same session.
func TestClearThenInstall(t *testing.T) {
	h, before := lived(t)
	h.mustApply(leave.Clear()...)
	if h.Exists("/var/lib/kubelet") || h.Exists("/var/lib/app") || !h.Exists(step.JournalPath) {
		t.Error("data of the cluster are left, or the journal is not")
	}
	h.mustApply(install(h)[:5]...)
	h.reset()
	h.gone(before)
}

// What `muster check --fix` has put aside comes back when the cluster ends, and not between
// two installs.
func TestClearKeepsWhatWasPutAside(t *testing.T) {
	h := newHost(t)
	h.Write("/var/lib/etcd/member/db", 0o600, "another cluster's")
	h.mustApply(hoststep.Aside{Path: "/var/lib/etcd"})
	for range 2 {
		h.mustApply(install(h)[:5]...)
		h.mustApply(leave.Clear()...)
		if h.Exists("/var/lib/etcd") || h.Exists("/var/lib/kubelet") {
			t.Error("another cluster's data are back, or this one's are left")
		}
	}
	h.reset()
	if !h.Exists("/var/lib/etcd/member/db") {
		t.Error("another cluster's data are not back after the reset")
	}
}

// muster-node was killed while it wrote: the part beside the file goes too.
func TestResetAfterKill(t *testing.T) {
	h, before := lived(t)
	for _, path := range []string{"/etc/app.conf", "/usr/local/bin/app", "/var/lib/kubelet"} {
		h.Write(host.Temporary(path), 0o600, "hal")
	}
	h.open()
	h.reset()
	h.gone(before)
}

// Modes beyond the nine bits come back too, and so does a pipe.
func TestResetRestoresOddities(t *testing.T) {
	h := newHost(t)
	h.Write("/etc/tool", 0o755, "#!")
	h.Chmod("/etc/tool", 0o755|os.ModeSetuid)
	h.Write("/etc/shared/x", 0o644, "")
	h.Chmod("/etc/shared", 0o777|os.ModeSticky)
	if err := syscall.Mkfifo(h.Host.Path("/etc/pipe"), 0o600); err != nil {
		t.Fatal(err)
	}
	before := h.Tree("/run")
	h.mustApply(
		step.File{Path: "/etc/tool", Mode: 0o644, Data: "x"}, step.Directory{Path: "/etc/shared", Mode: 0o700},
		step.File{Path: "/etc/pipe", Mode: 0o644, Data: "x"},
	)
	h.reset()
	if after := h.Tree("/run"); after != before {
		t.Errorf("got\n%s\nwant\n%s", after, before)
	}
}

// On hosts where /var is a file system of its own, files cannot be linked.
func TestResetAcrossFileSystems(t *testing.T) {
	h := newHost(t)
	elsewhere, err := os.MkdirTemp("/dev/shm", "muster-test-")
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { os.RemoveAll(elsewhere) })
	if err := os.Symlink(elsewhere, h.Host.Path("/var/lib/muster")); err != nil {
		t.Fatal(err)
	}
	h.Write("/etc/app.conf", 0o640, "before muster\n")
	before := h.Tree("/run", "/var/lib/muster")
	h.mustApply(step.File{Path: "/etc/app.conf", Mode: 0o644, Data: "muster's"})
	h.reset()
	if after := h.Tree("/run", "/var/lib/muster"); after != before {
		t.Errorf("got\n%s\nwant\n%s", after, before)
	}
}

func TestPodNetworks(t *testing.T) {
	env := "FLANNEL_NETWORK=10.244.0.0/16,10.245.0.0/16\nFLANNEL_SUBNET=10.1.0.1/24\nFLANNEL_IPV6_NETWORK=fd00::/48\nnonsense\nFLANNEL_NETWORK=x\n"
	want := []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("10.245.0.0/16"), netip.MustParsePrefix("fd00::/48")}
	if got := agent.PodNetworks(env); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v", got)
	}
}

// A directory that was never made, and in whose way there is a file now, does not
// keep a host from being reset.
func TestResetMissingDirectory(t *testing.T) {
	h := newHost(t)
	before := h.Tree("/run")
	if err := h.agent.Journal.Intend(t.Context(), h.Host, h.kernel, step.Directory{Path: "/opt/a/b", Whole: true}); err != nil {
		t.Fatal(err)
	}
	h.mustApply(step.File{Path: "/opt/a", Mode: 0o644})
	h.reset()
	if after := h.Tree("/run"); after != before {
		t.Errorf("got\n%s\nwant\n%s", after, before)
	}
}

// Any steps over any tree: after a reset the tree is the one before.
func TestResetRandom(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 1))
		h := newHost(t)
		randomTree(h, random)
		before := h.Tree("/run")
		var done []string
		fixes := random.IntN(3) // a check comes before an install
		for i := range 1 + random.IntN(25) {
			s := randomStep(random)
			if i < fixes {
				s = hoststep.Aside{Path: randomPath(random)}
			}
			if _, err := h.apply(s); err == nil {
				done = append(done, s.String())
			}
			if random.IntN(5) == 0 {
				h.open() // the link dropped
			}
		}
		h.reset()
		if after := h.Tree("/run"); after != before {
			t.Fatalf("seed %d: after %s: got\n%s\nwant\n%s", seed, strings.Join(done, ", "), after, before)
		}
	}
}

// A second site runs no pods: those on its hosts belong to another runtime.
func TestResetOfAStandbyLeavesOtherRuntimes(t *testing.T) {
	h := newHost(t)
	h.kernel.links = append(h.kernel.links, "cni0")
	h.mustApply(
		step.File{Path: "/etc/systemd/system/muster-standby.timer", Mode: 0o644, Data: "[Timer]\n"},
		step.Unit{Name: "muster-standby.timer"},
	)
	h.reset()
	if active := h.Units.Active(); len(active) > 0 || !reflect.DeepEqual(h.kernel.links, []string{"lo", "eth0", "cni0"}) {
		t.Errorf("active are %v, devices %v", active, h.kernel.links)
	}
}
