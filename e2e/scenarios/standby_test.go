// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/lab"
)

// TestStandby loses a site, continues the cluster at another one, and returns it without
// loss. Each site is one machine.
func TestStandby(t *testing.T) {
	roles := []string{"control-plane", "etcd", "worker"}
	u := newUser(t, lab.Spec{Name: "e2e-standby", Machines: []lab.Machine{
		{Name: "cp-1", Roles: roles, MemoryMiB: 1536}, {Name: "cp-2", Roles: roles, MemoryMiB: 1536, Spare: true},
	}})
	bare := u.states(t, "cp-2")
	second := u.secondSite(t)
	t.Log(u.muster(t, "init"))
	u.muster(t, "sample")
	u.kubectl(t, "create", "configmap", "before", "--from-literal=text=1")
	u.muster(t, "backup", "create")
	for _, part := range []struct {
		name string
		run  func(t *testing.T)
	}{
		{"the second site waits", func(t *testing.T) { u.waits(t, second) }},
		{"the first site is lost", func(t *testing.T) {
			u.kubectl(t, "create", "configmap", "lost", "--from-literal=text=1")
			if err := u.lab.Kill(t.Context(), "cp-1"); err != nil {
				t.Fatal(err)
			}
			begin := time.Now()
			r := u.muster(t, "standby", "failover", "-f", second, "--yes")
			t.Logf("continued after %s\n%s", time.Since(begin).Round(time.Second), r)
			u.continued(t, "cp-2", second, "configmap/before")
			if r := u.run(t, "kubectl", "", "get", "configmap", "lost"); r.code == 0 {
				t.Error("what was written after the backup is there")
			}
			u.muster(t, "status", "-f", second)
		}},
		{"the first site takes over again", func(t *testing.T) {
			if err := u.lab.Start(t.Context(), "cp-1"); err != nil {
				t.Fatal(err)
			}
			u.muster(t, "reset", "--yes")
			u.muster(t, "kubeconfig", "-f", second)
			u.kubectl(t, "create", "configmap", "after", "--from-literal=text=1")
			u.edit(t, "hosts:", fmt.Sprintf("standby: {primary: %s}\nhosts:", second))
			u.muster(t, "backup", "create", "-f", second) // the timer creates the first one after ten minutes
			t.Log(u.muster(t, "standby", "setup"))
			// Written after the newest backup that the first site has.
			u.kubectl(t, "create", "configmap", "last", "--from-literal=text=1")
			t.Log(u.muster(t, "standby", "switchover", "--yes"))
			u.continued(t, "cp-1", u.inventory, "configmap/before", "configmap/after", "configmap/last")
			if left := u.on(t, "cp-2", "systemctl is-active etcd kubelet kube-apiserver containerd | sort -u; ls /sys/fs/cgroup/kubepods.slice 2>/dev/null | grep -c '^kubepods' || true"); left != "inactive\n0" {
				t.Errorf("at the other site there is %q", left)
			}
			if r := u.run(t, "muster", "", "apply", "-f", second); r.code == 0 || !strings.Contains(r.stderr, "--start-stopped") {
				t.Errorf("want a refusal to start the site that was stopped: %s", r)
			}
		}},
		{"the second site is as before", func(t *testing.T) {
			u.muster(t, "reset", "-f", second, "--yes")
			if diff := difference(bare["cp-2"], u.on(t, "cp-2", state)); diff != "" {
				t.Errorf("cp-2 is not as it was:\n%s", diff)
			}
		}},
	} {
		if !t.Run(part.name, part.run) {
			t.FailNow()
		}
	}
}

// secondSite writes an inventory with the lab's spare machine, and returns its path.
func (u *user) secondSite(t *testing.T) string {
	t.Helper()
	head, hosts, _ := strings.Cut(u.file(t), "hosts:\n")
	_, spare, found := strings.Cut(hosts, "#  - {name: cp-2")
	if !found {
		t.Fatalf("no spare machine in\n%s", hosts)
	}
	path := filepath.Join(u.dir, "standby.yaml")
	text := head + "standby: {primary: muster.yaml}\nhosts:\n  - {name: cp-2" + spare
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// waits sets the second site up, twice, and restores the backup there for a test. While the
// first site serves, it does not take over.
func (u *user) waits(t *testing.T, second string) {
	t.Helper()
	t.Log(u.muster(t, "standby", "setup", "-f", second))
	if again := u.muster(t, "standby", "setup", "-f", second); !strings.Contains(again.stdout, "nothing written") {
		t.Errorf("the second setup changed something: %s", again)
	}
	t.Log(u.muster(t, "standby", "test", "-f", second))
	t.Log(u.muster(t, "standby", "status", "-f", second))
	if keys := u.on(t, "cp-1", "grep -c 'restrict,command=.*muster-etcd share' /root/.ssh/authorized_keys"); keys != "1" {
		t.Errorf("%s keys can read backups", keys)
	}
	if r := u.run(t, "muster", "", "standby", "failover", "-f", second, "--yes"); r.code == 0 || !strings.Contains(r.stderr, "the first site answers: the API server of cp-1") {
		t.Errorf("two clusters: %s", r)
	}
	if r := u.run(t, "muster", "", "init", "-f", second); r.code == 0 || !strings.Contains(r.stderr, "runs at its first site") {
		t.Errorf("a new cluster: %s", r)
	}
}

// continued checks that one node is left, that it has the objects, and that the sample runs.
func (u *user) continued(t *testing.T, node, inventory string, objects ...string) {
	t.Helper()
	u.allReady(t, node)
	for _, object := range objects {
		u.kubectl(t, "get", object)
	}
	u.muster(t, "sample", "-f", inventory) // its image is in no registry
	u.sampleAnswers(t, node, "10.77.0.1"+strings.TrimPrefix(node, "cp-"))
}
