// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/lab"
)

// TestUpgradeFaults interrupts upgrades: by a program that does not start, by the end of muster,
// and by a node that loses power. The cluster serves, and the next command completes the work.
//
//verify:uses internal/bundle/modules/kubernetes-1.36
func TestUpgradeFaults(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-faults", Machines: lab.Standard(1, 2, 0, 2048)})
	u.nameDemo(t)
	after, before := kubernetes.Releases()[0].Version, kubernetes.Releases()[1].Version
	u.build(t, before)
	u.edit(t, "kubernetes: "+after, "kubernetes: "+before)
	t.Log(u.muster(t, "init"))
	u.muster(t, "sample")
	u.hello(t)
	const planeDone = "cp-1         kubelet  " // the workers follow
	for _, part := range []struct {
		name string
		run  func(t *testing.T)
	}{
		{"a program of the new version does not start", func(t *testing.T) {
			for _, w := range []string{"w-1", "w-2"} { // either may be the first
				u.plantFault(t, w, "kubelet", after)
			}
			u.edit(t, "kubernetes: "+before, "kubernetes: "+after)
			var r result
			if failed := u.whileVisited(t, func() { r = u.run(t, "muster", "", "apply") }); failed != "" {
				t.Error(failed)
			}
			fails := func(w string) bool { return strings.Contains(r.stderr, "muster: "+w+": kubelet") }
			if r.code == 0 || fails("w-1") == fails("w-2") || !strings.Contains(r.stderr, "`muster rollback` returns") {
				t.Errorf("want the failure of one worker, and the way back: %s", r)
			}
			untouched := "w-1"
			if fails("w-1") {
				untouched = "w-2"
			}
			u.kubelets(t, map[string]string{"cp-1": after, untouched: before})
			t.Log(r, u.muster(t, "rollback", "--yes"))
			for _, w := range []string{"w-1", "w-2"} {
				u.removeFault(t, w, "kubelet")
			}
			u.kubelets(t, map[string]string{"cp-1": before, "w-1": before, "w-2": before})
		}},
		{"muster is killed", func(t *testing.T) { // the inventory has the new version still
			t.Log(u.runUntil(t, planeDone, func(p *os.Process) { _ = p.Kill() }, "muster", "apply"))
			u.follow(t, "upgrade.md", "If an upgrade stops", func(r *runbook) {
				r.shows("muster status", before)
				r.do("muster apply")
				r.do("kubectl get nodes")
			})
			u.kubelets(t, map[string]string{"cp-1": after, "w-1": after, "w-2": after})
		}},
		{"a node loses power", func(t *testing.T) {
			r := u.runUntil(t, planeDone, func(*os.Process) { _ = u.lab.Kill(t.Context(), "w-1") }, "muster", "rollback", "--yes")
			if r.code == 0 {
				t.Errorf("w-1 was off: %s", r)
			}
			if err := u.lab.Start(t.Context(), "w-1"); err != nil {
				t.Fatal(err)
			}
			u.awaitKubelet(t, "w-1")
			t.Log(r, u.muster(t, "rollback", "--yes"))
			u.kubelets(t, map[string]string{"cp-1": before, "w-1": before, "w-2": before})
		}},
	} {
		if !t.Run(part.name, part.run) {
			t.FailNow()
		}
	}
	u.edit(t, "kubernetes: "+after, "kubernetes: "+before)
	u.muster(t, "apply") // control planes have a copy of the inventory
	u.applyNothing(t, "cp-1", "w-1", "w-2")
	u.runsAgain(t, time.Minute)
	u.follow(t, "upgrade.md", "After the upgrade was accepted", func(r *runbook) { restoreAccepted(r, before, after) })
}

// TestUpgradeInterrupted is TestUpgradeFaults for three control planes, whose API servers have
// two versions meanwhile.
//
//verify:release
//verify:cores 2
//verify:uses internal/bundle/modules/kubernetes-1.36
func TestUpgradeInterrupted(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-interrupted", Machines: lab.Standard(3, 2, 0, 2048)})
	after, before := kubernetes.Releases()[0].Version, kubernetes.Releases()[1].Version
	u.build(t, before)
	u.edit(t, "kubernetes: "+after, "kubernetes: "+before)
	u.edit(t, "\napi:\n", "\napi:\n  vip: "+vip+"\n")
	u.muster(t, "init")
	u.muster(t, "sample")
	u.hello(t)
	u.edit(t, "kubernetes: "+before, "kubernetes: "+after)
	if !t.Run("an API server of the new version does not start", func(t *testing.T) { u.brokenAPIServer(t, before, after) }) {
		t.FailNow()
	}
	t.Run("muster is killed, and a node loses power", func(t *testing.T) {
		const firstServer, firstDrain = "control-plane                    done", "(drain)"
		t.Log(u.runUntil(t, firstServer, func(p *os.Process) { _ = p.Kill() }, "muster", "apply"))
		r := u.runUntil(t, firstDrain, func(*os.Process) { _ = u.lab.Kill(t.Context(), "w-1") }, "muster", "apply")
		if t.Log(r); r.code == 0 {
			t.Error("w-1 was off")
		}
		if err := u.lab.Start(t.Context(), "w-1"); err != nil {
			t.Fatal(err)
		}
		u.awaitKubelet(t, "w-1")
		t.Log(u.muster(t, "apply"))
		u.runs(t, after)
		u.applyNothing(t, "cp-1", "cp-2", "cp-3", "w-1", "w-2")
	})
	t.Run("back by a minor version", func(t *testing.T) {
		u.workloads(t)
		writers := u.clients(t)
		u.undisturbed(t, writers, "rollback", "--yes")
		u.confirmed(t, writers)
		u.runs(t, before)
	})
}

// brokenAPIServer lets an upgrade fail at the first control plane, and returns to the version before.
func (u *user) brokenAPIServer(t *testing.T, before, after string) {
	planes := []string{"cp-1", "cp-2", "cp-3"}
	for _, m := range planes {
		u.plantFault(t, m, "kube-apiserver", after)
	}
	var r result
	if failed := u.whileVisited(t, func() { r = u.run(t, "muster", "", "apply") }); failed != "" {
		t.Error(failed)
	}
	serving := 0
	for _, m := range planes {
		if u.on(t, m, "curl -sk https://127.0.0.1:6443/readyz || true") == "ok" {
			serving++
		}
	}
	if t.Log(r); r.code == 0 || serving != 2 {
		t.Errorf("%d API servers serve, want a failure of one", serving)
	}
	t.Log(u.muster(t, "rollback", "--yes"))
	for _, m := range planes {
		u.removeFault(t, m, "kube-apiserver")
	}
	u.runs(t, before)
}

// plantFault keeps a program from starting while it has a version.
func (u *user) plantFault(t *testing.T, machine, program, version string) {
	t.Helper()
	u.on(t, machine, fmt.Sprintf(`mkdir -p /etc/systemd/system/%[1]s.service.d
		printf '[Service]\nExecStartPre=/bin/sh -c "! /opt/muster/bin/%[1]s --version | grep -qF v%[2]s"\n' > /etc/systemd/system/%[1]s.service.d/fault.conf
		systemctl daemon-reload`, program, version))
}

func (u *user) removeFault(t *testing.T, machine, program string) {
	t.Helper()
	u.on(t, machine, "rm -r /etc/systemd/system/"+program+".service.d; systemctl daemon-reload")
}

// restoreAccepted upgrades the cluster and accepts the version. Neither a rollback nor the former version in
// the inventory is possible then, and trying has no effect. The commands that the refusal prints return.
func restoreAccepted(book *runbook, before, after string) {
	u, t := book.user, book.t
	u.edit(t, "kubernetes: "+before, "kubernetes: "+after)
	u.muster(t, "apply", "--yes") // which asks, as the same inventory was applied before the rollback
	u.muster(t, "apply", "--accept-upgrade")
	name := regexp.MustCompile(`muster\s+backup\s+download\s+([\w.-]*\w)`).FindStringSubmatch(book.ends(1, "muster rollback"))
	if name == nil {
		t.Fatal("want a refusal that names a backup")
	}
	u.edit(t, "kubernetes: "+after, "kubernetes: "+before)
	if r := u.run(t, "muster", "", "apply"); r.code != 1 || !strings.Contains(r.stderr, after) {
		t.Errorf("want a refusal that names %s: %s", after, r)
	}
	u.edit(t, "kubernetes: "+before, "kubernetes: "+after)
	u.applyNothing(t, "cp-1", "w-1", "w-2")
	book.do("muster backup download NAME", "NAME", name[1])
	u.edit(t, "kubernetes: "+after, "kubernetes: "+before)
	book.do("muster restore FILE --yes", "FILE", filepath.Base(u.backupFile(t)))
	u.kubelets(t, map[string]string{"cp-1": before, "w-1": before, "w-2": before})
	book.do("kubectl get nodes")
	book.healthy("")
}

// awaitKubelet waits until a machine that has started serves as a node. Until its kubelet reports,
// the API has the state from before.
func (u *user) awaitKubelet(t *testing.T, machine string) {
	t.Helper()
	want := u.on(t, machine, "cat /proc/sys/kernel/random/boot_id") + " True"
	const columns = `jsonpath={.status.nodeInfo.bootID} {.status.conditions[?(@.type=="Ready")].status}`
	eventually(t, time.Minute, machine+" is Ready", func() error {
		if got := u.kubectl(t, "get", "node", machine, "-o", columns); got != want {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// kubelets checks the versions of nodes, which are all ready and take pods unless they are not
// named.
func (u *user) kubelets(t *testing.T, want map[string]string) {
	t.Helper()
	const columns = `{range .items[*]}{.metadata.name} {.status.nodeInfo.kubeletVersion}{.spec.unschedulable}{"\n"}{end}`
	eventually(t, time.Minute, "versions of nodes", func() error {
		got := "\n" + u.kubectl(t, "get", "nodes", "-o", "jsonpath="+columns) + "\n"
		for node, version := range want {
			if !strings.Contains(got, fmt.Sprintf("\n%s v%s\n", node, version)) {
				return fmt.Errorf("%s: want %s, not cordoned, in%s", node, version, got)
			}
		}
		return nil
	})
}
